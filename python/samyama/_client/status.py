"""The responses of a node's ``/status`` and ``/fingerprints`` endpoints."""

from __future__ import annotations

from typing import Any

import msgspec

__all__ = [
    "DEFAULT_DATABASE",
    "SYSTEM_DATABASE",
    "DatabaseStatus",
    "Fingerprints",
    "Follower",
    "ListedDatabase",
    "NodeStatus",
]

#: The database of clients that name none. It may be stopped or dropped like any other.
DEFAULT_DATABASE = "neo4j"
#: The database with the users and the list of databases. Its members are the members of the cluster.
SYSTEM_DATABASE = "system"


class Follower(msgspec.Struct, frozen=True, kw_only=True):
    """A member as the answering node sees it. Only the leader knows how far members lag behind."""

    id: int
    bolt: str = ""
    peer: str = ""
    http: str = ""
    voter: bool = True
    #: The last log index that the member is known to have.
    matched: int | None = None
    lag_entries: int | None = None
    lag_ms: int | None = None
    answered_ms_ago: int | None = None
    #: While the member receives a snapshot: the bytes received, and the total.
    snapshot_bytes: tuple[int, int] | None = None


class _ReplicaStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one replica. Indexes are log indexes, and ``applied <= committed <= last_log``."""

    role: str
    term: int = 0
    leader: int | None = None
    last_log_index: int = 0
    committed_index: int = 0
    applied_index: int = 0
    snapshot_index: int = 0
    #: Entries up to this index are no longer in the log, because a snapshot holds their effects.
    purged_index: int = 0
    #: These four describe the graph at ``applied_index``.
    transaction_number: int = 0
    nodes: int = 0
    relationships: int = 0
    fingerprint: str = ""
    #: Milliseconds since a majority last acknowledged the leader; None if the node does not lead.
    quorum_acked_ms_ago: int | None = None
    members: list[Follower] = []
    #: The change of members that is going on, if any.
    change: str | None = None


def _replica_fields(status: _ReplicaStatus) -> dict[str, Any]:
    return {key: getattr(status, key) for key in _ReplicaStatus.__struct_fields__}


class DatabaseStatus(_ReplicaStatus, frozen=True, kw_only=True):
    """One database on one node."""

    name: str
    #: The Raft group that keeps the database.
    group: int


class ListedDatabase(msgspec.Struct, frozen=True, kw_only=True):
    """A database of the cluster as one node knows it: where it should be, and what that node has of it."""

    name: str
    group: int
    is_stopped: bool
    #: The nodes that should vote, and those that should have a copy without a vote.
    primaries: list[int]
    secondaries: list[int]
    #: The node to which leadership returns by itself, if there is one.
    preferred_leader: int | None = None
    #: ``starting``, ``online``, ``stopped`` or ``quarantined``; None if the node has no copy.
    state: str | None
    #: Why the copy is quarantined.
    quarantined: str | None = None
    #: Whether the copy is open and has not received anything yet.
    is_empty: bool = False


class NodeStatus(_ReplicaStatus, frozen=True, kw_only=True):
    """The answer of ``/status``. Role, term, members, indexes and graph are those of ``system``."""

    id: int
    cluster_id: str = ""
    #: Why the node accepts no writes at present, for example a full disk. It still serves reads.
    shortage: str | None = None
    #: Whether the node is so near its limit of memory that it refuses writes that make a graph grow.
    memory_is_full: bool = False
    #: How long the node's log has been waiting for its oldest unfinished sync, in milliseconds; 0 if there is none.
    sync_pending_ms: int = 0
    #: Why the node has failed and must be stopped.
    fatal: str | None = None
    #: Why the node's copy of ``system`` is quarantined.
    quarantined: str | None = None
    draining: bool = False
    #: The databases besides ``system`` that the node serves.
    databases: list[DatabaseStatus] = []
    #: All databases of the cluster besides ``system`` and composite ones, also those that the node does not have.
    listed: list[ListedDatabase] = []
    #: True until ``listed`` has been computed for the present members.
    is_placement_pending: bool = False
    #: ``member``, ``waiting`` (to be added) or ``removed``.
    membership_state: str = "member"
    #: The addresses at which the node is reached as a member.
    bolt: str = ""
    peer: str = ""
    http: str = ""
    #: The lowest id that a new node may have.
    next_id: int = 1
    version: str = ""
    #: The hash of ``procedures.file`` and ``procedures.modules``. Empty if the node has neither.
    procedures_hash: str = ""

    @property
    def system(self) -> DatabaseStatus:
        """The node's copy of ``system``, in the form that the other databases have."""
        return DatabaseStatus(name=SYSTEM_DATABASE, group=0, **_replica_fields(self))

    def about(self, database: str) -> NodeStatus:
        """Return this status with the fields that describe ``system`` replaced by those of a database.

        If the node does not serve that database, the role is ``none`` and the numbers are 0.
        """
        if database == SYSTEM_DATABASE:
            return self
        served = (one for one in self.databases if one.name == database)
        fields = _replica_fields(next(served, _ReplicaStatus(role="none")))
        why = next((one.quarantined for one in self.listed if one.name == database), None)
        return msgspec.structs.replace(self, quarantined=why, **fields)

    @property
    def own_member(self) -> Follower | None:
        """This node's entry among the members, or None if it has been removed."""
        return next((member for member in self.members if member.id == self.id), None)


class Fingerprints(msgspec.Struct, frozen=True, kw_only=True):
    """The answer of ``/fingerprints``: log indexes with the graph's fingerprint after each, for the newest entries."""

    id: int
    entries: list[tuple[int, str]]
