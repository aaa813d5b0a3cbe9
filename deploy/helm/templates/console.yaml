{{- $name := include "sundog.name" . -}}
{{- $settings := list . .Values.console -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-console
  labels:
    {{- include "sundog.labels" . | nindent 4 }}
    app.kubernetes.io/component: console
spec:
  replicas: 1
  # Two consoles would give the nodes conflicting orders.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "sundog.selector" . | nindent 6 }}
      app.kubernetes.io/component: console
  template:
    metadata:
      {{- $annotations := dict "kubectl.kubernetes.io/default-container" "console" }}
      {{- include "sundog.podMetadata" (concat $settings (list (dict "app.kubernetes.io/component" "console") $annotations)) | nindent 6 }}
    spec:
      {{- include "sundog.pod" $settings | nindent 6 }}
      initContainers:
        - name: prepare
          {{- include "sundog.container" $settings | nindent 10 }}
          command:
            - sh
            - -ec
            - for key in operator faucet; do sundog keygen /keys/$key.json --seed-file /seed/seed --label $key; done
          volumeMounts:
            - {name: seed, mountPath: /seed, readOnly: true}
            - {name: keys, mountPath: /keys}
      containers:
        - name: console
          {{- include "sundog.container" $settings | nindent 10 }}
          command: [sundog, console]
          args:
            - --entrypoint={{ $name }}-nodes:8000
            - --operator-key=/keys/operator.json
            - --faucet=/keys/faucet.json
            - --faucet-port=9900
            - --bind-address=0.0.0.0
          # Commands from `kubectl exec` start here too, and find ./localnet.
          workingDir: /data
          env:
            - {name: HOME, value: /data}
          ports:
            - {name: dashboard, containerPort: 8901}
            - {name: faucet, containerPort: 9900}
          livenessProbe:
            httpGet: {path: /, port: dashboard}
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 8
          readinessProbe:
            httpGet: {path: /, port: dashboard}
            periodSeconds: 5
            timeoutSeconds: 3
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: data, mountPath: /data}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: seed
          secret: {secretName: {{ include "sundog.secretName" . | quote }}, defaultMode: 0440}
        - name: keys
          emptyDir: {medium: Memory}
        - name: data
          emptyDir: {}
        - name: scratch
          emptyDir: {}
