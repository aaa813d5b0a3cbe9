apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-scripts
  labels:
    {{- include "search.labels" . | nindent 4 }}
data:
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
