# An image built from deploy/Dockerfile. If this is empty, an upgrade keeps the release's image, and an install uses sundog:local.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# An upgrade may change these three. With equal stakes, tolerating one failure takes four validators.
validators: 4
# Each validator's stake, in SOL.
stake: 1000
# Stakes by validator number, such as [4000, 2000]. Validators beyond the list get `stake`.
stakes: []

# Unstaked nodes. If there are any, they serve the RPC Service instead of the validators.
rpcNodes: 0

# Lets the console partition the network and make nodes misbehave.
faults: false

# tower or alpenglow. Like everything under `genesis` but its volume, this is fixed for the life of the chain.
consensus: tower

genesis:
  # Stake moves by at most 9% of the total per epoch, so longer epochs make resizing slower.
  slotsPerEpoch: 32
  # More arguments for `sundog genesis`, one in each item, such as [--slot-ms=200, --inflation=full].
  flags: []
  # Items are {address, file}. With an `authority`, the program is upgradeable.
  programs: []
  # Items are {file}, as written by `solana account --output json`. An `address` overrides the one in the file.
  accounts: []
  # Holds the files that have relative paths, such as {configMap: {name: programs}}. Every validator's pod mounts it.
  # Absolute paths are in `image`, which suits large files.
  volume: {}

# A Secret whose key `seed` holds at least 32 random bytes, from which all keypairs are derived. By default, the chart creates
# one. Tools that render the chart without a cluster, such as Argo CD, need this.
existingSecret: ""

# How long a change of stakes may take. Helm has its own --timeout, which is five minutes by default.
stakeTimeoutSeconds: 1800

# Lets a rolling update begin although validators are down, and the chain will halt during it. --reuse-values keeps this, so
# set it back afterward.
forceUpdate: false

validator:
  # More arguments for `sundog validator`, one in each item, such as [--log-format=json].
  flags: []
  env: []
  storage:
    # Blocks may fill 60% of this. The rest is for accounts and snapshots.
    size: 10Gi
    # By default, the cluster's default class.
    className: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# The same settings for the RPC nodes.
rpc:
  flags: []
  env: []
  storage:
    size: 10Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# The pods of hooks and of `helm test` use these settings too.
console:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 1Gi}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# The RPC Service. JSON-RPC has no authentication, so keep it on a private network.
service:
  type: ClusterIP
  # ClientIP keeps a client with one node, since another may not have seen its last transaction yet. A LoadBalancer on AWS
  # needs None.
  sessionAffinity: ClientIP
  annotations: {}

# Spreads each group of nodes over hosts. DoNotSchedule makes that a requirement.
spread:
  topologyKey: kubernetes.io/hostname
  whenUnsatisfiable: ScheduleAnyway

# Lets a drain evict only one node of each group at a time.
podDisruptionBudget:
  enabled: true

# Closes the pods to all but each other and the peers below, which are written as in a NetworkPolicy's `from`.
networkPolicy:
  enabled: false
  # These may use JSON-RPC, WebSocket and the TPU. By default, the pods of this namespace.
  clients:
    - podSelector: {}
  # These may read the metrics.
  monitoring: []

# Needs the Prometheus operator. Without it, Prometheus can find the pods by their prometheus.io/scrape annotation.
podMonitor:
  enabled: false
  interval: 10s
  labels: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10000
  runAsGroup: 10000
  fsGroup: 10000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
