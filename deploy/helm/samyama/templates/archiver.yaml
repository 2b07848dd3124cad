{{- if .Values.archiver.enabled }}
{{- $hasVolume := hasPrefix "/archive/" .Values.archiver.target }}
{{- if not (or $hasVolume (hasPrefix "s3://" .Values.archiver.target)) }}
{{- fail "archiver.target must be /archive/NAME or s3://BUCKET/PREFIX" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "samyama.name" . }}-archiver
  labels: {{- include "samyama.labels" . | nindent 4 }}
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "samyama.toolSelector" . | nindent 6 }}
      app.kubernetes.io/component: archiver
  template:
    metadata:
      labels:
        {{- include "samyama.toolSelector" . | nindent 8 }}
        app.kubernetes.io/component: archiver
    spec:
      {{- include "samyama.pod" . | nindent 6 }}
      containers:
        - name: archiver
          {{- include "samyama.container" . | nindent 10 }}
          args:
            - archive
            - neo4j{{ if .Values.tlsSecret }}+s{{ end }}://{{ include "samyama.name" . }}:7687
            - --to={{ .Values.archiver.target }}
            - --keep={{ .Values.archiver.keep }}
            {{- include "samyama.login" . | nindent 12 }}
          {{- with .Values.archiver.environment }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml .Values.archiver.resources | nindent 12 }}
          volumeMounts:
            {{- include "samyama.mounts" . | nindent 12 }}
            {{- if $hasVolume }}
            - {name: archive, mountPath: /archive}
            {{- end }}
      volumes:
        {{- include "samyama.volumes" . | nindent 8 }}
        {{- if $hasVolume }}
        - name: archive
          persistentVolumeClaim:
            claimName: {{ include "samyama.name" . }}-archive
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "samyama.name" . }}-archive
  labels: {{- include "samyama.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.archiver.class }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.archiver.size }}
        {{- end }}
{{- end }}
