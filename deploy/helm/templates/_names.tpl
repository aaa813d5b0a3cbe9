{{/* The prefix of every name. A StatefulSet's name has at most 52 characters, including "-validator". */}}
{{- define "sundog.name" -}}
{{- contains "sundog" .Release.Name | ternary .Release.Name (printf "%s-sundog" .Release.Name) | replace "." "-" | trunc 42 | trimSuffix "-" -}}
{{- end }}

{{- define "sundog.secretName" -}}
{{- .Values.existingSecret | default (printf "%s-seed" (include "sundog.name" .)) -}}
{{- end }}

{{- define "sundog.selector" -}}
app.kubernetes.io/name: sundog
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Pods have only the selector's labels, so a new version of the chart does not by itself restart them. */}}
{{- define "sundog.labels" -}}
{{ include "sundog.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Without --reuse-values, an upgrade forgets the image, and must not fall back to one that does not exist. */}}
{{- define "sundog.image" -}}
{{- if .Values.image -}}
{{- .Values.image -}}
{{- else -}}
{{- lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-chain" (include "sundog.name" .)) | dig "data" "image" "sundog:local" -}}
{{- end -}}
{{- end }}

{{- define "sundog.deleteChain" -}}
kubectl delete pod,job,pvc,secret,configmap --namespace {{ .Release.Namespace }} --selector app.kubernetes.io/instance={{ .Release.Name }}
{{- end }}
