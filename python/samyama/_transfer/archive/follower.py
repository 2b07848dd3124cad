"""Keeps the archive of one database up to date. One thread at a time uses a follower."""

import bisect
import logging
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

from msgspec.structs import replace

from samyama._base.directory import scratch_directory
from samyama._core import HistoryLog, LoadedGraph, now_us
from samyama._transfer.archive.clock import SKEW_US_MAX
from samyama._transfer.archive.layout import (
    FUTURE_US_MAX,
    ClockStep,
    LogFile,
    Progress,
    SnapshotFile,
    Timeline,
    short_fingerprint,
)
from samyama._transfer.archive.sources import Source, fetch_log
from samyama._transfer.archive.store import Store
from samyama.errors import Rejected

__all__ = ["Diverged", "Follower", "Policy", "check_snapshot"]

#: Small log files are merged into one object at this count or total size.
MERGED_FILES_MAX, MERGED_BYTES_MAX = 256, 4 << 20
#: A new snapshot is taken once the log files exceed both the last snapshot and this size.
LOG_BYTES_MIN = 64 << 20
#: If the next transaction cannot be fetched for this long, a new snapshot protects the later ones.
STALL_S_MAX = 20

log = logging.getLogger("samyama.archive")


@dataclass(frozen=True)
class Policy:
    #: The retention period. It is stored in the archive; None keeps the stored value.
    keep_s: float | None = None
    #: A database that changes gets a new snapshot at least this often.
    snapshot_every_s: float = 86_400
    #: The pause between two rounds.
    interval_s: float = 1.0
    #: How often each database is restored in memory.
    verify_every_s: float = 3_600
    #: Whether to proceed if the cluster retains its history for another archive.
    replaces_archive: bool = False


class Diverged(Rejected):
    """The cluster and the archive have different transactions with the same numbers."""

    def __init__(self, reason: str) -> None:
        super().__init__(
            f"{reason}. If the cluster's disks were rolled back, it needs a new archive (--once --replace-archive)"
        )


def _mismatch(number: int) -> Diverged:
    return Diverged(f"transaction {number} differs from the archived one")


def check_snapshot(end: tuple[int, int | None], number: int, fingerprint: int | None) -> None:
    """Raise Diverged unless a snapshot at ``number`` continues the archive. ``fingerprint`` is its fingerprint at
    ``end``.
    """
    if number < end[0] or (
        fingerprint is not None and end[1] not in (None, short_fingerprint(fingerprint))
    ):
        raise _mismatch(end[0])


