{{- /*
A rolling update stops the last pod first, even if another one is down, and ignores the disruption budget. `lookup`
needs a connection to the API server, so `helm template` skips this check.
*/}}
{{- $name := include "samyama.name" . }}
{{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and .Release.IsUpgrade $nodes (ne (int .Values.forceRevision) .Release.Revision) }}
{{- range $number := untilStep 1 (int $nodes.spec.replicas) 1 }}
{{- $pod := printf "%s-%d" $name $number }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $.Release.Namespace $pod) }}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- if not $isReady }}
{{- fail (printf "pod %s is not ready, so restarting another one could stop the cluster. Repair it first, or upgrade anyway with --set forceRevision=%d" $pod $.Release.Revision) }}
{{- end }}
{{- end }}
{{- end }}
