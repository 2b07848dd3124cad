"""Sorts the answers of a survey by database, and decides whether a node can be stopped."""

from __future__ import annotations

import msgspec

from samyama._client.status import SYSTEM_DATABASE, DatabaseStatus, Follower, ListedDatabase
from samyama._ops.cluster.survey import Survey

__all__ = [
    "DatabaseSurvey",
    "Obstacle",
    "by_database",
    "is_lagging",
    "is_silent",
    "obstacles_to_stop",
]

#: A follower that lags more than this is reported.
LAG_ENTRIES_MAX = 1_000
LAG_MS_MAX = 5_000
#: A leader has lost contact with a follower, or with a majority, after this long.
SILENCE_MS_MAX = 1_000


class DatabaseSurvey(msgspec.Struct, frozen=True, kw_only=True):
    """What the nodes that have answered say about one database. The dictionaries are keyed by node id."""

    name: str
    is_stopped: bool
    #: The nodes that should vote, and those that should have a copy without a vote.
    primaries: list[int]
    secondaries: list[int]
    #: The node to which leadership returns by itself, if there is one.
    preferred_leader: int | None = None
    #: The copies that their nodes serve.
    copies: dict[int, DatabaseStatus]
    #: Why copies are quarantined.
    quarantined: dict[int, str]

    @property
    def leader(self) -> int | None:
        """The node that leads; if several claim to, the one with the highest term."""
        leading = [(copy.term, id) for id, copy in self.copies.items() if copy.role == "leader"]
        return max(leading)[1] if leading else None

    @property
    def newest(self) -> DatabaseStatus | None:
        """The best-informed copy: that of the leader, or else the one with the newest log."""
        if self.leader is not None:
            return self.copies[self.leader]
        return max(self.copies.values(), key=lambda c: (c.term, c.last_log_index), default=None)

    @property
    def members(self) -> list[Follower]:
        """The members as the best-informed copy knows them, or the wanted ones if no copy is served."""
        newest = self.newest
        wanted = [*self.primaries, *self.secondaries]
        assumed = [Follower(id=id, voter=id in self.primaries) for id in wanted]
        return newest.members if newest is not None and newest.members else assumed

    @property
    def voters(self) -> list[int]:
        """The ids of the members that vote."""
        return [member.id for member in self.members if member.voter]

    @property
    def is_moving(self) -> bool:
        """True while the voters are not the wanted primaries, or are being changed."""
        is_changing = self.leader is not None and self.copies[self.leader].change is not None
        return is_changing or set(self.voters) != set(self.primaries)


def by_database(survey: Survey) -> list[DatabaseSurvey]:
    """Return every database that has a log, also stopped ones: by name, and ``system`` last."""
    newest = survey.newest
    if newest is None:
        return []
    members = [status for status in survey.statuses if status.membership_state != "removed"]
    system = DatabaseSurvey(
        name=SYSTEM_DATABASE,
        is_stopped=False,
        primaries=[member.id for member in newest.members if member.voter],
        secondaries=[member.id for member in newest.members if not member.voter],
        copies={status.id: status.system for status in members},
        quarantined={s.id: s.quarantined for s in members if s.quarantined is not None},
    )

    def surveyed(listed: ListedDatabase) -> DatabaseSurvey:
        # A node that is behind may still have an earlier database of this name, in another group.
        return DatabaseSurvey(
            name=listed.name,
            is_stopped=listed.is_stopped,
            primaries=listed.primaries,
            secondaries=listed.secondaries,
            preferred_leader=listed.preferred_leader,
            copies={s.id: one for s in members for one in s.databases if one.group == listed.group},
            quarantined={
                s.id: one.quarantined
                for s in members
                for one in s.listed
                if one.group == listed.group and one.quarantined is not None
            },
        )

    return [*map(surveyed, newest.listed), system]


def is_lagging(member: Follower) -> bool:
    """Return whether a leader sees this member far behind."""
    is_far = (member.lag_entries or 0) > LAG_ENTRIES_MAX or (member.lag_ms or 0) > LAG_MS_MAX
    return is_far or member.snapshot_bytes is not None


def is_silent(member: Follower) -> bool:
    """Return whether a follower has not answered its leader for long. While nothing is written, it does not lag."""
    return member.lag_entries is not None and (member.answered_ms_ago or 0) > LAG_MS_MAX


class Obstacle(msgspec.Struct, frozen=True, kw_only=True):
    """A database that would have no majority without a node."""

    database: str
    text: str
    #: True if waiting does not help, because the database has fewer than three primaries.
    is_permanent: bool = False


def obstacles_to_stop(survey: Survey, node: int) -> list[Obstacle]:
    """Return the running databases that would be left without a working majority if a node stopped now."""
    unfit = {s.id for s in survey.statuses if s.draining or s.fatal or s.shortage}
    found = []
    for database in by_database(survey):
        voters = database.voters
        if database.is_stopped or node not in [*voters, *database.primaries]:
            continue
        needed = len(voters) // 2 + 1
        able = [id for id in _working_voters(database) if id != node and id not in unfit]
        if database.leader is None:
            found.append(Obstacle(database=database.name, text="it has no leader now"))
        elif database.is_moving:
            found.append(Obstacle(database=database.name, text="its primaries are being changed"))
        elif len(voters) < 3:
            text = f"it has only {len(voters)} {'primary' if len(voters) == 1 else 'primaries'}"
            found.append(Obstacle(database=database.name, text=text, is_permanent=True))
        elif len(able) < needed:
            others = " and ".join(str(id) for id in voters if id != node and id not in able)
            text = f"it needs {needed} of its {len(voters)} primaries, and node {others} is down or behind"
            found.append(Obstacle(database=database.name, text=text))
    return found


def _working_voters(database: DatabaseSurvey) -> list[int]:
    """Return the voters that serve the database, follow its leader, and have caught up."""
    leader = database.leader

    def works(member: Follower) -> bool:
        copy = database.copies.get(member.id)
        if copy is None or copy.leader != leader or member.id in database.quarantined:
            return False
        silence_ms = copy.quorum_acked_ms_ago if member.id == leader else member.answered_ms_ago
        return silence_ms is not None and silence_ms <= SILENCE_MS_MAX and not is_lagging(member)

    return [member.id for member in database.members if member.voter and works(member)]
