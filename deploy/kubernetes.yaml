# A cluster of three nodes in the namespace `samyama`, for people without helm:
#     kubectl create namespace samyama
#     kubectl apply --namespace samyama --filename deploy/kubernetes.yaml
# Made by tools/render_chart.py from the chart in deploy/helm/samyama, with its default values.
# Checksum of the chart: c07600900ea5dec64bc6d4e224b3385b42b6c7af09abc8c0673d91354855ace4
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
        - podSelector: {}
      ports:
        - {port: bolt}
        - {port: http}

---
# Source: samyama/templates/protection.yaml
# Kubernetes may take away one node at a time, for example to empty a machine. So a majority always stays.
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
  name: samyama
  labels:
    app.kubernetes.io/name: samyama
    app.kubernetes.io/instance: samyama
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: samyama-0.1.0
data:
  samyama-1.toml: |
    [node]
    id = 1
    data_directory = "/data/node-1"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    # Nothing is encrypted. The NetworkPolicy of this chart says who can connect.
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
    data_directory = "/data/node-2"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    # Nothing is encrypted. The NetworkPolicy of this chart says who can connect.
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
    data_directory = "/data/node-3"

    [listen]
    bolt = "0.0.0.0:7687"
    peer = "0.0.0.0:7688"
    http = "0.0.0.0:7474"
    # Nothing is encrypted. The NetworkPolicy of this chart says who can connect.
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
# Source: samyama/templates/services.yaml
# For clients: leads to any node that can serve linearizable reads. Drivers with neo4j:// learn the other nodes there.
# HTTP is about single nodes, so it is asked for at their own names.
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
# Gives each node a name of its own. Nodes have to find each other before they are ready.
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
  # A node is ready only when a majority runs, so all pods are started at once. Updates still replace one after the
  # other, and wait until each is ready.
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
      annotations:
        # Settings are read at the start, so pods are replaced when these change. Growing changes nothing for them, and
        # newIds concern pods that are replaced anyway: the others must not stop while one is lost.
        samyama/settings: e8ff94a9cbf0d249e1343b5577eb65005bdf6ecfb50646b0610e4db1c9d0615b
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The pod first waits until it can be stopped. Then the node hands leadership over and lets open transactions end.
      terminationGracePeriodSeconds: 180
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
          # Kubernetes stops the pod when this ends, whatever its answer is.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - >-
                    SAMYAMA_USER='neo4j'
                    SAMYAMA_PASSWORD="$(cat /etc/samyama/secret/password)"
                    samyama cluster can-stop --allow-downtime --timeout-s 120
                    $POD_NAME.samyama-nodes.samyama.svc.cluster.local:7474
          # Reading a large log takes long. Until it is read, only this probe counts: for up to an hour.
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/samyama/settings, readOnly: true}
            - {name: temporary, mountPath: /tmp}
            - {name: secret, mountPath: /etc/samyama/secret, readOnly: true}
      volumes:
        - name: settings
          configMap:
            name: samyama
        - name: temporary
          emptyDir: {}
        - name: secret
          secret:
            secretName: samyama
            defaultMode: 0440
  # The disks stay when the cluster is uninstalled or shrinks. Delete them yourself.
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
