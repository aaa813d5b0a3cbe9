# Only this release's shards may add to its report.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-report
  labels:
    {{- include "search.labels" . | nindent 4 }}
data:
  token: {{ randAlphaNum 32 | b64enc | quote }}
---
# A claim template would outlive the release, and the next search of that name would find the old shards in it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-report
  labels:
    {{- include "search.labels" . | nindent 4 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.report.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.report.storage }}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-report
  labels:
    {{- include "search.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "search.labels" . | nindent 4 }}
    app.kubernetes.io/component: report
  ports:
    - {name: shards, port: 7000}
---
# `kubectl cp` needs a running container, and a StatefulSet gives its pod a fixed name.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-report
  labels:
    {{- include "search.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-report
  replicas: 1
  selector:
    matchLabels:
      {{- include "search.labels" . | nindent 6 }}
      app.kubernetes.io/component: report
  template:
    metadata:
      labels:
        {{- include "search.labels" . | nindent 8 }}
        app.kubernetes.io/component: report
    spec:
      {{- include "search.pod" . | nindent 6 }}
      containers:
        - name: report
          {{- include "search.container" . | nindent 10 }}
          command: [perl, /search/scripts/listen]
          workingDir: /search/data
          env:
            {{- include "search.env" . | nindent 12 }}
            - name: SEARCH_ADDRESS
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: shards, containerPort: 7000}
          resources: {{ toJson .Values.report.resources }}
          volumeMounts:
            - {name: scripts, mountPath: /search/scripts}
            - {name: data, mountPath: /search/data}
      volumes:
        - {name: scripts, configMap: {name: {{ .Release.Name }}-scripts}}
        - {name: data, persistentVolumeClaim: {claimName: {{ .Release.Name }}-report}}
