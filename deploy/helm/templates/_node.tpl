{{/* The pod template of a node. The argument is (list ROOT GROUP), where GROUP is "validator" or "rpc". */}}
{{- define "sundog.nodePod" -}}
{{- $root := first . -}}
{{- $group := last . -}}
{{- $name := include "sundog.name" $root -}}
{{- $settings := get $root.Values $group -}}
{{- $isValidator := eq $group "validator" -}}
metadata:
  {{- $labels := dict "app.kubernetes.io/component" $group "sundog/node" "true" }}
  {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "8902" "kubectl.kubernetes.io/default-container" "node" }}
  {{- include "sundog.podMetadata" (list $root $settings $labels $annotations) | nindent 2 }}
spec:
  {{- include "sundog.pod" (list $root $settings) | nindent 2 }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: {{ $root.Values.spread.topologyKey | quote }}
      whenUnsatisfiable: {{ $root.Values.spread.whenUnsatisfiable }}
      labelSelector:
        matchLabels:
          {{- include "sundog.selector" $root | nindent 10 }}
          app.kubernetes.io/component: {{ $group }}
  initContainers:
    # Only this container sees the seed.
    - name: prepare
      {{- include "sundog.container" (list $root $settings) | nindent 6 }}
      command: [sundog, chart, prepare-node]
      args:
        - --name={{ $name }}
        - --pod=$(POD)
        - --pod-ip=$(POD_IP)
      {{- if $isValidator }}
      # The relative paths of programs and accounts start here.
      workingDir: /genesis
      {{- end }}
      env:
        - name: POD
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        - name: POD_IP
          valueFrom:
            fieldRef: {fieldPath: status.podIP}
      volumeMounts:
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
      {{- include "sundog.container" (list $root $settings) | nindent 6 }}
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
        - {name: CONSENSUS, value: {{ $root.Values.consensus }}}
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
        - {name: SUNDOG_FAULTS, value: {{ $root.Values.faults | default false | quote }}}
        {{- with $settings.env }}
        {{- toYaml . | nindent 8 }}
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
      secret: {secretName: {{ include "sundog.secretName" $root | quote }}, defaultMode: 0440}
    - name: scratch
      emptyDir: {medium: Memory}
    - name: keys
      emptyDir: {medium: Memory}
    {{- if $isValidator }}
    - name: genesis
      {{- $root.Values.genesis.volume | default (dict "emptyDir" dict) | toYaml | nindent 6 }}
    {{- end }}
{{- end }}

{{/* This changes exactly when an upgrade restarts the validators. */}}
{{- define "sundog.validatorPodHash" -}}
{{- include "sundog.nodePod" (list . "validator") | fromYaml | toJson | sha256sum -}}
{{- end }}
