"""Inspects and reconfigures a running cluster through the HTTP API of its nodes. Nodes do not depend on it.

- ``state`` collects the status of all members, and ``databases`` groups it by database.
- ``diagnosis`` turns the cluster state into findings with advice.
- ``verification`` compares replicas at one log index.
- ``change`` adds, removes and replaces members, and ``joining`` prepares a new node's first start.
- ``seeding`` uploads the initial graph of a new database.
- ``creation`` generates the certificates and configuration of a new cluster.
"""
