{{- define "search.labels" -}}
app.kubernetes.io/name: sundog-search
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "search.pod" -}}
# A Service whose name starts with `sundog` would otherwise set variables that the nodes read.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: {{ int .Values.user }}
  runAsGroup: {{ int .Values.user }}
  fsGroup: {{ int .Values.user }}
  seccompProfile: {type: RuntimeDefault}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "search.container" -}}
image: {{ quote .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "search.env" -}}
- {name: SEARCH_SHARDS, value: "{{ int .Values.shards }}"}
- {name: SEARCH_PORT, value: "7000"}
- name: SEARCH_TOKEN
  valueFrom:
    secretKeyRef: {name: {{ .Release.Name }}-report, key: token}
{{- end }}
