# Four validators, so that any one may fail. See docs/guides/many-hosts.md.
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
    entrypoint: [new-cluster, /cluster, "4"]
    network_mode: none
    volumes: ["cluster:/cluster"]

  node-0:
    <<: *node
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
  ledger-0:
  ledger-1:
  ledger-2:
  ledger-3:
