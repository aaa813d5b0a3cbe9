{{/* What every pod's spec has. The argument is (list ROOT SETTINGS), where SETTINGS is a group such as .Values.rpc. */}}
{{- define "sundog.pod" -}}
{{- $values := (first .).Values -}}
# The RPC Service would otherwise set SUNDOG_RPC_PORT, which a node reads, to a URL.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{- toYaml $values.podSecurityContext | nindent 2 }}
{{- with $values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick (last .) "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* What every container has, with the same argument. */}}
{{- define "sundog.container" -}}
image: {{ include "sundog.image" (first .) | quote }}
imagePullPolicy: {{ (first .).Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{- toYaml (last .).resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A pod's labels and annotations. The argument is (list ROOT SETTINGS LABELS ANNOTATIONS). */}}
{{- define "sundog.podMetadata" -}}
{{- $settings := index . 1 -}}
labels: {{- merge (include "sundog.selector" (first .) | fromYaml) (index . 2) ($settings.podLabels | default dict) | toYaml | nindent 2 }}
{{- with merge dict ($settings.podAnnotations | default dict) (index . 3) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Flags as a JSON list of strings. Helm reads a number in a values file as a float, which would print as 1e+06. */}}
{{- define "sundog.flags" -}}
{{- $flags := list -}}
{{- range . -}}
{{- $flags = append $flags (kindIs "string" . | ternary . (int64 . | toString)) -}}
{{- end -}}
{{- toJson $flags -}}
{{- end }}

{{/* A size in Gi or Ti, as a number of MiB. */}}
{{- define "sundog.mebibytes" -}}
{{- regexFind "^[0-9]+" . | mul (hasSuffix "Ti" . | ternary 1048576 1024) -}}
{{- end }}
