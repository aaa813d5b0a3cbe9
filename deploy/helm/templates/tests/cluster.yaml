{{- $settings := list . .Values.console -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "sundog.name" . }}-test
  {{- /* The pod stays after a success, so that `helm test --logs` can read it. */}}
  {{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
  {{- include "sundog.podMetadata" (concat $settings (list (dict "app.kubernetes.io/component" "test") $annotations)) | nindent 2 }}
spec:
  {{- include "sundog.pod" $settings | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "sundog.container" $settings | nindent 6 }}
      command: [bash, -c, {{ .Files.Get "files/test-cluster" | quote }}]
      env:
        - {name: NAME, value: {{ include "sundog.name" . | quote }}}
        - {name: NODES, value: {{ add .Values.validators .Values.rpcNodes | quote }}}
      volumeMounts:
        - {name: scratch, mountPath: /tmp}
  volumes:
    - name: scratch
      emptyDir: {medium: Memory}
