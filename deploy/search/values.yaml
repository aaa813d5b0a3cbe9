# Required. Besides `sundog`, it needs bash, coreutils, tar and perl-base, which every Debian or Ubuntu image has.
# For `sundog test`, add `sundog` to an image whose working directory holds your tests:
#   COPY --from=sundog:local /usr/local/bin/sundog /usr/local/bin/
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Required. The whole search, one argument per item, such as [sundog, sim, --chaos, --seeds, "0..1000"].
# The chart adds --shard and --report. No shell reads it, and any input file must be in the image.
command: []

shards: 8
# The most shards that run at once. With 0, as many run as the cluster has room for.
parallelism: 0

# The user and group of all pods. `sundog test` runs your tests as this user.
user: 10000

# These apply to each shard. Sundog cannot see a CPU request, so give `sundog test` and `sundog sim network` --jobs.
resources:
  requests: {cpu: 2, memory: 1Gi}
  limits: {memory: 4Gi}
env: []

# These apply to all pods.
nodeSelector: {}
tolerations: []

# Shards send their files to the report pod over TCP, so only that pod mounts a volume, and ReadWriteOnce is enough.
report:
  storage: 1Gi
  # Empty means the cluster's default.
  storageClass: ""
  # How long a shard that has ended waits for the report pod before it fails.
  waitSeconds: 600
  # Shards can fill the cluster before this pod is scheduled, and then wait for it. With no requests, it still fits.
  resources:
    requests: {cpu: 0, memory: 0}
    limits: {memory: 2Gi}
