{{- include "sundog.checkValues" . }}
{{- include "sundog.checkChain" . }}
{{- $name := include "sundog.name" . -}}
# Pods read this instead of having it in their spec, so resizing restarts none of them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-chain
  labels: {{- include "sundog.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and this describes them.
    helm.sh/resource-policy: keep
data:
  image: {{ include "sundog.image" . | quote }}
  nodes: |
    {{- range until (int .Values.validators) }}
    validator-{{ . }}
    {{- end }}
    {{- range until (int .Values.rpcNodes) }}
    rpc-{{ . }}
    {{- end }}
  stakes: | {{- include "sundog.stakes" . | nindent 4 }}
  pod-template: {{ include "sundog.validatorPodHash" . | quote }}
  genesis-arguments: | {{- include "sundog.genesisArguments" . | nindent 4 }}
  genesis-values: {{ include "sundog.genesisValues" . | quote }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-scripts
  labels: {{- include "sundog.labels" . | nindent 4 }}
data: {{- (.Files.Glob "files/start-node").AsConfig | nindent 2 }}
{{- if not .Values.existingSecret }}
{{- $secret := include "sundog.secretName" . }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{- include "sundog.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and are useless without their keys.
    helm.sh/resource-policy: keep
# A tool that renders the chart without a cluster makes up a new seed each time, which must not replace this one.
immutable: true
data:
  seed: {{ lookup "v1" "Secret" .Release.Namespace $secret | dig "data" "seed" (randBytes 32) | quote }}
{{- end }}
