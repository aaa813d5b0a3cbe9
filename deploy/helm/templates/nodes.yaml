{{- $name := include "sundog.name" . }}
{{- range $group, $replicas := dict "validator" (int .Values.validators) "rpc" (int .Values.rpcNodes) }}
{{- if $replicas }}
{{- $settings := get $.Values $group }}
{{- $isValidator := eq $group "validator" }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-{{ $group }}
  labels:
    {{- include "sundog.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $group }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $replicas }}
  # No node is ready until most of the stake is running.
  podManagementPolicy: Parallel
  # In an update, a node gets time to vote again before the next one stops.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "sundog.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $group }}
  template:
    metadata:
      {{- $labels := dict "app.kubernetes.io/component" $group "sundog/node" "true" }}
      {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "8902" "kubectl.kubernetes.io/default-container" "node" }}
      {{- include "sundog.podMetadata" (list $ $settings $labels $annotations) | nindent 6 }}
    spec:
      {{- include "sundog.pod" (list $ $settings) | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ $.Values.spread.topologyKey | quote }}
          whenUnsatisfiable: {{ $.Values.spread.whenUnsatisfiable }}
          labelSelector:
            matchLabels:
              {{- include "sundog.selector" $ | nindent 14 }}
              app.kubernetes.io/component: {{ $group }}
      initContainers:
        # Only this container sees the seed.
        - name: prepare
          {{- include "sundog.container" (list $ $settings) | nindent 10 }}
          command: [bash, /scripts/prepare-node]
          env:
            - {name: NAME, value: {{ $name | quote }}}
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          volumeMounts:
            - {name: scripts, mountPath: /scripts, readOnly: true}
            - {name: chain, mountPath: /chain, readOnly: true}
            - {name: seed, mountPath: /seed, readOnly: true}
            - {name: scratch, mountPath: /tmp}
            - {name: keys, mountPath: /keys}
            - {name: ledger, mountPath: /data}
            {{- if $isValidator }}
            - {name: genesis, mountPath: /genesis, readOnly: true}
            {{- end }}
      containers:
        - name: node
          {{- include "sundog.container" (list $ $settings) | nindent 10 }}
          command: [bash, /scripts/start-node]
          {{- with $settings.flags }}
          args: {{ include "sundog.flags" . }}
          {{- end }}
          # These are variables, so that flags override them.
          env:
            - {name: NAME, value: {{ $name | quote }}}
            - {name: SUNDOG_IDENTITY, value: /keys/identity.json}
            {{- if $isValidator }}
            - {name: SUNDOG_VOTE_ACCOUNT, value: /keys/vote.json}
            # A validator that lost its volume votes again by itself. A StatefulSet never runs a pod twice.
            - {name: SUNDOG_VOTE_WITHOUT_TOWER, value: "true"}
            {{- end }}
            - {name: SUNDOG_LEDGER, value: /data/ledger}
            - {name: SUNDOG_LEDGER_MIB, value: {{ div (include "sundog.mebibytes" $settings.storage.size | mul 6) 10 | quote }}}
            # `kubectl port-forward` connects to loopback.
            - {name: SUNDOG_BIND_ADDRESS, value: 0.0.0.0}
            - name: SUNDOG_PUBLIC_ADDRESS
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - {name: SUNDOG_ENTRYPOINTS, value: "{{ $name }}-nodes:8000"}
            # Entrypoints that start together would wait for each other to check their ports.
            - {name: SUNDOG_PORT_CHECK, value: "false"}
            - {name: SUNDOG_FAUCET_ADDRESS, value: "{{ $name }}-console:9900"}
            - {name: SUNDOG_FAULTS, value: {{ $.Values.faults | default false | quote }}}
            - {name: SUNDOG_SHARED_MACHINE, value: {{ $.Values.sharedMachine | default false | quote }}}
            {{- with $settings.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: gossip, containerPort: 8000, protocol: UDP}
            - {name: rpc, containerPort: 8899}
            - {name: websocket, containerPort: 8900}
            - {name: metrics, containerPort: 8902}
            - {name: operator, containerPort: 8903}
          # A node serves nothing while it downloads its state, and exits by itself if that stalls.
          startupProbe:
            httpGet: {path: /health, port: rpc}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 10800
          # This passes as long as the process responds. A restart does not help a node that is behind or cut off.
          livenessProbe:
            httpGet: {path: /health, port: rpc}
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 8
          readinessProbe:
            httpGet: {path: /ready, port: rpc}
            periodSeconds: 3
            timeoutSeconds: 3
          volumeMounts:
            - {name: scripts, mountPath: /scripts, readOnly: true}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: ledger, mountPath: /data}
      volumes:
        - name: scripts
          configMap: {name: {{ $name }}-scripts}
        - name: chain
          configMap: {name: {{ $name }}-chain}
        - name: seed
          secret: {secretName: {{ include "sundog.secretName" $ | quote }}, defaultMode: 0440}
        - name: scratch
          emptyDir: {medium: Memory}
        - name: keys
          emptyDir: {medium: Memory}
        {{- if $isValidator }}
        - name: genesis
          {{- $.Values.genesis.volume | default (dict "emptyDir" dict) | toYaml | nindent 10 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: ledger
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $settings.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $settings.storage.size }}}
{{- if $.Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-{{ $group }}
  labels: {{- include "sundog.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "sundog.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $group }}
{{- end }}
{{- end }}
{{- end }}
