# A cluster of three nodes in the namespace `samyama`, for people without helm:
#     kubectl create namespace samyama
#     kubectl apply --namespace samyama --filename deploy/kubernetes.yaml
# Made by tools/render_chart.py from the chart in deploy/helm/samyama, with its default values.
# Checksum of the chart: 9196b6fe221d2b3ee700766a33ec0d2110fe5213c7c79a0ddc83a7279b57c8f8
---
# Source: samyama/templates/protection.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: samyama
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: samyama
      app.kubernetes.io/instance: samyama
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: samyama
              app.kubernetes.io/instance: samyama
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: samyama-tools
              app.kubernetes.io/instance: samyama
      ports:
        - {port: bolt}
        - {port: http}
    - from:
        - podSelector: {}
      ports:
        - {port: bolt}
        - {port: http}

---
# Source: samyama/templates/protection.yaml
# Allow one eviction at a time, for example during a drain, to preserve the quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: samyama
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: samyama
      app.kubernetes.io/instance: samyama
---
# Source: samyama/templates/configuration.yaml
# One file for each pod, named after it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: samyama-2c09d469a8
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
  annotations:
    # A pod that has not been updated yet must be able to restart with its old settings.
    helm.sh/resource-policy: keep
data:
  samyama-1.toml: |
    [node]
    id = 1
    data_directory = "/data/node"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    # Nothing is encrypted. The NetworkPolicy of this chart controls who can connect.
    insecure = true

    [security]
    authentication = "on"
    initial_password_file = "/etc/samyama/secret/password"

    [advertise]
    bolt = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474"

    [cluster]
    secret_file = "/etc/samyama/secret/secret"
    # On an empty volume, the node asks these whether it is new, or has lost its data and needs a new id.
    rejoin = [
      "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474",
      "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474",
      "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474",
    ]

    [[cluster.members]]
    id = 1
    bolt = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474"

    [[cluster.members]]
    id = 2
    bolt = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474"

    [[cluster.members]]
    id = 3
    bolt = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474"
  samyama-2.toml: |
    [node]
    id = 2
    data_directory = "/data/node"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    # Nothing is encrypted. The NetworkPolicy of this chart controls who can connect.
    insecure = true

    [security]
    authentication = "on"
    initial_password_file = "/etc/samyama/secret/password"

    [advertise]
    bolt = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474"

    [cluster]
    secret_file = "/etc/samyama/secret/secret"
    # On an empty volume, the node asks these whether it is new, or has lost its data and needs a new id.
    rejoin = [
      "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474",
      "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474",
      "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474",
    ]

    [[cluster.members]]
    id = 1
    bolt = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474"

    [[cluster.members]]
    id = 2
    bolt = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474"

    [[cluster.members]]
    id = 3
    bolt = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474"
  samyama-3.toml: |
    [node]
    id = 3
    data_directory = "/data/node"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    # Nothing is encrypted. The NetworkPolicy of this chart controls who can connect.
    insecure = true

    [security]
    authentication = "on"
    initial_password_file = "/etc/samyama/secret/password"

    [advertise]
    bolt = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474"

    [cluster]
    secret_file = "/etc/samyama/secret/secret"
    # On an empty volume, the node asks these whether it is new, or has lost its data and needs a new id.
    rejoin = [
      "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474",
      "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474",
      "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474",
    ]

    [[cluster.members]]
    id = 1
    bolt = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-1.samyama-nodes.samyama.svc.cluster.local:7474"

    [[cluster.members]]
    id = 2
    bolt = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-2.samyama-nodes.samyama.svc.cluster.local:7474"

    [[cluster.members]]
    id = 3
    bolt = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7687"
    peer = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7688"
    http = "samyama-3.samyama-nodes.samyama.svc.cluster.local:7474"

---
# Source: samyama/templates/archiver.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: samyama-archive
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 40Gi

---
# Source: samyama/templates/services.yaml
# The client service routes to any node that can serve linearizable reads. neo4j:// drivers discover the others from it.
# HTTP endpoints are per node, so use the pods' own names for them.
apiVersion: v1
kind: Service
metadata:
  name: samyama
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  selector:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
  ports:
    - {name: bolt, port: 7687, targetPort: bolt}
---
# Source: samyama/templates/services.yaml
# Gives each node a stable name. Nodes must resolve each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: samyama-nodes
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
  ports:
    - {name: bolt, port: 7687, targetPort: bolt}
    - {name: peer, port: 7688, targetPort: peer}
    - {name: http, port: 7474, targetPort: http}

---
# Source: samyama/templates/archiver.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: samyama-archiver
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: samyama-tools
      app.kubernetes.io/instance: samyama
      app.kubernetes.io/component: archiver
  template:
    metadata:
      labels:
        app.kubernetes.io/name: samyama-tools
        app.kubernetes.io/instance: samyama
        app.kubernetes.io/component: archiver
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: archiver
          image: "samyama:0.1.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          args:
            - archive
            - neo4j://samyama:7687
            - --to=/archive/samyama
            - --keep=7d
            - --user=neo4j
            - --password-file=/etc/samyama/secret/password
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 100m
              memory: 4Gi
          volumeMounts:
            - {name: temporary, mountPath: /tmp}
            - {name: secret, mountPath: /etc/samyama/secret, readOnly: true}
            - {name: archive, mountPath: /archive}
      volumes:
        - name: temporary
          emptyDir: {}
        - name: secret
          secret:
            secretName: samyama
            defaultMode: 0440
        - name: archive
          persistentVolumeClaim:
            claimName: samyama-archive
---
# Source: samyama/templates/nodes.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: samyama
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  serviceName: samyama-nodes
  replicas: 3
  ordinals:
    start: 1
  # A node is ready only with a quorum, so all pods start in parallel. Updates still replace one pod at a time, and wait
  # for readiness.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: samyama
      app.kubernetes.io/instance: samyama
  template:
    metadata:
      labels:
        app.kubernetes.io/name: samyama
        app.kubernetes.io/instance: samyama
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: samyama-0.1.0
    spec:
      # The pod waits until it is safe to stop. Then the node transfers leadership and drains open transactions.
      terminationGracePeriodSeconds: 660
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: samyama
                  app.kubernetes.io/instance: samyama
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: samyama
              app.kubernetes.io/instance: samyama
      containers:
        - name: samyama
          image: "samyama:0.1.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          args:
            - server
            - --config=/etc/samyama/settings/$(POD_NAME).toml
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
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
                    SAMYAMA_USER='neo4j'
                    SAMYAMA_PASSWORD="$(cat /etc/samyama/secret/password)"
                    samyama cluster can-stop --allow-downtime --timeout-s 600
                    $POD_NAME.samyama-nodes.samyama.svc.cluster.local:7474
          # Replaying a large log is slow. This probe allows up to an hour for it.
          startupProbe:
            httpGet: {path: /health/live, port: http, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/samyama/settings, readOnly: true}
            - {name: temporary, mountPath: /tmp}
            - {name: secret, mountPath: /etc/samyama/secret, readOnly: true}
      volumes:
        - name: settings
          configMap:
            name: samyama-2c09d469a8
        - name: temporary
          emptyDir: {}
        - name: secret
          secret:
            secretName: samyama
            defaultMode: 0440
  # Volumes are retained on uninstall and scale-down. Delete them manually.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi

---
# Source: samyama/templates/verification.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: samyama-verify
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A pod that is restarting fails the first attempt.
      backoffLimit: 3
      template:
        metadata:
          labels:
            app.kubernetes.io/name: samyama-tools
            app.kubernetes.io/instance: samyama
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: verify
              image: "samyama:0.1.0"
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              args:
                - cluster
                - verify
                - --user=neo4j
                - --password-file=/etc/samyama/secret/password
                - samyama-1.samyama-nodes.samyama.svc.cluster.local:7474
                - samyama-2.samyama-nodes.samyama.svc.cluster.local:7474
                - samyama-3.samyama-nodes.samyama.svc.cluster.local:7474
              volumeMounts:
                - {name: temporary, mountPath: /tmp}
                - {name: secret, mountPath: /etc/samyama/secret, readOnly: true}
          volumes:
            - name: temporary
              emptyDir: {}
            - name: secret
              secret:
                secretName: samyama
                defaultMode: 0440
