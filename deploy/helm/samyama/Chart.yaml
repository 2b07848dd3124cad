apiVersion: v2
name: samyama
description: A cluster of Samyama, a highly available graph database, compatible with Neo4j drivers
type: application
version: 0.1.0
appVersion: "0.1.0"
# Required for StatefulSet ordinals that start at 1.
kubeVersion: ">=1.27.0-0"
