"""Reads the archive back while it is written, so that nobody relies on a restore that would fail."""

import logging
import math
import time
import zlib
from collections.abc import Callable
from concurrent.futures import Future
from copy import deepcopy
from functools import partial
from typing import NamedTuple

from samyama._base.directory import scratch_directory
from samyama._core import LoadedGraph
from samyama._transfer.archive.background import in_background
from samyama._transfer.archive.follower import Follower
from samyama._transfer.archive.layout import Database, LogFile, Progress, SnapshotFile, Timeline
from samyama._transfer.archive.replay import Replay, Target
from samyama._transfer.archive.store import Store, is_unreadable
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected

__all__ = ["Verifier", "check_stored"]

#: The pause after the store has failed.
RETRY_AFTER_S = 60
#: It takes this many intervals to read all older objects.
ROTATION = 24

log = logging.getLogger("samyama.archive")


def check_stored(store: Store, database: Database, snapshot: SnapshotFile) -> None:
    """Recompute a stored snapshot's fingerprint, without loading it. Raises: CorruptBackup, OSError."""
    with scratch_directory() as directory:
        try:
            store.download(snapshot.name(database), directory / "graph")
        except OSError as error:
            if not is_unreadable(error):
                raise
            raise CorruptBackup(f"{store}/{snapshot.name(database)}: {error}") from None
        try:
            LoadedGraph.check(directory / "graph")
        except OSError as error:
            raise CorruptBackup(f"{store}/{snapshot.name(database)}: {error}") from None


class _CorruptObjects(CorruptBackup):
    def __init__(self, problems: list[str], logs: list[LogFile]) -> None:
        super().__init__("; ".join(problems))
        self.logs = logs


def _check_objects(
    store: Store, timeline: Timeline, progress: Progress | None, turns: range
) -> None:
    """Read the objects whose turn it is. With ``progress``, also restore that state and read the new log files."""
    database, problems = timeline.database, []
    replay = Replay(store, timeline, progress, lambda _: None)
    new_since_us = progress.verified_us if progress else math.inf

    def has_turn(file: LogFile | SnapshotFile) -> bool:
        return (zlib.crc32(file.name(database).encode()) - turns.start) % ROTATION < len(turns)

    try:
        if progress:
            replay.state_at(Target(progress.last + 1))
        for snapshot in filter(has_turn, timeline.snapshots):
            check_stored(store, database, snapshot)
    except (CorruptBackup, Rejected) as error:
        problems.append(str(error))
    for wal in timeline.logs:
        if wal.name(database) not in replay.was_read and (
            wal.time_us >= new_since_us or has_turn(wal)
        ):
            replay.read(wal)
    if problems := problems or [*replay.corrupt.values()]:
        raise _CorruptObjects(
            problems, [wal for wal in timeline.logs if wal.name(database) in replay.corrupt]
        )


def _repair(follower: Follower, error: CorruptBackup) -> None:
    follower.corrupt_logs += error.logs if isinstance(error, _CorruptObjects) else []
    follower.require_base(f"verification failed: {error}")


def _report_dropped(follower: Follower, error: CorruptBackup) -> None:
    follower.report_failure(f"it was dropped, and its archive is corrupt: {error}")


class _Check(NamedTuple):
    follower: Follower
    outcome: Future[None]
    on_success: Callable[[], None] = lambda: None
    on_corruption: Callable[[Follower, CorruptBackup], None] = _repair

    def finish(self) -> OSError | None:
        try:
            self.outcome.result()
            self.on_success()
        except CorruptBackup as error:
            self.on_corruption(self.follower, error)
        except OSError as error:
            name = self.follower.timeline.database.name
            log.warning(
                "%s: verification or expiry will be retried: %s",
                name,
                " ".join([str(error), *getattr(error, "__notes__", ())]),
            )
            return error
        return None


