"""Observes and changes a running cluster from outside, through the HTTP pages of its nodes.

The commands ``samyama cluster ...`` and the tests use this package. Its modules build on each
other:

- ``client`` sends single requests to one node: it reads ``/status`` and ``/fingerprints``, and asks
  for a transfer of leadership or a change of members.
- ``survey`` asks all members at the same time. It starts from any address, because members name
  each other.
- ``databases`` sorts a survey by database, and decides whether a node can be stopped.
- ``diagnosis`` turns a survey into findings: what is wrong, and what to do about it.
- ``verification`` compares the graphs of all nodes at one log index.
- ``change`` adds, removes and replaces members, in steps that can be repeated safely.
- ``joining`` is used by a new node before its first start: it asks a member for the cluster's id, and
  checks that the node's own id is new.
- ``remote`` finds the members through a Bolt URI, and runs commands in ``system``.
- ``seeding`` lets a new database begin with a graph, for imports and restores.

This package does not take part in Raft, and does not start or stop processes
(``samyama.testing`` does). Nodes do not need it: a cluster works without any of this.
"""

from samyama._ops.cluster.client import (
    DatabaseStatus,
    Follower,
    ListedDatabase,
    NodeStatus,
    NodeUnreachable,
    fetch_status,
    fetch_text,
)

__all__ = [
    "DatabaseStatus",
    "Follower",
    "ListedDatabase",
    "NodeStatus",
    "NodeUnreachable",
    "fetch_status",
    "fetch_text",
]
