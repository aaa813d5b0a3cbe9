# Runs an app's tests under faults in eight pods. Needs Kubernetes 1.29 or later, a storage class with ReadWriteMany,
# and an image `app-tests:local` with your tests and `sundog` (COPY --from=sundog:local /usr/local/bin/sundog /usr/local/bin/).
# The chart in ../search also runs the simulator, merges without a manual step, and needs no ReadWriteMany.
#
#   kubectl apply -f kubernetes.yaml
#   kubectl patch job sundog-merge -p '{"spec":{"suspend":false}}'     # once sundog-test has ended
#   until kubectl logs -f job/sundog-merge; do sleep 1; done           # it fails while the pod is being created
#   kubectl cp sundog-reports:/reports/report.html report.html
#   kubectl delete -f kubernetes.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: sundog-reports
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: sundog-test
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  # A failure is a result. It is not retried, and it does not stop the other shards.
  backoffLimitPerIndex: 0
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
  template:
    spec:
      restartPolicy: Never
      # A service whose name starts with `sundog` would otherwise set variables that the nodes read.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10000
        runAsGroup: 10000
        fsGroup: 10000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: test
          image: app-tests:local
          # Indexes count from 0 and shards from 1. Kubernetes turns `$$` into `$`.
          # Sundog cannot see a CPU request, so --jobs is set to one more than the requested cores.
          command:
            - sh
            - -c
            - exec sundog test --budget 600 --jobs 3 --shard "$$((JOB_COMPLETION_INDEX + 1))/8" --report /reports -- npm test
          resources:
            requests: {cpu: 2, memory: 1Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: reports, mountPath: /reports}
      volumes:
        - name: reports
          persistentVolumeClaim: {claimName: sundog-reports}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: sundog-merge
spec:
  suspend: true
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10000
        runAsGroup: 10000
        fsGroup: 10000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: merge
          image: app-tests:local
          command: [sundog, merge, /reports]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: reports, mountPath: /reports}
      volumes:
        - name: reports
          persistentVolumeClaim: {claimName: sundog-reports}
---
# `kubectl cp` needs a running container that has the volume.
apiVersion: v1
kind: Pod
metadata:
  name: sundog-reports
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 0
  securityContext:
    runAsNonRoot: true
    runAsUser: 10000
    runAsGroup: 10000
    fsGroup: 10000
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: reports
      image: app-tests:local
      command: [sleep, infinity]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: reports, mountPath: /reports, readOnly: true}
  volumes:
    - name: reports
      persistentVolumeClaim: {claimName: sundog-reports}
