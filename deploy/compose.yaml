# Four validators, so that any one may fail, and a console. See docs/guides/many-hosts.md.
# The nodes accept the console's faults only if they were started with SUNDOG_FAULTS=true.
name: sundog

x-container: &container
  image: sundog:local
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  # The addresses are fixed, because each node binds to its own and advertises it.
  command:
    - validator
    - --config=/cluster/operator.toml
    - --faults=${SUNDOG_FAULTS:-false}
    - --genesis=/cluster/genesis.bin
    - --faucet=/cluster/faucet.json
    - --ledger=/data/ledger
    - --entrypoint=10.188.0.10:8000,10.188.0.11:8000
    # Entrypoints that start together would wait for each other to check their ports.
    - --port-check=false
  # The image has no HTTP client, so the node's own binary requests /ready.
  healthcheck:
    test: [CMD, sundog, validator, --ledger=/data/ledger, ready]
    interval: 5s
    timeout: 3s
    start_period: 2m
  depends_on:
    genesis: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 30s
  logging: {driver: local}

services:
  genesis:
    <<: *container
    entrypoint: [new-cluster, --operator-key, /data/operator.json, /cluster, "4"]
    network_mode: none
    volumes: ["cluster:/cluster", "console:/data"]

  console:
    <<: *container
    hostname: console
    command:
      - console
      # With every node as an entrypoint, it finds all sides of a partition.
      - --entrypoint=10.188.0.10:8000,10.188.0.11:8000,10.188.0.12:8000,10.188.0.13:8000
      - --operator-key=/data/operator.json
      - --faucet=/cluster/faucet.json
      - --bind-address=0.0.0.0
      - --dashboard-port=8901
    # `docker compose exec console sundog status` starts here, and finds the console.
    working_dir: /data
    # The console writes this file once it has found the cluster.
    healthcheck:
      test: [CMD, test, -e, localnet/cluster.json]
      interval: 5s
      start_period: 2m
    depends_on:
      genesis: {condition: service_completed_successfully}
    restart: unless-stopped
    logging: {driver: local}
    # No node mounts the volume with the operator's key.
    volumes: ["cluster:/cluster:ro", "console:/data"]
    ports: ["127.0.0.1:8901:8901"]

  # The console numbers nodes in the order of their host names.
  node-0:
    <<: *node
    hostname: node-0
    environment:
      SUNDOG_IDENTITY: /cluster/identity-0.json
      SUNDOG_VOTE_ACCOUNT: /cluster/vote-0.json
      SUNDOG_BIND_ADDRESS: 10.188.0.10
    networks:
      default: {ipv4_address: 10.188.0.10}
    volumes: ["cluster:/cluster:ro", "ledger-0:/data"]
    ports: ["127.0.0.1:8899:8899", "127.0.0.1:8900:8900"]

  node-1:
    <<: *node
    hostname: node-1
    environment:
      SUNDOG_IDENTITY: /cluster/identity-1.json
      SUNDOG_VOTE_ACCOUNT: /cluster/vote-1.json
      SUNDOG_BIND_ADDRESS: 10.188.0.11
    networks:
      default: {ipv4_address: 10.188.0.11}
    volumes: ["cluster:/cluster:ro", "ledger-1:/data"]
    ports: ["127.0.0.1:8909:8899", "127.0.0.1:8910:8900"]

  node-2:
    <<: *node
    hostname: node-2
    environment:
      SUNDOG_IDENTITY: /cluster/identity-2.json
      SUNDOG_VOTE_ACCOUNT: /cluster/vote-2.json
      SUNDOG_BIND_ADDRESS: 10.188.0.12
    networks:
      default: {ipv4_address: 10.188.0.12}
    volumes: ["cluster:/cluster:ro", "ledger-2:/data"]
    ports: ["127.0.0.1:8919:8899", "127.0.0.1:8920:8900"]

  node-3:
    <<: *node
    hostname: node-3
    environment:
      SUNDOG_IDENTITY: /cluster/identity-3.json
      SUNDOG_VOTE_ACCOUNT: /cluster/vote-3.json
      SUNDOG_BIND_ADDRESS: 10.188.0.13
    networks:
      default: {ipv4_address: 10.188.0.13}
    volumes: ["cluster:/cluster:ro", "ledger-3:/data"]
    ports: ["127.0.0.1:8929:8899", "127.0.0.1:8930:8900"]

networks:
  default:
    ipam:
      config: [{subnet: 10.188.0.0/24}]

volumes:
  cluster:
  console:
  ledger-0:
  ledger-1:
  ledger-2:
  ledger-3:
