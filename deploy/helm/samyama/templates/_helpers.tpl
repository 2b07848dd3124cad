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

{{/* The name of the ConfigMap. New settings change it, which replaces the pods. Scaling does not. */}}
{{- define "samyama.settings" -}}
{{- $settings := list .Values.tlsSecret .Values.tlsClients .Values.tlsPeers .Values.settings -}}
{{ include "samyama.name" . }}-{{ $settings | toJson | sha256sum | trunc 10 }}
{{- end }}

{{/* The host name of a pod, by its number. Use: include "samyama.host" (dict "root" $ "pod" 1) */}}
{{- define "samyama.host" -}}
{{- $name := include "samyama.name" .root -}}
{{ $name }}-{{ .pod }}.{{ $name }}-nodes.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "samyama.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 8 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 8 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 8 }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "samyama.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The mounts that all containers share. */}}
{{- define "samyama.mounts" -}}
- {name: temporary, mountPath: /tmp}
- {name: secret, mountPath: /etc/samyama/secret, readOnly: true}
{{- if .Values.tlsSecret }}
- {name: tls, mountPath: /etc/samyama/tls, readOnly: true}
{{- end }}
{{- end }}

{{/* The volumes for those mounts. */}}
{{- define "samyama.volumes" -}}
- name: temporary
  emptyDir: {}
- name: secret
  secret:
    secretName: {{ required "secret must name a Secret with the keys password and secret" .Values.secret }}
    defaultMode: 0440
{{- with .Values.tlsSecret }}
- name: tls
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- end }}

{{/* The labels of the archiver and the verification. The services must not select them. */}}
{{- define "samyama.toolSelector" -}}
app.kubernetes.io/name: samyama-tools
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The arguments with which a tool logs in. */}}
{{- define "samyama.login" -}}
- --user={{ .Values.login.user }}
- --password-file=/etc/samyama/secret/{{ .Values.login.passwordKey }}
{{- if and .Values.tlsSecret .Values.tlsHasCa }}
- --ca=/etc/samyama/tls/ca.crt
{{- end }}
{{- end }}