class Follower:
    """``progress`` is the database's last entry in ``STATUS``.

    A database that ``is_later`` than its archive is archived from its first transaction, because the members have
    retained it. A restore undoes transactions to reach those before the first snapshot.
    """

    def __init__(
        self,
        store: Store,
        timeline: Timeline,
        progress: Progress | None,
        *,
        is_later: bool = False,
    ) -> None:
        self._store, self.timeline, self.progress = store, timeline, progress
        self._from_beginning = progress.from_beginning if progress else is_later
        #: The transaction after which the next log file begins, and its short fingerprint, if known.
        self._end: tuple[int, int | None] | None = None
        #: Since when the transaction after ``_end`` is being fetched.
        self._fetching_since: float | None = None
        #: The newest log files, which are not merged yet.
        self._small: list[tuple[LogFile, bytes]] = []
        #: Whether the cluster and the archive have different transactions with the same numbers.
        self.has_diverged = False
        #: Up to this transaction, the fingerprints in the log may come from a corrupt leader.
        self._untrusted_until = -1
        #: The highest transaction that a member has reported.
        self._reported_last = 0
        self._doubted_until_us = self._skew_us = 0
        #: Whether the latest state cannot be restored until there is a new snapshot.
        self.needs_base = False
        #: The failures that the members have not been told of, and those since the last successful verification.
        self.unreported_failures = self.recent_failures = 0
        #: The log files to fetch again.
        self.corrupt_logs: list[LogFile] = []
        #: The first and last transaction of each missing range.
        self.gaps: list[tuple[int, int]] = []
        self._reported_gaps = self.gaps
        #: Describes the missing transactions of a stopped database.
        self.gap_before_stop: str | None = None
        self.verified_us = progress.verified_us if progress else 0

    def step(self, sources: list[Source], doubted_until_us: int, skew_us: int) -> None:
        """Archive all transactions that these members have reported. Raises: OSError, Unavailable, Rejected.

        A step has no time limit: ``progress`` and the clock checks are only correct for a whole backlog.
        """
        self._doubted_until_us, self._skew_us = doubted_until_us, skew_us
        sources = sorted(sources, key=lambda source: -source.last)
        self._reported_last = max(self._reported_last, sources[0].last)
        self._note_divergence(max(source.diverged for source in sources))
        self._end = self._end or self._stored_end() or self._starting_point(sources)
        try:
            self._catch_up(sources)
        except Diverged:
            self.has_diverged = True
            raise

    def _catch_up(self, sources: list[Source]) -> None:
        assert self._end is not None
        leader = max(sources, key=lambda source: source.complete_us or 0)
        if sources[0].last < self._end[0]:
            self._check_not_behind(leader)
            return
        # A follower is also empty while it waits for a seed.
        if self._from_beginning and leader.complete_us:
            self._store_initial_graph(leader.last, leader.checksum)
        while (end := self._end[0]) < sources[0].last:
            if candidates := [source for source in sources if source.base <= end < source.last]:
                self._fetching_since = self._fetching_since or time.monotonic()
                fetched = fetch_log(self.timeline.database, end, candidates)
                self._fetching_since = None
                self._store_log(*fetched)
            else:
                self._skip_gap(end, min(source.base for source in sources if source.base > end))
        if end == sources[0].last and self._trusted(self._end)[1] not in (
            None,
            sources[0].checksum,
        ):
            raise _mismatch(end)
        self.has_diverged = False
        try:
            self._repair(end, sources)
        finally:
            # A gap that cannot be fetched does not affect the restore points after it.
            self._mark_complete(leader)
        if self.gap_before_stop:
            self._check_stop()

    def _repair(self, end: int, sources: list[Source]) -> None:
        while self.corrupt_logs:
            corrupt = self.corrupt_logs[-1]
            files = self._fetch_again(corrupt.first, corrupt.last, sources, corrupt.clock_step)
            names = {file.name(self.timeline.database) for file in files}
            if names and corrupt.name(self.timeline.database) not in names:
                self._delete(corrupt)
            self.corrupt_logs.pop()
        self.gaps = self._gaps(end)
        # A member may still have the end of a gap.
        base = min((source.base for source in sources), default=end)
        if fillable := [(max(first, base + 1), last) for first, last in self.gaps if base < last]:
            for first, last in fillable:
                self._fetch_again(first, last, sources)
            self.gaps = self._gaps(end)
        self._report_gaps()

    def _gaps(self, last: int) -> list[tuple[int, int]]:
        return list(self.timeline.gaps(last, from_beginning=self._from_beginning))

    def _report_gaps(self) -> None:
        for first, last in self.gaps:
            if (first, last) not in self._reported_gaps:
                self.report_failure(
                    f"transactions {first} to {last} are missing, and no reachable member has them"
                )
        self._reported_gaps = self.gaps

    def _check_stop(self) -> None:
        gap = self.timeline.describe_gap_before_stop(from_beginning=self._from_beginning)
        if gap and gap != self.gap_before_stop:
            self.report_failure(gap)
        self.gap_before_stop = gap

    def report_failure(self, reason: str) -> None:
        """Log an error, and raise the alert of the members."""
        self.unreported_failures += 1
        log.error("%s: %s", self.timeline.database.name, reason)

    def check_start(self, expired_us: int) -> None:
        """Report once if something other than expiry has deleted the oldest snapshot."""
        if (base := self.timeline.oldest_base()) and base.taken_us <= expired_us:
            self._from_beginning = False
        if self.progress is None:
            return
        if reason := self.timeline.describe_lost_start(self.progress.first, expired_us):
            self.report_failure(reason)
        self.progress = replace(
            self.progress, first=base and base.number, from_beginning=self._from_beginning
        )

    def _fetch_again(
        self, first: int, last: int, sources: list[Source], step: ClockStep | None = None
    ) -> list[LogFile]:
        """Store these transactions, if a member still has them."""
        sources = [source for source in sources if source.base < first and last <= source.last]
        files = []
        while sources and first <= last:
            wal, content = fetch_log(self.timeline.database, first - 1, sources)
            self._store_initial_graph(wal.base[0], short_fingerprint(wal.base[2]))
            files.append(
                LogFile.of(wal, len(content)).with_clock_steps(step, *self._clock_steps(wal))
            )
            self._add_log(files[-1], content)
            first = files[-1].last + 1
        return files

    def _note_divergence(self, number: int) -> None:
        self._untrusted_until = max(self._untrusted_until, number or -1)
        if (base := self.timeline.newest_base()) and base.number < self._untrusted_until:
            self.require_base(
                f"the members' graphs differed after transaction {self._untrusted_until}"
            )

    def require_base(self, reason: str) -> None:
        if not self.needs_base:
            self.recent_failures += 1
            self.report_failure(
                f"{reason}. The archive is incomplete until a new snapshot is stored"
            )
        self.needs_base = True

    def add_snapshot(self, file: SnapshotFile, verified_us: int) -> None:
        self.timeline.snapshots = sorted({*self.timeline.snapshots, file})
        # The members keep the transactions that this skips, and `_repair` retries them.
        if self._is_stalled() and not file.is_stopped:
            self._end, self._small, self._fetching_since = (file.number, file.checksum), [], None
        # A routine snapshot must not postpone the verification of the log files before it.
        if self.needs_base or not self.verified_us:
            self.needs_base, self.verified_us = False, verified_us

    def _is_stalled(self) -> bool:
        return (
            self._fetching_since is not None
            and time.monotonic() > self._fetching_since + STALL_S_MAX
        )

    def adopt(self, other: Progress) -> None:
        """Continue from another archiver's progress, if it is ahead."""
        own = self.progress or Progress(0, 0)
        if other.last >= own.last and other.complete_us > own.complete_us:
            self.progress = other

    def mark_verified(self, time_us: int) -> None:
        self.verified_us, self.recent_failures = time_us, 0

    def _trusted(self, end: tuple[int, int | None]) -> tuple[int, int | None]:
        return end if end[0] > self._untrusted_until else (end[0], None)

    def confirmed(self, base: int) -> int:
        """Return the last transaction that a member may evict, if its history begins after ``base``.

        A snapshot does not replace the transactions before it, so the member keeps what it has of any gap.
        """
        last = self.timeline.restorable() or 0
        gaps = (max(first, base + 1) for first, end in self._gaps(last) if base < end)
        return min(last, next(gaps, last + 1) - 1)

    def committed_end(self) -> tuple[int, int | None] | None:
        """Return the last archived transaction that is certainly committed, with its short fingerprint if known."""
        is_known = (
            self._end is not None and self._end[1] is not None and self.timeline.newest_base()
        )
        end = self._end if is_known else self._stored_end()
        return end and self._trusted(end)

    def _stored_end(self) -> tuple[int, int] | None:
        wal = max(self.timeline.logs, key=lambda wal: wal.last, default=None)
        base = self.timeline.newest_base()
        if wal is None or (base is not None and base.number > wal.last):
            return None if base is None else (base.number, base.checksum)
        content = self._store.read(wal.name(self.timeline.database))
        with suppress(OSError):
            return wal.last, short_fingerprint(HistoryLog(content).last[2])
        log.warning("%s is corrupt and will be rewritten", wal.name(self.timeline.database))
        self._store.delete(wal.name(self.timeline.database))
        self.timeline.logs.remove(wal)
        return self._stored_end()

    def _check_not_behind(self, leader: Source) -> None:
        """A just-deposed leader also lags, but claims leadership for less than a second."""
        if (
            self.progress is not None
            and (leader.complete_us or 0) > self.progress.complete_us + 10_000_000
        ):
            raise Diverged(f"its leader is at transaction {leader.last}, behind the archive")

    def _starting_point(self, sources: list[Source]) -> tuple[int, int | None]:
        """Return where the log begins."""
        if self._from_beginning:
            return min(source.base for source in sources), None
        newest = sources[0]
        for snapshot in self.timeline.snapshots:
            if newest.base <= snapshot.number <= newest.last:
                return snapshot.number, None
        return newest.last, newest.checksum

    def _skip_gap(self, end: int, base: int) -> None:
        log.warning(
            "%s: transactions %d to %d left the history before they were archived"
            " (history.unarchived_bytes_max, or a corrupt file)."
            " Point-in-time recovery is unavailable until the next snapshot",
            *(self.timeline.database.name, end + 1, base),
        )
        self._end, self._small, self._fetching_since = (base, None), [], None

    def _store_initial_graph(self, number: int, checksum: int) -> None:
        """A database that began empty needs no download, so it can be restored even if it is already dropped."""
        oldest = self.timeline.oldest_base()
        is_missing = oldest is None or (self._from_beginning and oldest.number > 0)
        if (
            number > 0
            or not is_missing
            or short_fingerprint((graph := LoadedGraph.empty()).fingerprint) != checksum
        ):
            return
        with scratch_directory() as directory:
            (path := directory / "graph").touch()
            graph.write(path)
            file = SnapshotFile(0, 0, checksum, False, path.stat().st_size)
            self._store.write(file.name(self.timeline.database), path)
        self.timeline.snapshots = sorted({*self.timeline.snapshots, file})

    def _store_log(self, wal: HistoryLog, content: bytes) -> None:
        assert self._end is not None
        (base, _, before), (last, _, fingerprint) = wal.base, wal.last
        if self._trusted(self._end) not in ((base, None), (base, short_fingerprint(before))):
            raise _mismatch(base)
        self._store_initial_graph(base, short_fingerprint(before))
        file = LogFile.of(wal, len(content)).with_clock_steps(*self._clock_steps(wal))
        self._add_log(file, content)
        self._end = (last, short_fingerprint(fingerprint))
        if len(content) >= MERGED_BYTES_MAX // 2:
            self._small = []
            return
        self._small.append((file, content))
        small_bytes = sum(part.size_bytes for part, _ in self._small)
        if len(self._small) >= MERGED_FILES_MAX or small_bytes >= MERGED_BYTES_MAX:
            small, self._small = self._small, []
            merged = file._replace(
                first=small[0][0].first, size_bytes=small_bytes, is_first=small[0][0].is_first
            )
            merged = merged.with_clock_steps(*(part.clock_step for part, _ in small))
            self._add_log(merged, b"".join(content for _, content in small))
            for part, _ in small:
                self._delete(part)

    def _clock_steps(self, wal: HistoryLog) -> Iterator[ClockStep]:
        """A cluster that starts with wrong clocks cannot know that, but its archiver can."""
        known, positions = self.progress or Progress(0, 0), wal.positions()
        times_us = [time_us for _, time_us, _ in positions]
        if times_us and times_us[0] < self._doubted_until_us:
            yield ClockStep(times_us[0] - 1, times_us[-1])
        if times_us and self._skew_us:
            yield ClockStep(times_us[0] - 1, times_us[-1], self._skew_us + SKEW_US_MAX)
        if early_us := [
            time_us
            for number, time_us, _ in positions
            if number > known.last and time_us < known.complete_us - SKEW_US_MAX
        ]:
            yield ClockStep(early_us[0] - 1, early_us[-1], abs(now_us() - early_us[0]))

    def _add_log(self, file: LogFile, content: bytes) -> None:
        self._store.write(file.name(self.timeline.database), content)
        if file not in self.timeline.logs:
            bisect.insort(self.timeline.logs, file, key=lambda wal: (wal.first, wal.last))

    def _delete(self, file: LogFile | SnapshotFile) -> None:
        self._store.delete(file.name(self.timeline.database))
        self.timeline.logs = [wal for wal in self.timeline.logs if wal != file]
        self.timeline.snapshots = [
            snapshot for snapshot in self.timeline.snapshots if snapshot != file
        ]

    def _mark_complete(self, leader: Source) -> None:
        """Record how far the database can be restored."""
        if (last := self.timeline.restorable()) is None or self.needs_base:
            return
        before = self.progress or Progress(0, 0)
        # Only the snapshot of a stopped database may be ahead. Otherwise files are missing, which STATUS must reveal.
        if last < before.last and all(
            snapshot.number != before.last for snapshot in self.timeline.snapshots
        ):
            return
        complete_us = before.complete_us
        if leader.complete_us and leader.last <= last:
            has_gone_back = leader.complete_us < self._doubted_until_us
            complete_us = max(leader.complete_us, 0 if has_gone_back else complete_us)
        elif last < before.last:
            # `complete_us` holds for the stopped snapshot, and only a leader can show that it was ahead.
            return
        is_closed = leader.is_closed and (leader.last, leader.complete_us) == (last, complete_us)
        self._set_progress(last, complete_us, is_closed=is_closed)

    def _set_progress(self, last: int, complete_us: int, *, is_closed: bool = False) -> None:
        before, base = self.progress or Progress(0, 0), self.timeline.oldest_base()
        is_unchanged = (last, complete_us) == (before.last, before.complete_us)
        self.progress = Progress(
            last,
            complete_us,
            self.verified_us,
            first=base.number if base and before.first is None else before.first,
            lost=before.lost if before.lost > last else 0,
            dropped_us=before.dropped_us,
            from_beginning=self._from_beginning,
            is_closed=is_closed or (is_unchanged and before.is_closed),
        )

    def mark_dropped(self) -> None:
        """Report what is missing. A missing tail is recorded in ``STATUS``, because nothing else will reveal it."""
        if self.timeline.snapshots:
            stopped = {
                snapshot.number for snapshot in self.timeline.snapshots if snapshot.is_stopped
            }
            gaps = self._gaps(self.progress.last if self.progress else 0)
            self.gaps = [(first, last) for first, last in gaps if last not in stopped]
            self._report_gaps()
            self._check_stop()
        elif self.timeline.logs:
            self.gaps = [(self.timeline.logs[0].first, self.timeline.logs[-1].last)]
            if not self.needs_base:
                self.report_failure(
                    "it was dropped before its first snapshot, so it cannot be restored"
                )
            self.needs_base = True
        if self.progress and self._reported_last > max(
            self.progress.last, self.progress.lost, self.timeline.restorable() or 0
        ):
            self.progress = replace(self.progress, lost=self._reported_last)
            # The log files may continue a stopped snapshot, which only a replay can confirm.
            if self.timeline.reachable_from(self.progress.last) < self._reported_last:
                self.report_failure(
                    f"it was dropped before transaction {self._reported_last} was archived"
                )

    def record_drop_time(self, now_us: int) -> None:
        """Keep when the drop was first seen. The last transaction may be much older, if the database was down."""
        # `STATUS` may have been lost.
        if self.progress is None and self.timeline.snapshots:
            newest = self.timeline.snapshots[-1]
            times_us = [newest.time_us, *(wal.time_us for wal in self.timeline.logs)]
            self._set_progress(self.timeline.reachable_from(newest.number), max(times_us))
        if self.progress:
            dropped_us = self.progress.dropped_us or now_us
            self.progress = replace(self.progress, dropped_us=dropped_us)

    def was_dropped_before(self, time_us: int) -> bool:
        if self.progress is None and not self.timeline.snapshots:
            return max((wal.time_us for wal in self.timeline.logs), default=time_us) < time_us
        return self.progress is not None and 0 < self.progress.dropped_us < time_us

    def mark_stopped(self, stopped_us: int, now_us: int) -> bool:
        """Return whether the archive has the last state of a database that was stopped at ``stopped_us``."""
        is_archived = not self.needs_base and any(
            snapshot.is_stopped and snapshot.time_us == stopped_us
            for snapshot in self.timeline.snapshots
        )
        if is_archived:
            self._check_stop()
            numbers = [
                snapshot.number
                for snapshot in self.timeline.snapshots
                if snapshot.time_us == stopped_us
            ]
            self._set_progress(max(*numbers, self.timeline.restorable() or 0), now_us)
        return is_archived

    def needs_snapshot(self, policy: Policy, now_us: int) -> bool:
        base, last = self.timeline.newest_base(), self.timeline.restorable()
        if self._end is None or self.has_diverged:
            return False
        if (
            base is None
            or last is None
            or last < self._end[0]
            or self.needs_base
            or self._is_stalled()
        ):
            return True
        later = [wal for wal in self.timeline.logs if wal.last > base.number]
        changed_us = later[0].time_us if later else now_us
        # After a clock jump, commit times can stay in the future for long.
        if changed_us > now_us + FUTURE_US_MAX:
            changed_us = base.taken_us
        is_old = changed_us < now_us - policy.snapshot_every_s * 1e6
        return is_old or sum(wal.size_bytes for wal in later) > max(base.size_bytes, LOG_BYTES_MIN)

    def expire(self, base: SnapshotFile) -> None:
        """Delete the objects before a snapshot, which must have just been verified."""
        for file in self.timeline.superseded_by(base):
            self._delete(file)
        self.progress = self.progress and replace(self.progress, first=base.number)

    def delete_all(self) -> None:
        if self.timeline.snapshots or self.timeline.logs:
            log.info(
                "%s: deleting the archive of this dropped database", self.timeline.database.folder
            )
        for snapshot in self.timeline.snapshots:
            self._delete(snapshot)
        for wal in self.timeline.logs:
            self._delete(wal)
