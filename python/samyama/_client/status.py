"""The responses of a node's ``/status`` and ``/fingerprints`` endpoints."""

from typing import Any

import msgspec

from samyama._base.database_names import SYSTEM_DATABASE

__all__ = ["DatabaseStatus", "Fingerprints", "MemberStatus", "DatabasePlacement", "NodeStatus"]


class MemberStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A member as seen by the responding node. Only the leader knows the replication lag."""

    id: int
    bolt: str = ""
    peer: str = ""
    http: str = ""
    voter: bool = True
    #: The last log index that the member is known to have.
    matched: int | None = None
    lag_entries: int | None = None
    lag_ms: int | None = None
    last_contact_ms: int | None = None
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
    #: The log is compacted up to this index.
    purged_index: int = 0
    #: These four describe the graph at ``applied_index``.
    transaction_number: int = 0
    nodes: int = 0
    relationships: int = 0
    fingerprint: str = ""
    #: Milliseconds since a majority last acknowledged the leader; None if the node does not lead.
    quorum_acked_ms_ago: int | None = None
    members: list[MemberStatus] = []
    #: The membership change in progress, if any.
    change: str | None = None


def _replica_fields(status: _ReplicaStatus) -> dict[str, Any]:
    return {key: getattr(status, key) for key in _ReplicaStatus.__struct_fields__}


class DatabaseStatus(_ReplicaStatus, frozen=True, kw_only=True):
    """One database on one node."""

    name: str
    #: The id of the database's Raft group.
    group: int


class DatabasePlacement(msgspec.Struct, frozen=True, kw_only=True):
    """A database's intended placement, and the state of its replica on the responding node."""

    name: str
    group: int
    is_stopped: bool
    #: The intended voters and read replicas.
    primaries: list[int]
    secondaries: list[int]
    #: The node to which leadership returns automatically.
    preferred_leader: int | None = None
    #: ``starting``, ``online``, ``stopped`` or ``quarantined``; None if the node has no replica.
    state: str | None
    #: Why the replica is quarantined.
    quarantined: str | None = None
    #: Whether its restore, import or promotion has yet to finish.
    is_seeding: bool = False
    #: An error message if no member has the initial data of the database.
    lost_seed: str | None = None


class NodeStatus(_ReplicaStatus, frozen=True, kw_only=True):
    """The response of ``/status``. The inherited replica fields describe ``system``."""

    id: int
    cluster_id: str = ""
    #: Why the node currently rejects writes, such as a full disk. It still serves reads.
    disk_full_reason: str | None = None
    #: Whether the node is so close to its memory limit that it rejects writes that add data.
    memory_is_full: bool = False
    #: The age of the oldest pending log sync, or 0.
    sync_pending_ms: int = 0
    #: The memory that a new database may take.
    seed_bytes_max: int = 0
    #: The databases whose seeds have not reached a quorum.
    unreplicated: list[str] = []
    #: The part of the node that makes no progress.
    stall: str | None = None
    #: Whether it has no contact with a leader of ``system``, and so serves only stale reads.
    is_cut_off: bool = False
    #: How far the system clock is ahead of the cluster's time, or 0 if they agree.
    clock_offset_ms: int = 0
    #: The members that have reported that their disks were rolled back.
    rolled_back_members: list[int] = []
    #: The members at whose addresses a node with another data directory answers.
    members_with_another_disk: list[int] = []
    #: The members that did not answer this node's last health check.
    unreachable_members: list[int] = []
    #: What the last scrub has found in the log.
    log_corruption: str | None = None
    #: The directories in ``quarantine``, which have the old files of rebuilt replicas.
    preserved_replicas: list[str] = []
    #: Why the files of a discarded replica cannot be moved to quarantine/.
    preserve_error: str | None = None
    #: Why the node has failed and must be stopped.
    fatal: str | None = None
    #: Why the node's replica of ``system`` is quarantined.
    quarantined: str | None = None
    draining: bool = False
    #: The databases besides ``system`` that the node serves.
    databases: list[DatabaseStatus] = []
    #: All databases except ``system`` and composite ones, whether or not this node hosts them.
    placements: list[DatabasePlacement] = []
    #: False until all initial members of the cluster have connected to each other.
    is_initialized: bool = True
    #: True until ``placements`` reflects the current membership.
    is_placement_pending: bool = False
    #: ``member``, ``waiting`` (to be added) or ``removed``.
    membership_state: str = "member"
    #: The node's advertised addresses.
    bolt: str = ""
    peer: str = ""
    http: str = ""
    #: The lowest id that a new node may have.
    next_id: int = 1
    version: str = ""
    #: The version of the formats that the node writes, and the newest one that its build supports.
    cluster_version: int = 1
    cluster_version_max: int = 1
    #: The hash of ``procedures.file`` and ``procedures.modules``. Empty if the node has neither.
    procedures_hash: str = ""

    @property
    def system(self) -> DatabaseStatus:
        """The node's replica of ``system``, in the form that the other databases have."""
        return DatabaseStatus(name=SYSTEM_DATABASE, group=0, **_replica_fields(self))

    def for_database(self, database: str) -> NodeStatus:
        """Return this status with the replica fields describing the given database instead of ``system``.

        If the node does not serve that database, the role is ``none`` and the numbers are 0.
        """
        if database == SYSTEM_DATABASE:
            return self
        served = (entry for entry in self.databases if entry.name == database)
        fields = _replica_fields(next(served, _ReplicaStatus(role="none")))
        reason = next(
            (entry.quarantined for entry in self.placements if entry.name == database), None
        )
        return msgspec.structs.replace(self, quarantined=reason, **fields)

    @property
    def impairment(self) -> str | None:
        """Why the node cannot be relied on to replicate, although it responds."""
        reason = self.fatal or self.disk_full_reason or self.stall
        if reason is None and self.is_cut_off:
            return "it cannot reach the leader of system"
        return reason or ("it is stopping" if self.draining else None)

    @property
    def own_member(self) -> MemberStatus | None:
        """This node's entry among the members, or None if it has been removed."""
        return next((member for member in self.members if member.id == self.id), None)


class Fingerprints(msgspec.Struct, frozen=True, kw_only=True):
    """The response of ``/fingerprints``: the graph's fingerprint after each recent log index."""

    id: int
    entries: list[tuple[int, str]]
