"""The objects of an archive and their names (``docs/format/archive.md``)."""

import math
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import reduce
from typing import NamedTuple
from uuid import uuid4

import msgspec

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._core import HistoryLog
from samyama._transfer.archive.store import MARKER, Store
from samyama._transfer.backup.cluster.directory import dump_checked, load_checked
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected

__all__ = [
    "FUTURE_US_MAX",
    "STATUS",
    "SYSTEM",
    "ClockCorrection",
    "ClockRecord",
    "ClockStep",
    "Status",
    "Database",
    "ForeignArchive",
    "Progress",
    "LogFile",
    "SnapshotFile",
    "Timeline",
    "read_marker",
    "short_fingerprint",
    "claim",
    "write_marker",
    "list_timelines",
    "read_status",
    "time_of",
    "format_time",
    "write_status",
]

STATUS = "STATUS"
FORMAT, STATUS_FORMAT = ("samyama-archive", 5), ("samyama-archive-status", 2)
#: A time this far ahead of the local clock is unreliable.
FUTURE_US_MAX = 60_000_000
#: The error of a commit time that only its neighbors bound.
UNBOUNDED_US = 2**64 - 1
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

_NAME = re.compile(
    r"([a-z][a-z0-9.-]*)_(\d+)/(\d{1,20}(?:-\d{1,20})+)\.(graph|stopped|run|first\.run)", re.ASCII
)


def short_fingerprint(fingerprint: int) -> int:
    """Return the part of a fingerprint that the archiver uses to detect a rolled-back cluster."""
    return fingerprint & 0xFFFF_FFFF


def time_of(time_us: int) -> datetime:
    return EPOCH + timedelta(microseconds=min(time_us, 10**17))


def format_time(time_us: int) -> str:
    """Format microseconds since 1970 for ``--until``.

    >>> format_time(1_798_552_920_000_001)
    '2026-12-29T14:02:00.000001Z'
    """
    return f"{time_of(time_us):%Y-%m-%dT%H:%M:%S.%f}Z"


class Database(NamedTuple):
    """One database. A later one with its name has a higher Raft group."""

    name: str
    group: int

    def __str__(self) -> str:
        return f"{self.name}/{self.group}"

    @classmethod
    def parse(cls, text: str) -> Database:
        name, _, group = text.rpartition("/")
        return cls(name, int(group))

    @property
    def folder(self) -> str:
        return f"{self.name}_{self.group}"


SYSTEM = Database(SYSTEM_DATABASE, 0)


class SnapshotFile(NamedTuple):
    """The graph after transaction ``number``, which is the state from ``time_us`` on."""

    number: int
    time_us: int
    #: See :func:`short_fingerprint`.
    checksum: int
    #: The snapshot of a stopped database may end with entries that are never committed, so the log may not match it.
    is_stopped: bool
    size_bytes: int
    #: Its age counts from here, because a commit time can be wrong in either direction.
    taken_us: int = 0

    def name(self, database: Database) -> str:
        kind = "stopped" if self.is_stopped else "graph"
        return f"{database.folder}/{self.number:020}-{self.time_us}-{self.checksum}-{self.taken_us}.{kind}"


class ClockStep(NamedTuple):
    """The commit times after ``low_us``, up to ``high_us``, may be off by ``error_us``."""

    low_us: int
    high_us: int
    error_us: int = UNBOUNDED_US

    def merge(self, other: ClockStep) -> ClockStep:
        return ClockStep(
            min(self.low_us, other.low_us),
            max(self.high_us, other.high_us),
            max(self.error_us, other.error_us),
        )


class LogFile(NamedTuple):
    """The transactions from ``first`` to ``last``, which was committed at ``time_us``."""

    first: int
    last: int
    time_us: int
    size_bytes: int
    clock_step: ClockStep | None = None
    #: Whether it begins with the first transaction of its database. A copy continues the numbers of its source.
    is_first: bool = False

    @classmethod
    def of(cls, wal: HistoryLog, size_bytes: int) -> LogFile:
        (base, base_us, _), (last, last_us, _), step_us = wal.base, wal.last, wal.clock_step_us
        return cls(
            base + 1, last, last_us, size_bytes, step_us and ClockStep(*step_us), base_us == 0
        )

    def with_clock_steps(self, *steps: ClockStep | None) -> LogFile:
        found = [step for step in (self.clock_step, *steps) if step]
        return self._replace(clock_step=reduce(ClockStep.merge, found)) if found else self

    def name(self, database: Database) -> str:
        times = "-".join(map(str, (self.time_us, *(self.clock_step or ()))))
        return f"{database.folder}/{self.first:020}-{self.last:020}-{times}{'.first' * self.is_first}.run"


