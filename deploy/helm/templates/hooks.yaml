{{- $name := include "sundog.name" . }}
{{- $settings := list . .Values.console }}
{{- range $hook, $events := dict "preflight" "pre-upgrade,pre-rollback" "stake" "post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $hook }}
  labels:
    {{- include "sundog.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $hook }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # A refusal is final, but an evicted pod is replaced.
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
  template:
    metadata:
      {{- include "sundog.podMetadata" (concat $settings (list (dict "app.kubernetes.io/component" $hook) dict)) | nindent 6 }}
    spec:
      {{- include "sundog.pod" $settings | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ $hook }}
          {{- include "sundog.container" $settings | nindent 10 }}
          command: [sundog, chart, {{ $hook }}]
          args:
            - --name={{ $name }}
            - {{ printf "--stakes=%s" (include "sundog.stakes" $) | quote }}
            - --timeout={{ int64 $.Values.stakeTimeoutSeconds }}
            {{- if eq $hook "preflight" }}
            - --pod-template={{ include "sundog.validatorPodHash" $ }}
            {{- if $.Values.forceUpdate }}
            - --force
            {{- end }}
            {{- end }}
          volumeMounts:
            - {name: chain, mountPath: /chain, readOnly: true}
            - {name: seed, mountPath: /seed, readOnly: true}
            - {name: scratch, mountPath: /tmp}
      # These may not exist yet: Argo CD runs the hooks at an install too, and an upgrade may follow an install that failed.
      volumes:
        - name: chain
          configMap: {name: {{ $name }}-chain, optional: true}
        - name: seed
          secret: {secretName: {{ include "sundog.secretName" $ | quote }}, defaultMode: 0440, optional: true}
        - name: scratch
          emptyDir: {medium: Memory}
{{- end }}
