{{- $scheme := ternary "HTTPS" "HTTP" (ne .Values.tlsSecret "") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "samyama.name" . }}
  labels: {{- include "samyama.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "samyama.name" . }}-nodes
  replicas: {{ int .Values.replicas }}
  ordinals:
    start: 1
  # A node is ready only with a quorum, so all pods start in parallel. Updates still replace one pod at a time, and wait
  # for readiness.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "samyama.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "samyama.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      # The pod waits until it is safe to stop. Then the node transfers leadership and drains open transactions.
      terminationGracePeriodSeconds: {{ add 60 (int .Values.canStop.waitSeconds) }}
      {{- include "samyama.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "samyama.selector" . | nindent 18 }}
          {{- else if eq .Values.antiAffinity "preferred" }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "samyama.selector" . | nindent 20 }}
          {{- else }}
          {{- fail "antiAffinity must be required or preferred" }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "samyama.selector" . | nindent 14 }}
      containers:
        - name: samyama
          {{- include "samyama.container" . | nindent 10 }}
          args:
            - server
            - --config=/etc/samyama/settings/$(POD_NAME).toml
            {{- if and (eq (int .Values.replicas) 1) .Values.bootstrap }}
            - --bootstrap
            {{- end }}
            {{- with .Values.arguments }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- with .Values.environment }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: bolt, containerPort: 7687}
            - {name: peer, containerPort: 7688}
            - {name: http, containerPort: 7474}
          # Kubernetes stops the pod when this exits, regardless of the exit code.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - >-
                    SAMYAMA_USER={{ .Values.login.user | squote }}
                    SAMYAMA_PASSWORD="$(cat /etc/samyama/secret/{{ .Values.login.passwordKey }})"
                    samyama cluster can-stop --allow-downtime --timeout-s {{ int .Values.canStop.waitSeconds }}
                    {{- if and .Values.tlsSecret .Values.tlsHasCa }}
                    --ca /etc/samyama/tls/ca.crt
                    {{- end }}
                    {{ if .Values.tlsSecret }}https://{{ end }}$POD_NAME.{{ include "samyama.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:7474
          # Replaying a large log is slow. This probe allows up to an hour for it.
          startupProbe:
            httpGet: {path: /health/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/samyama/settings, readOnly: true}
            {{- include "samyama.mounts" . | nindent 12 }}
      volumes:
        - name: settings
          configMap:
            name: {{ include "samyama.settings" . }}
        {{- include "samyama.volumes" . | nindent 8 }}
  # Volumes are retained on uninstall and scale-down. Delete them manually.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
