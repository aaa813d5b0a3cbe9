{{- $name := include "sundog.name" . }}
{{- range $group, $replicas := dict "validator" (int .Values.validators) "rpc" (int .Values.rpcNodes) }}
{{- if $replicas }}
{{- $settings := get $.Values $group }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-{{ $group }}
  labels:
    {{- include "sundog.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $group }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $replicas }}
  # No node is ready until most of the stake is running. An update then stops a pod even if another one is down, so the
  # preflight hook checks the quorum.
  podManagementPolicy: Parallel
  # In an update, a node gets time to vote again before the next one stops. Kubernetes ignores this before 1.34.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "sundog.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $group }}
  template: {{- include "sundog.nodePod" (list $ $group) | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: ledger
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $settings.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $settings.storage.size }}}
{{- if $.Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-{{ $group }}
  labels: {{- include "sundog.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "sundog.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $group }}
{{- end }}
{{- end }}
{{- end }}
