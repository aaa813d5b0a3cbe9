{{- if .Release.IsUpgrade }}
{{- fail (printf "a search cannot be upgraded; run `helm uninstall %s` first, or use another name" .Release.Name) }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,44}$" .Release.Name) }}
{{- fail "the release's name must start with a letter, and have at most 45 letters, digits and hyphens" }}
{{- end }}
{{- $isOwnFlag := true }}
{{- range .Values.command }}
{{- if eq . "--" }}{{ $isOwnFlag = false }}{{ end }}
{{- if and $isOwnFlag (regexMatch "^--(shard|report)(=|$)" .) }}
{{- fail (printf "remove %s from `command`; the chart sets it for each shard" .) }}
{{- end }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ quote .Release.Name }}
  labels:
    {{- include "search.labels" . | nindent 4 }}
spec:
  completionMode: Indexed
  completions: {{ int .Values.shards }}
  parallelism: {{ int (.Values.parallelism | default .Values.shards) }}
  # A failure is a result. It is not retried, and it does not stop the other shards. Only an evicted shard runs again.
  backoffLimitPerIndex: 0
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
  template:
    metadata:
      labels:
        {{- include "search.labels" . | nindent 8 }}
        app.kubernetes.io/component: shard
    spec:
      restartPolicy: Never
      {{- include "search.pod" . | nindent 6 }}
      containers:
        - name: shard
          {{- include "search.container" . | nindent 10 }}
          command: [bash, /search/scripts/shard]
          # Kubernetes would expand `$(NAME)`, and turns `$$` into `$`.
          args: {{ toJson .Values.command | replace "$" "$$" }}
          env:
            {{- include "search.env" . | nindent 12 }}
            - {name: SEARCH_HOST, value: {{ .Release.Name }}-report}
            - {name: SEARCH_WAIT_SECONDS, value: "{{ int .Values.report.waitSeconds }}"}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: scripts, mountPath: /search/scripts}
            - {name: data, mountPath: /search/data}
      volumes:
        - {name: scripts, configMap: {name: {{ .Release.Name }}-scripts}}
        - {name: data, emptyDir: {}}