@dataclass
class Timeline:
    """The objects of one database, each list in ascending order. Log files may overlap."""

    database: Database
    snapshots: list[SnapshotFile] = field(default_factory=list)
    logs: list[LogFile] = field(default_factory=list)

    def oldest_base(self) -> SnapshotFile | None:
        return next((snapshot for snapshot in self.snapshots if not snapshot.is_stopped), None)

    def newest_base(self) -> SnapshotFile | None:
        return next(
            (snapshot for snapshot in reversed(self.snapshots) if not snapshot.is_stopped), None
        )

    def restorable(self) -> int | None:
        """Return the last transaction reachable from the newest snapshot, or None if there is none."""
        if (base := self.newest_base()) is None:
            return None
        return self.reachable_from(base.number)

    def reachable_from(self, number: int) -> int:
        """Return the last transaction that the log files reach from this one without a gap."""
        for wal in self.logs:
            if wal.first <= number + 1 <= wal.last:
                number = wal.last
        return number

    def gaps(self, last: int, *, from_beginning: bool = False) -> Iterator[tuple[int, int]]:
        """Yield the first and last transaction of each range that is missing before a log file, or up to ``last``.

        They begin at the oldest snapshot, or with ``from_beginning`` at the creation of the database.
        """
        if (base := self.oldest_base()) is None:
            return
        reached = base.number
        # Only the initial graph has no commit time.
        if from_beginning and base.time_us:
            reached = next((wal.first - 1 for wal in self.logs if wal.is_first), 0)
        for wal in self.logs:
            if wal.first > reached + 1:
                yield reached + 1, wal.first - 1
            reached = max(reached, wal.last)
        if reached < last:
            yield reached + 1, last

    def describe_gap_before_stop(self, *, from_beginning: bool) -> str | None:
        """Describe the transactions that only the closed replicas of a stopped database have."""
        if not self.snapshots or not (last := self.snapshots[-1]).is_stopped:
            return None
        if (reached := self.restorable()) is None:
            first = next((wal.first - 1 for wal in self.logs if wal.is_first), 0)
            reached = self.reachable_from(first) if from_beginning else last.number
        if last.number <= reached + 1:
            return None
        return (
            f"{self.database.name} was stopped before transactions {reached + 1} to {last.number} were archived."
            " Unless it is dropped, START DATABASE lets the archiver fetch them"
        )

    def describe_lost_start(self, first: int | None, expired_us: int) -> str | None:
        """Describe the oldest snapshot, of transaction ``first``, if it is gone although it has not expired."""
        base = self.oldest_base()
        if first is None or (base and (base.number <= first or base.taken_us <= expired_us)):
            return None
        return f"the snapshot of transaction {first} is missing from {self.database.folder}"

    def base_at(self, time_us: int, commit_us_max: float = math.inf) -> SnapshotFile | None:
        """Return the newest snapshot of a state that was reached by this time."""
        bases = (
            snapshot
            for snapshot in self.snapshots
            if not snapshot.is_stopped
            and snapshot.taken_us <= time_us
            and snapshot.time_us <= commit_us_max
        )
        return max(bases, default=None)

    def superseded_by(self, base: SnapshotFile) -> list[SnapshotFile | LogFile]:
        """Return the objects before a snapshot. Snapshots come first, so that deleting them in order leaves no gap."""
        snapshots = [snapshot for snapshot in self.snapshots if snapshot.number < base.number]
        logs = [wal for wal in self.logs if wal.last <= base.number]
        # Only the log file shows that the time of the snapshot is unreliable.
        return [*snapshots, *(wal for wal in logs if wal.last < base.number or not wal.clock_step)]


def list_timelines(store: Store) -> dict[Database, Timeline]:
    """List the objects. Those with other names are ignored."""
    timelines: dict[Database, Timeline] = {}
    for name, size in sorted(store.sizes().items()):
        if match := _NAME.fullmatch(name):
            database = Database(match[1], int(match[2]))
            timeline = timelines.setdefault(database, Timeline(database))
            match [int(number) for number in match[3].split("-")], match[4]:
                case [first, last, time_us, *step_us], ("run" | "first.run") as kind if len(
                    step_us
                ) in (0, 3):
                    step = ClockStep(*step_us) if step_us else None
                    timeline.logs.append(LogFile(first, last, time_us, size, step, kind != "run"))
                case [number, time_us, checksum, taken_us], ("graph" | "stopped") as kind:
                    timeline.snapshots.append(
                        SnapshotFile(number, time_us, checksum, kind == "stopped", size, taken_us)
                    )
    return timelines


