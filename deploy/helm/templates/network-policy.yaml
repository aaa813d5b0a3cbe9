{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sundog.name" . }}
  labels: {{- include "sundog.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "sundog.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "sundog.selector" . | nindent 14 }}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: 8899, protocol: TCP}
        - {port: 8900, protocol: TCP}
        - {port: 8003, protocol: UDP}
        - {port: 8007, protocol: UDP}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: 8902, protocol: TCP}
    {{- end }}
{{- end }}
