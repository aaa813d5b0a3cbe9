{{- $name := include "sundog.name" . }}
{{- $settings := list . .Values.console }}
{{- range $action, $events := dict "remove" "pre-upgrade,pre-rollback" "set" "post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # Both hooks have one name, so each replaces a Job that outlived Helm's timeout and would work against it.
  name: {{ $name }}-stake
  labels: {{- include "sundog.labels" $ | nindent 4 }}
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
      {{- include "sundog.podMetadata" (concat $settings (list (dict "app.kubernetes.io/component" "stake") dict)) | nindent 6 }}
    spec:
      {{- include "sundog.pod" $settings | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: stake
          {{- include "sundog.container" $settings | nindent 10 }}
          # The script is inline because the first hook runs while the ConfigMaps are still the previous revision's.
          command: [bash, -c, {{ $.Files.Get "files/set-stakes" | quote }}, set-stakes, {{ $action }}]
          env:
            - {name: NAME, value: {{ $name | quote }}}
            - {name: STAKES, value: {{ include "sundog.stakes" $ | quote }}}
            - {name: TIMEOUT, value: {{ int64 $.Values.stakeTimeoutSeconds | quote }}}
          volumeMounts:
            - {name: chain, mountPath: /chain, readOnly: true}
            - {name: seed, mountPath: /seed, readOnly: true}
            - {name: scratch, mountPath: /tmp}
      # These are optional because an upgrade may follow an install that failed before creating them.
      volumes:
        - name: chain
          configMap: {name: {{ $name }}-chain, optional: true}
        - name: seed
          secret: {secretName: {{ include "sundog.secretName" $ | quote }}, defaultMode: 0440, optional: true}
        - name: scratch
          emptyDir: {medium: Memory}
{{- end }}
