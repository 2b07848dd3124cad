# Allow one eviction at a time, for example during a drain, to preserve the quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "samyama.name" . }}
  labels: {{- include "samyama.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "samyama.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "samyama.name" . }}
  labels: {{- include "samyama.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "samyama.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "samyama.selector" . | nindent 14 }}
    - from:
        - podSelector:
            matchLabels: {{- include "samyama.toolSelector" . | nindent 14 }}
      ports:
        - {port: bolt}
        - {port: http}
    {{- /* An empty list would allow everybody. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: bolt}
        - {port: http}
    {{- end }}
{{- end }}
