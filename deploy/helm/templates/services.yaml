{{- $name := include "sundog.name" . -}}
# This name resolves to every node, and is their entrypoint.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "sundog.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "sundog.selector" . | nindent 4 }}
    sundog/node: "true"
  ports:
    - {name: gossip, port: 8000, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-rpc
  labels: {{- include "sundog.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  sessionAffinity: {{ .Values.service.sessionAffinity | default "ClientIP" }}
  selector:
    {{- include "sundog.selector" . | nindent 4 }}
    app.kubernetes.io/component: {{ int .Values.rpcNodes | empty | ternary "validator" "rpc" }}
  ports:
    - {name: rpc, port: 8899}
    - {name: websocket, port: 8900}
---
# Checkpoints and changes of stake go through this, so they do not depend on an RPC node.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-validators
  labels: {{- include "sundog.labels" . | nindent 4 }}
spec:
  sessionAffinity: ClientIP
  selector:
    {{- include "sundog.selector" . | nindent 4 }}
    app.kubernetes.io/component: validator
  ports:
    - {name: rpc, port: 8899}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  labels: {{- include "sundog.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "sundog.selector" . | nindent 4 }}
    app.kubernetes.io/component: console
  ports:
    - {name: dashboard, port: 8901}
    - {name: faucet, port: 9900}
---
# An upgrade that lowers stake first calls this, to stop a stake hook that has outlived Helm's timeout.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-stake
  labels: {{- include "sundog.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "sundog.selector" . | nindent 4 }}
    app.kubernetes.io/component: stake
  ports:
    - {name: stop, port: 8905}
