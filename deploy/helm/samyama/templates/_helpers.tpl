{{/* Pod selector labels, which are immutable. */}}
{{- define "samyama.selector" -}}
app.kubernetes.io/name: samyama
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "samyama.labels" -}}
{{ include "samyama.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The name of all objects: the release name, with "samyama" added if missing. */}}
{{- define "samyama.name" -}}
{{- if contains "samyama" .Release.Name -}}
{{ .Release.Name | trunc 45 | trimSuffix "-" }}
{{- else -}}
{{ printf "%s-samyama" .Release.Name | trunc 45 | trimSuffix "-" }}
{{- end -}}
{{- end }}

{{/* The host name of a pod, by its number. Use: include "samyama.host" (dict "root" $ "pod" 1) */}}
{{- define "samyama.host" -}}
{{- $name := include "samyama.name" .root -}}
{{ $name }}-{{ .pod }}.{{ $name }}-nodes.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end }}
