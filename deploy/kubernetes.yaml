# Four validators. Needs Kubernetes 1.28 or later, and the secret `sundog` with keys and genesis: see deploy/README.md.
apiVersion: v1
kind: Service
metadata:
  name: sundog
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: sundog}
  ports:
    - {name: gossip, port: 8000, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: sundog-rpc
spec:
  # A client stays with one node, since another may not have seen its last transaction yet.
  sessionAffinity: ClientIP
  selector: {app: sundog}
  ports:
    - {name: rpc, port: 8899}
    - {name: websocket, port: 8900}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sundog
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: sundog}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sundog
spec:
  serviceName: sundog
  replicas: 4
  # No node is ready until most of the stake is running. An update then stops a pod even if another one is down, so check
  # that all are ready before you apply a change.
  podManagementPolicy: Parallel
  # In an update, a node gets time to vote again before the next one stops. Kubernetes ignores this before 1.34.
  minReadySeconds: 30
  selector:
    matchLabels: {app: sundog}
  template:
    metadata:
      labels: {app: sundog}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8902"
    spec:
      # The service `sundog-rpc` would otherwise set SUNDOG_RPC_PORT, which the node reads, to a URL.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10000
        runAsGroup: 10000
        fsGroup: 10000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: sundog}
      initContainers:
        # A secret holds 1 MiB, and a genesis fits only when it is compressed.
        - name: genesis
          image: sundog:local
          command: [sh, -c, "gzip -dc /cluster/genesis.bin.gz >/data/genesis.bin"]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /cluster, readOnly: true}
            - {name: ledger, mountPath: /data}
      containers:
        - name: validator
          image: sundog:local
          args:
            - validator
            - --identity=/cluster/identity-$(INDEX).json
            - --vote-account=/cluster/vote-$(INDEX).json
            - --genesis=/data/genesis.bin
            - --faucet=/cluster/faucet.json
            - --ledger=/data/ledger
            # The rest of the volume is for accounts and snapshots.
            - --ledger-mib=6144
            # `kubectl port-forward` connects to loopback.
            - --bind-address=0.0.0.0
            - --public-address=$(POD_IP)
            # The headless service's name resolves to the address of every pod.
            - --entrypoint=sundog:8000
            # Entrypoints that start together would wait for each other to check their ports.
            - --port-check=false
          env:
            - name: INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: rpc, containerPort: 8899}
            - {name: websocket, containerPort: 8900}
            - {name: metrics, containerPort: 8902}
          # There is no liveness probe: a restart does not help a node that is catching up.
          readinessProbe:
            httpGet: {path: /ready, port: rpc}
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /cluster, readOnly: true}
            - {name: ledger, mountPath: /data}
      volumes:
        - name: cluster
          secret: {secretName: sundog, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: ledger
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
