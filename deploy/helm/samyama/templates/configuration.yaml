{{- if not (has (int .Values.initialMembers) (list 1 3 5 7)) }}
{{- fail "initialMembers must be 1, 3, 5 or 7" }}
{{- end }}
{{- if lt (int .Values.replicas) (int .Values.initialMembers) }}
{{- fail "replicas is below initialMembers: the cluster would start with missing members" }}
{{- end }}
{{- if and .Release.IsInstall .Values.bootstrap (eq (int .Values.initialMembers) 1) (gt (int .Values.replicas) 1) }}
{{- fail "a cluster with initialMembers=1 must start with one pod: install it with replicas=1, and raise that afterwards" }}
{{- end }}
{{- if and (ne .Values.tlsPeers "off") (not .Values.tlsSecret) }}
{{- fail "tlsPeers needs a certificate: set tlsSecret" }}
{{- end }}
# One file for each pod, named after it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "samyama.settings" . }}
  labels: {{- include "samyama.labels" . | nindent 4 }}
  annotations:
    # A pod that has not been updated yet must be able to restart with its old settings.
    helm.sh/resource-policy: keep
data:
  {{- range $pod := untilStep 1 (int (add1 .Values.replicas)) 1 }}
  {{- $host := include "samyama.host" (dict "root" $ "pod" $pod) }}
  {{ include "samyama.name" $ }}-{{ $pod }}.toml: |
    [node]
    id = {{ $pod }}
    data_directory = "/data/node"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    {{- if not $.Values.tlsSecret }}
    # Nothing is encrypted. The NetworkPolicy of this chart controls who can connect.
    insecure = true
    {{- end }}

    [security]
    authentication = "on"
    initial_password_file = "/etc/samyama/secret/password"
    {{- if $.Values.tlsSecret }}

    [tls]
    certificate_file = "/etc/samyama/tls/tls.crt"
    key_file = "/etc/samyama/tls/tls.key"
    clients = {{ $.Values.tlsClients | quote }}
    {{- if ne $.Values.tlsPeers "off" }}
    ca_file = "/etc/samyama/tls/ca.crt"
    peers = "{{ $.Values.tlsPeers }}"
    {{- end }}
    {{- end }}

    [advertise]
    bolt = "{{ $host }}:7687"
    peer = "{{ $host }}:7688"
    http = "{{ $host }}:7474"

    [cluster]
    secret_file = "/etc/samyama/secret/secret"
    # On an empty volume, the node asks these whether it is new, or has lost its data and needs a new id.
    rejoin = [
      {{- range $other := untilStep 1 (int (add1 $.Values.replicas)) 1 }}
      "{{ include "samyama.host" (dict "root" $ "pod" $other) }}:7474",
      {{- end }}
    ]
    {{- if gt $pod (int $.Values.initialMembers) }}
    join = [
      {{- range $member := untilStep 1 (int (add1 $.Values.initialMembers)) 1 }}
      "{{ include "samyama.host" (dict "root" $ "pod" $member) }}:7474",
      {{- end }}
    ]
    {{- else }}
    {{- range $member := untilStep 1 (int (add1 $.Values.initialMembers)) 1 }}
    {{- $host := include "samyama.host" (dict "root" $ "pod" $member) }}

    [[cluster.members]]
    id = {{ $member }}
    bolt = "{{ $host }}:7687"
    peer = "{{ $host }}:7688"
    http = "{{ $host }}:7474"
    {{- end }}
    {{- end }}
    {{- with $.Values.settings }}

    {{ . | trim | nindent 4 | trim }}
    {{- end }}
  {{- end }}
