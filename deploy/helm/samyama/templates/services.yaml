# The client service routes to any node that can serve linearizable reads. neo4j:// drivers discover the others from it.
# HTTP endpoints are per node, so use the pods' own names for them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "samyama.name" . }}
  labels: {{- include "samyama.labels" . | nindent 4 }}
spec:
  selector: {{- include "samyama.selector" . | nindent 4 }}
  ports:
    - {name: bolt, port: 7687, targetPort: bolt}
---
# Gives each node a stable name. Nodes must resolve each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "samyama.name" . }}-nodes
  labels: {{- include "samyama.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "samyama.selector" . | nindent 4 }}
  ports:
    - {name: bolt, port: 7687, targetPort: bolt}
    - {name: peer, port: 7688, targetPort: peer}
    - {name: http, port: 7474, targetPort: http}
