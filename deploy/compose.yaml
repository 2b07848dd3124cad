# A cluster of three nodes on one machine, to try Samyama. It survives the loss of a container, but not the loss of
# the machine. Start it from the root of the repository:
#
#     export SAMYAMA_PASSWORD='choose one'
#     docker compose --file deploy/compose.yaml up --detach --wait
#
# docs/operations/containers.md explains the addresses below, and what to change for production.

name: samyama

x-node: &node
  image: samyama:0.1.0
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  # PID 1 ignores signals until it has installed a handler.
  init: true
  # The node transfers leadership and drains open transactions before it stops.
  stop_grace_period: 60s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-environment: &environment
  # Nothing is encrypted. The ports are therefore published on this machine only, and the nodes have a network of
  # their own.
  SAMYAMA_LISTEN__INSECURE: "true"
  SAMYAMA_LISTEN__PEER: 0.0.0.0:7688
  # The password of the user neo4j, also used by commands in these containers.
  SAMYAMA_INITIAL_PASSWORD: ${SAMYAMA_PASSWORD:?choose a password for the user neo4j}
  SAMYAMA_PASSWORD: ${SAMYAMA_PASSWORD}
  # Clients run on this machine and use the published ports. Nodes use the names of the services.
  SAMYAMA_CLUSTER__MEMBERS: |
    [
      {id = 1, peer = "node1:7688", http = "node1:7474", bolt = "localhost:7687"},
      {id = 2, peer = "node2:7688", http = "node2:7474", bolt = "localhost:7697"},
      {id = 3, peer = "node3:7688", http = "node3:7474", bolt = "localhost:7707"},
    ]
  # A node whose volume was lost takes a new id, and waits for `samyama cluster replace`.
  SAMYAMA_CLUSTER__REJOIN: '["node1:7474", "node2:7474", "node3:7474"]'

x-tool: &tool
  <<: *node
  depends_on: [node1, node2, node3]
  environment:
    SAMYAMA_PASSWORD: ${SAMYAMA_PASSWORD}
  healthcheck: {disable: true}

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      SAMYAMA_NODE__ID: "1"
    ports: ["127.0.0.1:7687:7687", "127.0.0.1:7474:7474"]
    volumes: ["data1:/data"]
  node2:
    <<: *node
    environment:
      <<: *environment
      SAMYAMA_NODE__ID: "2"
    ports: ["127.0.0.1:7697:7687", "127.0.0.1:7484:7474"]
    volumes: ["data2:/data"]
  node3:
    <<: *node
    environment:
      <<: *environment
      SAMYAMA_NODE__ID: "3"
    ports: ["127.0.0.1:7707:7687", "127.0.0.1:7494:7474"]
    volumes: ["data3:/data"]
  # For point-in-time recovery. It also restores each database as a test, once per hour.
  archiver:
    <<: *tool
    # The nodes advertise the published ports, which a container cannot reach. The client then stays on the node that it asked.
    command: [archive, "neo4j://node1:7687,node2:7687,node3:7687", --to=/data/archive]
    volumes: ["archive:/data"]
  # Checks and compares all replicas once per day.
  verification:
    <<: *tool
    entrypoint: [sh, -c, "while sleep 86400; do samyama cluster verify node1:7474 node2:7474 node3:7474; done"]

volumes:
  archive:
  data1:
  data2:
  data3:
