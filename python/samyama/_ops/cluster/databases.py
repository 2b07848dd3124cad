"""Groups the cluster state by database, and decides whether a node can be stopped safely."""

from collections.abc import Collection

import msgspec

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.quorum import is_quorum
from samyama._client.status import DatabasePlacement, DatabaseStatus, MemberStatus
from samyama._ops.cluster.state import ClusterState

__all__ = [
    "DatabaseState",
    "Blocker",
    "by_database",
    "is_lagging",
    "is_unresponsive",
    "stop_blockers",
]

#: A follower that lags more than this is reported.
LAG_ENTRIES_MAX = 1_000
LAG_MS_MAX = 5_000
#: A leader has lost contact with a follower, or with a majority, after this long.
SILENCE_MS_MAX = 1_000


class DatabaseState(msgspec.Struct, frozen=True, kw_only=True):
    """One database, as reported by the responding nodes. The dictionaries are keyed by node id."""

    name: str
    is_stopped: bool
    #: The intended voters and read replicas.
    primaries: list[int]
    secondaries: list[int]
    #: The node to which leadership returns automatically.
    preferred_leader: int | None = None
    #: The replicas that are serving.
    replicas: dict[int, DatabaseStatus]
    #: Why replicas are quarantined.
    quarantined: dict[int, str]
    #: Whether its seed has yet to reach a quorum of the primaries.
    is_unreplicated: bool = False
    is_seeding: bool = False
    lost_seed: str | None = None

    @property
    def seeding_advice(self) -> str:
        return (
            f"unless that command is still running, run ALTER DATABASE `{self.name}` SET ACCESS READ WRITE"
            " once it is online. Resume the restore of a whole cluster by running it again"
        )

    @property
    def leader(self) -> int | None:
        """The leader with the highest term."""
        leading = [
            (replica.term, id) for id, replica in self.replicas.items() if replica.role == "leader"
        ]
        return max(leading)[1] if leading else None

    @property
    def newest(self) -> DatabaseStatus | None:
        """The most up-to-date replica."""
        if self.leader is not None:
            return self.replicas[self.leader]
        return max(self.replicas.values(), key=lambda c: (c.term, c.last_log_index), default=None)

    @property
    def members(self) -> list[MemberStatus]:
        """The members according to :attr:`newest`, or the intended ones if no replica is serving."""
        newest = self.newest
        assigned = [*self.primaries, *self.secondaries]
        assumed = [MemberStatus(id=id, voter=id in self.primaries) for id in assigned]
        return newest.members if newest is not None and newest.members else assumed

    @property
    def voters(self) -> list[int]:
        """The ids of the members that vote."""
        return [member.id for member in self.members if member.voter]

    @property
    def has_quorum(self) -> bool:
        """Whether a majority of the voters serves the database."""
        return is_quorum(self.replicas, self.voters)

    @property
    def is_moving(self) -> bool:
        """True while the voters differ from the intended primaries, or a membership change is in progress."""
        is_changing = self.leader is not None and self.replicas[self.leader].change is not None
        return is_changing or set(self.voters) != set(self.primaries)

    def awaits_only_absent(self, present: Collection[int]) -> bool:
        """Return whether it only lacks primaries that are down, as after a restore without them."""
        voters, primaries = set(self.voters), set(self.primaries)
        return voters < primaries and (primaries - voters).isdisjoint(present)


def by_database(state: ClusterState) -> list[DatabaseState]:
    """Return every database that has a log, including stopped ones, with ``system`` last."""
    newest = state.newest
    if newest is None:
        return []
    members = [status for status in state.statuses if status.membership_state != "removed"]
    system = DatabaseState(
        name=SYSTEM_DATABASE,
        is_stopped=False,
        primaries=[member.id for member in newest.members if member.voter],
        secondaries=[member.id for member in newest.members if not member.voter],
        replicas={status.id: status.system for status in members},
        quarantined={s.id: s.quarantined for s in members if s.quarantined is not None},
    )

    def database_state(placement: DatabasePlacement) -> DatabaseState:
        # A node that is behind may still have an earlier database of this name, in another group.
        return DatabaseState(
            name=placement.name,
            is_stopped=placement.is_stopped,
            primaries=placement.primaries,
            secondaries=placement.secondaries,
            preferred_leader=placement.preferred_leader,
            is_unreplicated=placement.name in newest.unreplicated,
            is_seeding=placement.is_seeding,
            lost_seed=placement.lost_seed,
            replicas={
                s.id: entry
                for s in members
                for entry in s.databases
                if entry.group == placement.group
            },
            quarantined={
                s.id: entry.quarantined
                for s in members
                for entry in s.placements
                if entry.group == placement.group and entry.quarantined is not None
            },
        )

    return [*map(database_state, newest.placements), system]


def is_lagging(member: MemberStatus) -> bool:
    """Return whether a leader sees this member far behind."""
    is_far = (member.lag_entries or 0) > LAG_ENTRIES_MAX or (member.lag_ms or 0) > LAG_MS_MAX
    return is_far or member.snapshot_bytes is not None


def is_unresponsive(member: MemberStatus) -> bool:
    """Return whether a follower has stopped responding to its leader. An idle database would show no lag."""
    return member.lag_entries is not None and (member.last_contact_ms or 0) > LAG_MS_MAX


class Blocker(msgspec.Struct, frozen=True, kw_only=True):
    """A database that would lose quorum without a node."""

    database: str
    text: str
    #: True if waiting does not help, because the database has fewer than three primaries.
    is_permanent: bool = False


def stop_blockers(state: ClusterState, node: int) -> list[Blocker]:
    """Return the running databases that would lose quorum if a node stopped now."""
    unhealthy = {status.id for status in state.statuses if status.impairment}
    found = []
    for database in by_database(state):
        voters = database.voters
        if database.is_stopped or node not in [*voters, *database.primaries]:
            continue
        needed = len(voters) // 2 + 1
        remaining = [id for id in _healthy_voters(database) if id != node and id not in unhealthy]
        if database.leader is None:
            found.append(Blocker(database=database.name, text="it has no leader"))
        elif database.is_moving:
            found.append(Blocker(database=database.name, text="its primaries are being changed"))
        elif len(voters) < 3:
            text = f"it has only {len(voters)} {'primary' if len(voters) == 1 else 'primaries'}"
            found.append(Blocker(database=database.name, text=text, is_permanent=True))
        elif len(remaining) < needed:
            others = " and ".join(str(id) for id in voters if id != node and id not in remaining)
            text = f"it needs {needed} of its {len(voters)} primaries, and node {others} is down or behind"
            found.append(Blocker(database=database.name, text=text))
        elif not _has_connected_quorum(state, remaining, needed):
            text = f"nodes {' and '.join(map(str, remaining))} cannot reach each other"
            found.append(Blocker(database=database.name, text=text))
    if any(status.id == node and status.log_corruption for status in state.statuses):
        text = f"a file of node {node} is corrupt, so it could not restart: replace it instead"
        found.append(Blocker(database=SYSTEM_DATABASE, text=text))
    return found


def _has_connected_quorum(state: ClusterState, voters: list[int], needed: int) -> bool:
    """Return whether one of the voters reaches enough of them to be elected."""
    candidates = (status for status in state.statuses if status.id in voters)
    return any(len({*voters} - {*node.unreachable_members}) >= needed for node in candidates)


def _healthy_voters(database: DatabaseState) -> list[int]:
    """Return the voters that serve the database, follow its leader, and have caught up."""
    leader = database.leader

    def is_healthy(member: MemberStatus) -> bool:
        replica = database.replicas.get(member.id)
        if replica is None or replica.leader != leader or member.id in database.quarantined:
            return False
        silence_ms = replica.quorum_acked_ms_ago if member.id == leader else member.last_contact_ms
        return silence_ms is not None and silence_ms <= SILENCE_MS_MAX and not is_lagging(member)

    return [member.id for member in database.members if member.voter and is_healthy(member)]