class Verifier:
    """Runs one check at a time in the background. A failed one makes the follower store a new snapshot."""

    def __init__(self, store: Store, every_s: float) -> None:
        self._store, self._every_s = store, every_s
        self._running: _Check | None = None
        #: The snapshots whose predecessors can expire, and those that turned out to be corrupt.
        self._successors: dict[Follower, SnapshotFile] = {}
        self._corrupt: set[str] = set()
        self._retry_at: dict[Follower, float] = {}
        #: The last turn for which the objects of each dropped database were read.
        self._dropped_turns: dict[Follower, int] = {}
        #: Ends a single run of the archiver: checks that become due later are not run, and failed ones not retried.
        self.due_until_us = math.inf
        #: The last failure that kept a check from running.
        self.error: OSError | None = None

    @property
    def is_idle(self) -> bool:
        return self._running is None

    def request_expiry(
        self, follower: Follower, before_us: int, commit_us_max: float = math.inf
    ) -> None:
        """Delete what a restore to ``before_us`` or later does not need, once its snapshot is verified."""
        timeline = follower.timeline
        base = timeline.base_at(before_us, commit_us_max)
        if (
            base
            and timeline.superseded_by(base)
            and base.name(timeline.database) not in self._corrupt
            and self._retry_at.get(follower, 0) < math.inf
        ):
            self._successors[follower] = base

    def step(self, followers: list[Follower], dropped: list[Follower], now_us: int) -> None:
        previous = self._running
        if previous is not None and previous.outcome.done():
            self._running = None
            if error := previous.finish():
                self.error = error
                if self.due_until_us < math.inf:
                    self._retry_at[previous.follower] = math.inf
        # Dropped and existing databases alternate, so that neither starves.
        if previous is None or previous.follower not in dropped:
            self._start_dropped(dropped, now_us)
        if self._running is None and self._successors:
            follower, base = self._successors.popitem()
            check = in_background(partial(self._check_successor, follower.timeline.database, base))
            self._running = _Check(follower, check, partial(follower.expire, base))
        for follower in sorted(followers, key=lambda follower: follower.verified_us):
            if (
                self._running is None
                and (progress := follower.progress)
                and self._is_due(follower, now_us)
            ):
                self._retry_at[follower] = time.monotonic() + min(self._every_s, RETRY_AFTER_S)
                check = in_background(
                    partial(
                        _check_objects,
                        self._store,
                        deepcopy(follower.timeline),
                        progress,
                        range(self._turn(progress.verified_us), self._turn(progress.complete_us)),
                    )
                )
                self._running = _Check(
                    follower, check, partial(follower.mark_verified, progress.complete_us)
                )

    def _start_dropped(self, followers: list[Follower], now_us: int) -> None:
        """A dropped database gets no new restore points, but its objects are the only copy until they expire."""
        turn = self._turn(int(min(now_us, self.due_until_us)))
        turns = {follower: self._dropped_turns.get(follower, turn - 1) for follower in followers}
        for follower, last in turns.items():
            if self._running is None and last < turn:
                timeline, turns[follower] = deepcopy(follower.timeline), turn
                read = partial(_check_objects, self._store, timeline, None, range(last, turn))
                self._running = _Check(follower, in_background(read), on_corruption=_report_dropped)
        self._dropped_turns = turns

    def _turn(self, time_us: int) -> int:
        return int(time_us / 1e6 / self._every_s)

    def _is_due(self, follower: Follower, now_us: int) -> bool:
        is_old = (
            not min(now_us, self.due_until_us) - self._every_s * 1e6
            <= follower.verified_us
            <= now_us + self._every_s * 1e6
        )
        is_new_point = (
            follower.progress is not None and follower.progress.complete_us != follower.verified_us
        )
        return (
            is_old
            and is_new_point
            and not follower.needs_base
            and time.monotonic() >= self._retry_at.get(follower, 0)
        )

    def _check_successor(self, database: Database, base: SnapshotFile) -> None:
        try:
            check_stored(self._store, database, base)
        except CorruptBackup:
            self._corrupt.add(base.name(database))
            raise
