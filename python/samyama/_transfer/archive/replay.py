"""Builds a database's graph at a point in time, from a snapshot and the later log files."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from samyama._base.directory import scratch_directory
from samyama._core import HistoryLog, LoadedGraph, now_us
from samyama._transfer.archive.layout import (
    EPOCH,
    FUTURE_US_MAX,
    SYSTEM,
    LogFile,
    Progress,
    SnapshotFile,
    Timeline,
    format_time,
    list_timelines,
)
from samyama._transfer.archive.store import Store, is_unreadable
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected

__all__ = ["Replay", "State", "Target"]


@dataclass(frozen=True)
class Target:
    """A recovery target: just before a transaction or a time (microseconds since 1970). The default is the latest."""

    number: int | None = None
    time_us: int | None = None
    #: Whether to use the recorded commit times even if a clock has jumped.
    trusts_commit_times: bool = field(default=False, repr=False)

    @classmethod
    def parse(cls, text: str) -> Target:
        """Raises: ValueError.

        >>> Target.parse("17"), Target.parse("1970-01-01T01:00:01+01:00")
        (Target(number=17, time_us=None), Target(number=None, time_us=1000000))
        """
        if text.isascii() and text.isdigit() and 0 < int(text) < 1 << 63:
            return cls(number=int(text))
        try:
            return cls(time_us=(datetime.fromisoformat(text) - EPOCH) // timedelta(microseconds=1))
        except ValueError, TypeError:
            raise ValueError(
                f"invalid target `{text}`: expected a transaction number, or a time with an offset,"
                " such as 2026-12-29T14:02:00Z"
            ) from None

    def includes(self, number: int, time_us: int) -> bool:
        """Return whether a transaction is before this target."""
        return (self.number is None or number < self.number) and (
            self.time_us is None or time_us < self.time_us
        )

    def __str__(self) -> str:
        if self.number is not None:
            return f"the point before transaction {self.number}"
        return "its latest state" if self.time_us is None else format_time(self.time_us)


@dataclass
class State:
    """A graph, and its commit time, which is 0 for the initial graph."""

    graph: LoadedGraph
    time_us: int

    @property
    def number(self) -> int:
        return self.graph.transaction_number

    def __str__(self) -> str:
        since = f" of {format_time(self.time_us)}" if self.time_us else ""
        return f"transaction {self.number}{since} (--until {self.number + 1})"


class Replay:
    """Checks the fingerprint of every snapshot and transaction. Methods raise OSError if the store fails."""

    def __init__(
        self,
        store: Store,
        timeline: Timeline,
        progress: Progress | None,
        report: Callable[[str], None],
        *,
        is_replaced: bool = False,
    ) -> None:
        self._is_replaced = is_replaced
        self._store, self.timeline, self._progress, self._report = store, timeline, progress, report
        self._database = timeline.database
        #: The error for each unusable object, by name.
        self.corrupt: dict[str, str] = {}
        #: The names of the log files that were read.
        self.was_read: set[str] = set()

    def state_at(self, until: Target) -> State:
        """Raises: CorruptBackup: an object is missing or corrupt. Rejected: the archive does not cover the target."""
        snapshots = [
            snapshot
            for snapshot in reversed(self.timeline.snapshots)
            if until.includes(snapshot.number, snapshot.time_us)
        ]
        state = next(
            filter(
                None, (self.load(snapshot) for snapshot in snapshots if not snapshot.is_stopped)
            ),
            None,
        )
        if state is not None and self.advance(state, until):
            return state
        stopped = [
            snapshot
            for snapshot in snapshots
            if snapshot.is_stopped and (state is None or snapshot.number > state.number)
        ]
        if (loaded := next(filter(None, map(self.load, stopped)), None)) is not None:
            state = loaded
            if self.is_continued(state) and self.advance(state, until):
                return state
        reason = state and self._unreachable_reason(state, until)
        rewound = self._from_later_snapshot(until) if state is None or reason else None
        if rewound and until.includes(rewound.number, rewound.time_us):
            return rewound
        if state is None:
            raise self._before_start_error(until, rewound)
        if reason:
            kind = CorruptBackup if self.corrupt or state.number < self.last() else Rejected
            lines = [
                f"`{self._database.name}` cannot be restored to {until}: {reason}.",
                *self.corrupt.values(),
            ]
            raise kind("\n".join([*lines, f"The last recoverable point is {self.point(state)}."]))
        return state

    def stopped_state(self, stopped_us: int, until: Target) -> State | None:
        """Return the state at a target at which the database had been stopped since ``stopped_us``, if it is known."""
        snapshots = [
            snapshot
            for snapshot in self.timeline.snapshots
            if snapshot.is_stopped and snapshot.time_us == stopped_us
        ]
        if (loaded := next(filter(None, map(self.load, snapshots)), None)) is not None:
            return loaded
        # It was dropped before that snapshot was taken, but its leader has reported where the log ends.
        progress = self._progress
        if progress and progress.is_closed and progress.complete_us >= stopped_us:
            with suppress(Rejected, CorruptBackup):
                state = self.state_at(Target())
                return state if until.includes(state.number, state.time_us) else None
        return None

    def _from_later_snapshot(self, until: Target) -> State | None:
        """Return the state that is closest to a target which follows a gap, or precedes the first snapshot."""
        later = (
            self.load(snapshot)
            for snapshot in self.timeline.snapshots
            if not snapshot.is_stopped
            and not until.includes(snapshot.number, snapshot.time_us)
            and self._logs_with(snapshot.number)
        )
        state = next(filter(None, later), None)
        return state and self.rewound(state, until)

    def is_continued(self, state: State) -> bool:
        """Return whether the log files continue a stopped database's snapshot, which may have uncommitted entries."""
        if (found := self.log_with(state.number + 1)) is None:
            return False
        known = (
            (number, fingerprint)
            for number, _, fingerprint in (found[1].base, *found[1].positions())
        )
        return (state.number, state.graph.fingerprint) in known

    def point(self, state: State) -> str:
        """A number in ``--until`` never selects ``system``, or a database whose name was reused."""
        if self._database != SYSTEM and not self._is_replaced:
            return str(state)
        until = f"--until {format_time(max(state.time_us + 1, self.known_until_us(state)))}"
        return f"transaction {state.number} ({until})"

    def known_until_us(self, state: State) -> int:
        """Return the time up to which the database is known to have had this state."""
        if self._progress is None or state.number < self._progress.last:
            return state.time_us
        if self._progress.complete_us > now_us() + FUTURE_US_MAX:
            return state.time_us
        return max(state.time_us, self._progress.complete_us)

    def last(self) -> int:
        """Return the last transaction that the archive should have."""
        if self._progress is not None:
            return max(self._progress.last, self._progress.lost)
        return max(
            [wal.last for wal in self.timeline.logs]
            + [snapshot.number for snapshot in self.timeline.snapshots],
            default=0,
        )

    def _unreachable_reason(self, state: State, until: Target) -> str | None:
        if until.number == state.number + 1:
            return None
        if until.time_us is not None and self._is_unchanged_until(state, until.time_us):
            return None
        if state.number < self.last():
            return self.describe_gap(state.number)
        if until.number is not None:
            return f"the archive ends with transaction {state.number}"
        if until.time_us is not None:
            complete = format_time(self.known_until_us(state))
            return f"the archive is only known to be complete until {complete}"
        return None

    def _is_unchanged_until(self, state: State, time_us: int) -> bool:
        """Return whether ``STATUS`` or a snapshot shows that the transaction after ``state`` is not before a time."""
        later = [
            snapshot
            for snapshot in self.timeline.snapshots
            if not snapshot.is_stopped and snapshot.number == state.number + 1
        ]
        return time_us <= self.known_until_us(state) + 1 or any(
            snapshot.time_us >= time_us for snapshot in later
        )

    def _logs_with(self, number: int) -> list[LogFile]:
        return [wal for wal in self.timeline.logs if wal.first <= number <= wal.last]

    def _intact_logs_with(self, number: int) -> list[LogFile]:
        return [
            wal for wal in self._logs_with(number) if wal.name(self._database) not in self.corrupt
        ]

    def describe_gap(self, number: int) -> str:
        """Explain why :meth:`advance` has stopped at ``number``."""
        if self._logs_with(number + 1):
            return f"the log file with transaction {number + 1} cannot be used"
        last = min(
            (wal.first - 1 for wal in self.timeline.logs if wal.first > number),
            default=self.last(),
        )
        return (
            f"{self._store}/{self._database.folder} has no log file with the transactions {number + 1} to {last}"
            + self._describe_stop()
        )

    def _before_start_error(self, until: Target, earliest: State | None) -> Exception:
        name, first = self._database.name, next(iter(self.timeline.snapshots), None)
        if first is None and not self.timeline.logs and not self.last():
            return Rejected(
                f"`{name}` cannot be restored to {until}: the archive has no snapshot of it"
            )
        if self.corrupt or first is None:
            lines = [
                f"{self._store}/{self._database.folder} has no usable snapshot.",
                *self.corrupt.values(),
            ]
            return CorruptBackup("\n".join(lines))
        start = earliest or first
        since = f" of {format_time(start.time_us)}" if start.time_us else ""
        return Rejected(
            f"`{name}` cannot be restored to {until}: its archive begins after transaction {start.number}{since}"
            + self._describe_stop()
        )

    def _describe_stop(self) -> str:
        is_stopped = any(snapshot.is_stopped for snapshot in self.timeline.snapshots[-1:])
        return " (the archiver can fetch more transactions after START DATABASE)" * is_stopped

    def load(self, snapshot: SnapshotFile) -> State | None:
        """Return None if the snapshot is corrupt."""
        name = snapshot.name(self._database)
        self._report(
            f"{self._database.name}: loading the snapshot of transaction {snapshot.number}"
        )
        with scratch_directory() as directory:
            try:
                self._store.download(name, directory / "graph")
            except FileNotFoundError:
                self._record_corruption(name, "it is missing")
                return None
            except OSError as error:
                self._record_read_error(name, error)
                return None
            try:
                graph = LoadedGraph.read(directory / "graph")
            except OSError as error:
                self._record_corruption(name, str(error))
                return None
        if graph.transaction_number != snapshot.number:
            self._record_corruption(
                name, f"it is the graph of transaction {graph.transaction_number}"
            )
            return None
        return State(graph, snapshot.time_us)

    def advance(self, state: State, until: Target) -> bool:
        """Replay as far as possible. Returns whether the next transaction is known not to be before the target."""
        while until.number != state.number + 1:
            if (found := self.log_with(state.number + 1)) is None:
                return False
            file, wal = found
            later = [position for position in wal.positions() if position[0] > state.number]
            included = [
                (number, time_us) for number, time_us, _ in later if until.includes(number, time_us)
            ]
            if included:
                last, time_us = included[-1]
                self._report(f"{self._database.name}: transaction {last:,} of {self.last():,}")
                try:
                    state.graph, state.time_us = state.graph.after(wal, last), time_us
                except OSError as error:
                    self._record_corruption(file.name(self._database), str(error))
                    _apply_intact_prefix(state, wal, included)
                    continue
            if len(included) < len(later):
                break
        return True

    def rewound(self, state: State, until: Target) -> State:
        """Undo transactions until the state is before the target, or as far as possible."""
        while not until.includes(state.number, state.time_us):
            if (found := self.log_with(state.number)) is None:
                break
            wal = found[1]
            included = [
                position
                for position in wal.positions()
                if position[0] < state.number and until.includes(*position[:2])
            ]
            number, time_us, _ = included[-1] if included else wal.base
            self._report(f"{self._database.name}: undoing the transactions after {number:,}")
            try:
                state = State(state.graph.rewound(wal, number), time_us)
            except OSError:
                # A very large transaction has no undo log.
                break
        return state

    def log_with(self, number: int) -> tuple[LogFile, HistoryLog] | None:
        """Return the log file that has a transaction and reaches furthest, or None if none can be used."""
        while usable := self._intact_logs_with(number):
            file = max(usable, key=lambda wal: wal.last)
            if (wal := self.read(file)) is not None:
                return file, wal
        return None

    def read(self, file: LogFile) -> HistoryLog | None:
        """Return None if the file is corrupt, or if an archiver has merged it into another one since the listing."""
        self.was_read.add(name := file.name(self._database))
        try:
            content = self._store.read(name)
        except FileNotFoundError:
            listed = list_timelines(self._store).get(self._database, Timeline(self._database))
            self.timeline.logs = [wal for wal in listed.logs if wal != file]
            return None
        except OSError as error:
            self._record_read_error(name, error)
            return None
        try:
            wal = HistoryLog(content)
        except OSError as error:
            self._record_corruption(name, str(error))
            return None
        if (wal.base[0] + 1, wal.last[0]) != (file.first, file.last):
            self._record_corruption(
                name, f"it has the transactions {wal.base[0] + 1} to {wal.last[0]}"
            )
            return None
        return wal

    def _record_read_error(self, name: str, error: OSError) -> None:
        if not is_unreadable(error):
            raise error
        self._record_corruption(name, str(error))

    def _record_corruption(self, name: str, reason: str) -> None:
        self.corrupt[name] = f"{self._store}/{name}: {reason}"


def _apply_intact_prefix(state: State, wal: HistoryLog, positions: list[tuple[int, int]]) -> None:
    """Bisect the transactions, of which one does not apply."""
    while positions:
        middle = len(positions) // 2
        number, time_us = positions[middle]
        try:
            state.graph, state.time_us = state.graph.after(wal, number), time_us
            positions = positions[middle + 1 :]
        except OSError:
            positions = positions[:middle]
