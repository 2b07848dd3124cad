{{- with .Values.verification.schedule }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "samyama.name" $ }}-verify
  labels: {{- include "samyama.labels" $ | nindent 4 }}
spec:
  schedule: {{ quote . }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A pod that is restarting fails the first attempt.
      backoffLimit: 3
      template:
        metadata:
          labels: {{- include "samyama.toolSelector" $ | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "samyama.pod" $ | nindent 10 }}
          containers:
            - name: verify
              {{- include "samyama.container" $ | nindent 14 }}
              args:
                - cluster
                - verify
                {{- include "samyama.login" $ | nindent 16 }}
                {{- range $pod := untilStep 1 (int (add1 $.Values.replicas)) 1 }}
                - {{ if $.Values.tlsSecret }}https://{{ end }}{{ include "samyama.host" (dict "root" $ "pod" $pod) }}:7474
                {{- end }}
              volumeMounts: {{- include "samyama.mounts" $ | nindent 16 }}
          volumes: {{- include "samyama.volumes" $ | nindent 12 }}
{{- end }}