class Marker(msgspec.Struct, forbid_unknown_fields=True):
    format: str
    version: int
    cluster: str
    id: str
    #: The highest Raft group when the archive began. The members retain the whole history of later databases.
    last_group: int
    #: The highest version that the cluster has had while it was archived.
    cluster_version: int = 1


class ForeignArchive(Rejected):
    def __init__(self, store: Store, reason: str) -> None:
        super().__init__(
            f"{store} is not the archive of this cluster: {reason}. Check the location, and that it is mounted."
            " A restored cluster repeats transaction numbers, so it needs a new archive. To switch to an empty"
            " location, pass --once --replace-archive: the members then stop retaining what the previous archive lacks"
        )


def read_marker(store: Store) -> Marker:
    """Raises: CorruptBackup, OSError. Rejected: the archive needs a newer release."""
    try:
        return load_checked(store.read(MARKER), Marker, FORMAT, f"{store}/{MARKER}")
    except FileNotFoundError:
        raise CorruptBackup(f"{store}/{MARKER} is missing, so this is not an archive") from None


def write_marker(store: Store, marker: Marker) -> None:
    store.write(MARKER, dump_checked(marker))


def claim(
    store: Store,
    cluster: str,
    cluster_version: int,
    last_group: Callable[[], int],
    required_id: str | None,
) -> Marker:
    """Make a store the archive of a cluster, if it is empty and no existing archive is required.

    Raises: Rejected, CorruptBackup, OSError.
    """
    another = "the cluster already has another archive"
    if MARKER not in (names := store.sizes()):
        if other := [name for name in names if not name.endswith(".part")]:
            raise Rejected(
                f"{store} is not an archive, and contains {other[0]}: use an empty location"
            )
        if required_id:
            raise ForeignArchive(store, another)
        store.write_if_absent(
            MARKER,
            dump_checked(Marker(*FORMAT, cluster, str(uuid4()), last_group(), cluster_version)),
        )
    if (marker := read_marker(store)).cluster != cluster:
        raise ForeignArchive(store, "it is the archive of another cluster")
    if required_id not in (None, marker.id):
        raise ForeignArchive(store, another)
    return marker


class Progress(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A database can be restored up to transaction ``last``. It had acknowledged no other by ``complete_us``."""

    last: int
    complete_us: int
    #: The time of the last restore point that was read back and verified.
    verified_us: int = 0
    #: The transaction of the oldest snapshot.
    first: int | None = None
    #: The last transaction of a dropped database, if it could not be fetched.
    lost: int = 0
    #: When an archiver first saw that the database was dropped. Its retention period begins then.
    dropped_us: int = 0
    #: Whether the database is newer than the archive, and none of its restore points has expired.
    from_beginning: bool = False
    #: Whether its leader closed it at ``complete_us``, so that it cannot change until it is started again.
    is_closed: bool = False


class ClockCorrection(NamedTuple):
    """By a later clock, the times from ``from_us`` to ``until_us`` were really ``offset_us`` later."""

    from_us: int
    until_us: int
    offset_us: int


class ClockRecord(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What archivers have seen of the cluster's time."""

    observed_us: int = 0
    #: The longest recent period that nobody observed: downtime, or a step forward.
    gap_us: tuple[int, int] = (0, 0)
    #: After a step back, new commit times are unreliable until then.
    doubted_until_us: int = 0
    #: The steps that members have reported.
    corrections: tuple[ClockCorrection, ...] = ()


class Status(NamedTuple):
    databases: dict[Database, Progress]
    clock: ClockRecord = ClockRecord()


class _Status(msgspec.Struct, forbid_unknown_fields=True):
    format: str
    version: int
    databases: dict[str, Progress]
    clock: ClockRecord


def read_status(store: Store) -> Status:
    """Raises: CorruptBackup, FileNotFoundError, OSError."""
    stored = load_checked(store.read(STATUS), _Status, STATUS_FORMAT, f"{store}/{STATUS}")
    databases = {Database.parse(name): progress for name, progress in stored.databases.items()}
    return Status(databases, stored.clock)


def write_status(store: Store, status: dict[Database, Progress], clock: ClockRecord) -> None:
    databases = {str(database): status[database] for database in sorted(status)}
    store.write(STATUS, dump_checked(_Status(*STATUS_FORMAT, databases, clock)))
