# Chart values. docs/operations/kubernetes.md explains how to install, scale and repair a cluster.

image:
  # Build the image and push it to your registry: docs/operations/containers.md.
  repository: samyama
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets with the credentials of the registry, for example [{name: registry}].
  pullSecrets: []

# How many pods run. The pods are called samyama-1, samyama-2 and so on, and each starts as the node with that id.
replicas: 3
# How many of them form the cluster at its first start: 1, 3, 5 or 7. Never change this later. Further pods wait until
# they are added with `samyama cluster add`.
initialMembers: 3
# Lets a single pod create a cluster on an empty volume. Set it to false after the first start, so that the pod
# does not serve an empty database if it loses its volume, and before you scale down to one pod.
bootstrap: true

# Additional settings in TOML, the same for all nodes. The sections [node], [listen], [advertise], [cluster],
# [tls] and [security] are written by the chart. Example:
#   settings: |
#     [limits]
#     connections_max = 2000
settings: ""
# Extra arguments for `samyama server`, and environment variables in Kubernetes syntax.
arguments: []
environment: []

# The name of a Secret that you create. Its key `password` is the initial password of the user neo4j, and its key
# `secret` authenticates the nodes to each other. `head -c 32 /dev/urandom | base64` generates one.
secret: samyama
# The name of a Secret of the type kubernetes.io/tls, with a certificate for the service name and all pod names. Empty:
# passwords and data are not encrypted in transit.
tlsSecret: ""
# Whether that Secret has the key ca.crt. Set it to false if the system trusts the certificate.
tlsHasCa: true
# With tlsSecret: `required`, or `optional` while you switch TLS on and some clients do not use it yet.
tlsClients: required
# required: the nodes use TLS with each other, too. The Secret then needs the CA certificate under the key ca.crt, as
# cert-manager writes it. To enable it in a running cluster, set it to optional first.
tlsPeers: "off"

# Before a pod stops, it waits until every database would keep its majority without it (`samyama cluster can-stop`).
canStop:
  waitSeconds: 600

# `helm upgrade` fails while a pod other than the last is not ready. This skips the check for one release revision.
forceRevision: 0

# The administrator as which that check, the archiver and the verification log in, and the key of `secret` that has
# this user's current password.
login:
  user: neo4j
  passwordKey: password

# Runs `samyama archive` for point-in-time recovery. It also restores each database as a test, once per hour.
archiver:
  enabled: true
  # /archive/NAME, on a volume of this size and storage class, or s3://BUCKET/PREFIX, with its credentials in
  # `environment`. A restored cluster needs a new NAME or PREFIX.
  target: /archive/samyama
  size: 40Gi
  class: ""
  keep: 7d
  environment: []
  # The test restore loads the largest database into this memory.
  resources:
    requests:
      cpu: 100m
      memory: 4Gi
    limits:
      memory: 4Gi

# When `samyama cluster verify` checks and compares all replicas, in cron syntax. Empty: never.
verification:
  schedule: "17 3 * * *"

storage:
  # Space for the log, two snapshots, and future growth.
  size: 20Gi
  # Empty: the default storage class. Every write waits for this disk: use local or provisioned SSDs.
  class: ""

# The graph is held in memory. A node rejects new data before it reaches the memory limit, at which it would be killed.
resources:
  requests:
    cpu: "1"
    memory: 4Gi
  limits:
    memory: 4Gi

# required: two nodes never run on the same machine. preferred: only if there is no other way, for test clusters.
antiAffinity: required
nodeSelector: {}
tolerations: []

networkPolicy:
  # Only the nodes themselves can reach the peer port (7688), and only `clients` can reach the ports 7687 and 7474. This
  # needs a network plugin that enforces policies.
  enabled: true
  # Allowed clients, in NetworkPolicy syntax. Defaults to all pods in the namespace. An empty list allows none.
  clients:
    - podSelector: {}

# Annotations of the pods, for example for a service mesh or for monitoring.
podAnnotations: {}
# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local
