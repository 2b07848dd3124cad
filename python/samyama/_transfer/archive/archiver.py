"""Keeps the archive of a cluster up to date.

Each round polls the members' history ranges, stores the new transactions, and then writes ``STATUS``.
Snapshots and the lists of members and databases are fetched in the background, so they never delay a round. The
archiver has no state but the archive: it can be killed at any time, and two can write to it concurrently.
"""

import logging
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from samyama import _core
from samyama._base import codes
from samyama._client.admin import Member, list_members
from samyama._client.client import Client
from samyama._client.retry import RetryPolicy
from samyama._transfer.archive import clock, layout
from samyama._transfer.archive.background import in_background
from samyama._transfer.archive.follower import Diverged, Follower, Policy
from samyama._transfer.archive.followers import Followers
from samyama._transfer.archive.layout import SYSTEM, Database, Progress, SnapshotFile
from samyama._transfer.archive.snapshots import take_snapshot
from samyama._transfer.archive.sources import Archived, Report, Source, request_report
from samyama._transfer.archive.store import Store
from samyama._transfer.archive.verifier import Verifier
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.backup.cluster.download import download_catalog
from samyama._transfer.errors import CorruptBackup
from samyama.errors import AuthError, Rejected, SamyamaError, Unavailable

__all__ = ["Archiver"]


#: How often the members are looked up.
MEMBERS_EVERY_S = 10
#: How often ``STATUS`` is written while nothing changes, and how often a problem is logged again.
STATUS_EVERY_S, REPEAT_EVERY_S = 4, 60
#: The minimum pause between two snapshots of one database, in rounds.
SNAPSHOT_PAUSE_ROUNDS = 2
#: The pause after a failed check of the store or a failed expiry, in rounds.
RETRY_PAUSE_ROUNDS = 10

#: A database without a leader is reported after this long.
LEADERLESS_S_MAX = 10

_NOT_REGISTERED = "it was replaced, or the cluster was restored or rolled back"

log = logging.getLogger("samyama.archive")


def _milestones(progress: Progress) -> tuple[int | None, ...]:
    """Return the fields whose changes are written at once."""
    return progress.first, progress.lost, progress.dropped_us, progress.from_beginning


class Archiver:
    """Raises: SamyamaError, OSError: startup failed.

    Later failures are logged, and retried in the next round, unless no member accepts the password, or
    the cluster no longer has this archive.
    """

    def __init__(self, client: Client, store: Store, policy: Policy, timeout_s: float) -> None:
        self._client, self._store, self._policy = client, store, policy
        self._timeout_s = timeout_s
        #: A failed login, or a cluster that is too new. Retrying helps with neither.
        self._rejection: AuthError | Rejected | None = None
        self._members = self._look_up_members()
        first = self._first_report()
        #: The cluster's time when the archiver began.
        self._began_us = first.now_us
        self._verifier = Verifier(store, policy.verify_every_s)
        required_id = None if policy.replaces_archive else first.archive
        self._marker = layout.claim(
            store,
            first.cluster,
            first.cluster_version,
            lambda: download_catalog(self._members, timeout_s).last_group,
            required_id,
        )
        self._followers = Followers(store, self._marker, policy)
        status = self._followers.reload()
        # An archive with data was registered before, perhaps by a predecessor of this cluster with the same id.
        if first.archive != self._marker.id and not self._followers:
            RetryPolicy(timeout_s).call(partial(self._register, first.archive))
        self._clock, self._now_us = status.clock, first.now_us
        #: How far the cluster's time is from the local clock, or 0 if they agree.
        self._skew_us = 0
        self._leader_seen_at: dict[Database, float] = {}
        self._catalog: tuple[int, Future[Catalog]] | None = None
        self._lookup: Future[list[Member]] | None = None
        self._snapshot: tuple[Database, int, Future[SnapshotFile]] | None = None
        #: How often in a row the store has rejected a snapshot.
        self._unstored_snapshots = 0
        self._written: dict[Database, int] = {}
        #: The last report of each member.
        self._reports: dict[int, Report] = {}
        #: The last transaction of ``system``, and the one as of which the databases are known.
        self._system_last, self._listed_at = 0, -1
        #: Whether the last round failed to fetch the history of a dropped database, which members retain briefly.
        self._lacks_dropped = False
        #: When each periodic task last ran, and when each current problem was last logged.
        self._done_at: dict[object, float] = {}
        self.problems: dict[str, tuple[str, float]] = {}
        self._stored_status: dict[Database, Progress] = {}
        self._stored_corrections = self._clock.corrections

    def _look_up_members(self) -> list[Member]:
        members = list_members(self._client)
        self._client._pool.add_servers(member.bolt for member in members)
        return members

    def _first_report(self) -> Report:
        for member in self._members[:-1]:
            with suppress(Unavailable):
                return request_report(member, {})
        return request_report(self._members[-1], {})

    def _register(self, replaces: str | None) -> None:
        for member in self._members:
            with suppress(Unavailable):
                report = request_report(member, {}, self._marker.id, {"replaces": replaces})
                if report.archive == self._marker.id:
                    return
                if report.has_current_catalog and report.archive != replaces:
                    raise layout.ForeignArchive(self._store, _NOT_REGISTERED)
        raise Unavailable("`system` must accept a write to register the archive")

    def run(self, stop: threading.Event, until_complete_s: float | None = None) -> bool:
        """Run until ``stop`` is set, plus one round. Returns whether everything from before the start is archived.

        With ``until_complete_s``, stop as soon as it is, or after that many seconds of errors.
        """
        healthy_at = time.monotonic()
        if until_complete_s is not None:
            self._verifier.due_until_us = self._began_us
        with ThreadPoolExecutor(8) as pool:
            while True:
                began, is_last = time.monotonic(), stop.is_set()
                running = self._snapshot
                self._round(pool)
                # A snapshot may take long, and is never interrupted. Retrying a failed one does not count as progress.
                is_in_progress = running is not None and running is self._snapshot
                is_first_try = running and f"the snapshot of {running[0].name}" not in self.problems
                if not self.problems or is_first_try:
                    healthy_at = began
                is_done = until_complete_s is not None and (
                    (self._is_complete() and self._is_verified())
                    or (began - healthy_at > until_complete_s and not is_in_progress)
                )
                if is_last or is_done:
                    # This confirms the last round, and reports its failures.
                    self._exchange(pool)
                    return self._is_complete()
                pause_s = began + self._policy.interval_s - time.monotonic()
                stop.wait(
                    pause_s
                    if self._is_complete() and until_complete_s is None
                    else min(pause_s, 0.1)
                )

    @property
    def status(self) -> dict[Database, Progress]:
        """The ``STATUS`` entries of the existing databases."""
        return {
            database: progress
            for database, progress in self._stored_status.items()
            if database in self._followers.listed
        }

    @property
    def gaps(self) -> list[str]:
        """Describes the transactions that the archive lacks, and that no member has."""
        return [
            f"{database.name}: transactions {first} to {last}"
            for database, follower in sorted(self._followers.items())
            for first, last in follower.gaps
        ]

    @property
    def gaps_before_stops(self) -> list[str]:
        gaps = (follower.gap_before_stop for follower in self._followers.values())
        return sorted(filter(None, gaps))

    @property
    def verification_error(self) -> OSError | None:
        """The last failure that kept a verification from running."""
        return self._verifier.error

    def _is_complete(self) -> bool:
        status = self.status
        return (
            self._listed_at >= 0
            and not self._lacks_dropped
            and all(
                database in status
                and status[database].complete_us >= self._began_us
                and not self._followers[database].needs_base
                for database in self._followers.listed
            )
        )

    def _is_verified(self) -> bool:
        """Return whether all due verifications are done, and recorded in ``STATUS``."""
        return self._verifier.is_idle and all(
            progress.verified_us == self._followers[database].verified_us
            for database, progress in self.status.items()
        )

    def _attempt[T](self, task: str, work: Callable[[], T]) -> T | None:
        """Run ``work``. Log a failure when it starts, periodically, and on recovery."""
        try:
            result = work()
        except (OSError, SamyamaError) as error:
            if (
                isinstance(error, AuthError | Rejected)
                and error.code != codes.AUTHENTICATION_RATE_LIMIT
            ):
                self._rejection = error
            self._record_problem(task, str(error) or type(error).__name__)
            return None
        if self.problems.pop(task, None) is not None:
            log.info("%s: recovered", task)
        return result

    def _record_problem(self, task: str, reason: str) -> None:
        if task not in self.problems or time.monotonic() > self.problems[task][1] + REPEAT_EVERY_S:
            self.problems[task] = (reason, time.monotonic())
            log.warning("%s: %s", task, reason)

    def _is_due(self, task: object, every_s: float) -> bool:
        if is_due := time.monotonic() >= self._done_at.get(task, -every_s) + every_s:
            self._done_at[task] = time.monotonic()
        return is_due

    def _positions(self) -> dict[Database, Archived]:
        """Return the state of each database's archive. A position of 0 raises the members' alert.

        Nodes have no metrics for a stopped or dropped database, so ``system`` raises its alerts.
        """
        archived = {
            database: 0
            if follower.has_diverged or follower.needs_base
            else self._written.get(database, 0)
            for database, follower in self._followers.items()
        }
        if any(
            f"the snapshot of {database.name}" in self.problems
            or self._followers[database].gap_before_stop
            for database, stopped_us in self._followers.listed.items()
            if stopped_us is not None
        ):
            archived[SYSTEM] = 0
        ages_ms = {
            database: abs(self._now_us - follower.verified_us) // 1_000
            for database, follower in self._followers.items()
            if follower.verified_us
        }
        failures: Counter[Database] = Counter()
        for database, follower in self._followers.items():
            is_open = (
                database in self._followers.listed and self._followers.listed[database] is None
            )
            for alerted in {database, database if is_open else SYSTEM}:
                failures[alerted] += follower.unreported_failures
        return {
            database: Archived(number, ages_ms.get(database), failures[database])
            for database, number in archived.items()
        }

    def _confirm(
        self, member: Member, positions: dict[Database, Archived]
    ) -> dict[Database, Archived]:
        """Return what a member is told, which depends on the gaps that its history can fill."""
        sources = self._reports[member.id].sources if member.id in self._reports else {}
        bases = {database: source.base for database, source in sources.items()}
        return {
            database: position._replace(
                last=min(position.last, self._followers[database].confirmed(bases.get(database, 0)))
            )
            for database, position in positions.items()
        }

    def _exchange(self, pool: ThreadPoolExecutor) -> list[Report]:
        """Tell the members the state of the archive, and return their reports."""
        self._rejection, positions = None, self._positions()

        def attempt(member: Member) -> Report | None:
            request = partial(
                request_report, member, self._confirm(member, positions), self._marker.id
            )
            return self._attempt(f"node {member.id}", request)

        responses = zip(self._members, pool.map(attempt, self._members), strict=True)
        self._reports = {member.id: report for member, report in responses if report is not None}
        reports = self._reports.values()
        valid = [report for report in reports if report.archive == self._marker.id]
        # A node of a cluster that was since restored still knows this archive, so only the leader counts.
        current = {report.archive for report in reports if report.has_current_catalog}
        if current and self._marker.id not in current:
            raise layout.ForeignArchive(self._store, _NOT_REGISTERED)
        if valid:
            for follower in self._followers.values():
                follower.unreported_failures = 0
            self._observe_clock(valid)
        # A download would wait for a member that hangs.
        self._members = sorted(
            self._members, key=lambda member: f"node {member.id}" in self.problems
        )
        if not valid and self._rejection:
            raise self._rejection
        return valid

    def _observe_clock(self, reports: list[Report]) -> None:
        for report in reports:
            self._clock = clock.add_corrections(self._clock, report.corrections)
        report = min(reports, key=lambda report: report.skew_us)
        self._now_us = min(report.now_us, _core.now_us())
        self._clock = clock.observe(self._clock, report.now_us, int(self._followers.keep_s * 1e6))
        self._skew_us = report.skew_us if report.skew_us > clock.SKEW_US_MAX else 0
        if self._skew_us and self._is_due("skew", REPEAT_EVERY_S):
            self._followers[SYSTEM].report_failure(
                f"the clocks of the cluster and the archiver differ by {self._skew_us / 1e6:,.0f} s."
                " Until that is fixed, new transactions can only be restored by number"
            )

    def _check_leaders(self, sources: dict[Database, list[Source]]) -> None:
        """Only a leader can confirm that the archive is complete."""
        now, seen_at = time.monotonic(), self._leader_seen_at
        self._leader_seen_at = {
            database: now
            if any(source.complete_us is not None for source in sources[database])
            else seen_at.get(database, now)
            for database, stopped_us in self._followers.listed.items()
            if stopped_us is None
        }
        if names := [
            database.name
            for database, at in self._leader_seen_at.items()
            if now - at > LEADERLESS_S_MAX
        ]:
            self._record_problem("the leaders", f"no leader of {', '.join(names)} is reachable")
        else:
            self.problems.pop("the leaders", None)

    def _round(self, pool: ThreadPoolExecutor) -> None:
        self._collect()
        valid = self._exchange(pool)
        if valid:
            self._attempt("the cluster version", partial(self._record_version, valid))
            if "the cluster version" in self.problems:
                return
            self._attempt("the listing", self._followers.reload_after_pause)
        sources: dict[Database, list[Source]] = defaultdict(list)
        for database, source in (item for report in valid for item in report.sources.items()):
            if database not in self._followers.expired:
                sources[database].append(source)
        stepped = pool.map(self._step, [self._followers[key] for key in sources], sources.values())
        failed = [database for database, is_ok in zip(sources, stepped, strict=True) if not is_ok]
        self._system_last = max([self._system_last, *(source.last for source in sources[SYSTEM])])
        self._refresh()
        if not valid:
            self._record_problem("the cluster", "no member is reachable")
            return
        self.problems.pop("the cluster", None)
        self._lacks_dropped = any(map(self._followers.is_dropped, failed))
        for follower in self._followers.dropped():
            follower.mark_dropped()
        self._check_leaders(sources)
        self._began_us = min(self._began_us, self._now_us)
        self._start_snapshot(self._now_us)
        self._maintain()
        listed = [self._followers[database] for database in self._followers.listed]
        self._verifier.step(listed, self._followers.dropped(), self._now_us)

    def _step(self, follower: Follower, sources: list[Source]) -> bool:
        def step() -> bool:
            follower.step(sources, self._clock.doubted_until_us, self._skew_us)
            return True

        return bool(self._attempt(follower.timeline.database.name, step))

    def _refresh(self) -> None:
        """Begin to fetch the lists of members and of databases, if they may have changed."""
        if self._lookup is None and self._is_due("members", MEMBERS_EVERY_S):
            self._lookup = in_background(self._look_up_members)
        if self._catalog is None and self._listed_at < self._system_last:
            self._done_at.pop("members", None)
            download = partial(download_catalog, self._members, self._timeout_s)
            self._catalog = (self._system_last, in_background(download))

    def _collect(self) -> None:
        """Collect the results of finished background tasks."""
        if self._lookup is not None and self._lookup.done():
            self._members = self._attempt("the members", self._lookup.result) or self._members
            self._lookup = None
            current = {f"node {member.id}" for member in self._members}
            for task in [
                subject
                for subject in self.problems
                if subject.startswith("node ") and subject not in current
            ]:
                del self.problems[task]
        if self._catalog is not None and self._catalog[1].done():
            if catalog := self._attempt("the databases", self._catalog[1].result):
                if not self._followers.listed:
                    # Only now is it known which databases were dropped.
                    self._done_at.pop("expiry", None)
                self._listed_at = self._catalog[0]
                self._followers.set_catalog(catalog)
            self._catalog = None
        if self._snapshot is not None and self._snapshot[2].done():
            (database, began_us, future), self._snapshot = self._snapshot, None
            self._done_at[database] = time.monotonic()
            is_unstored = isinstance(future.exception(), OSError)
            self._unstored_snapshots = self._unstored_snapshots + 1 if is_unstored else 0
            if isinstance(future.exception(), Diverged):
                self._followers[database].has_diverged = True
            if file := self._attempt(f"the snapshot of {database.name}", future.result):
                self._followers[database].add_snapshot(file, began_us)
                log.info(
                    "%s: snapshot at transaction %d, %s bytes",
                    database.name,
                    file.number,
                    f"{file.size_bytes:,}",
                )

    def _start_snapshot(self, now_us: int) -> None:
        system = self._followers[SYSTEM].progress
        # A database is known to be still stopped as long as `system` is known to be unchanged.
        known_us = system.complete_us if system and self._listed_at >= self._system_last else None
        candidates = []
        for database, stopped_us in self._followers.listed.items():
            follower = self._followers[database]
            if stopped_us is None:
                candidates += [database] * follower.needs_snapshot(self._policy, now_us)
            elif known_us is not None and not follower.mark_stopped(stopped_us, known_us):
                candidates.append(database)
        if self._snapshot is not None:
            return
        # A database that keeps failing, or always needs a snapshot, must not starve the others.
        for database in sorted(candidates, key=lambda database: self._done_at.get(database, 0)):
            pause_s = SNAPSHOT_PAUSE_ROUNDS * self._policy.interval_s
            pause_s *= 2 ** min(self._unstored_snapshots, 5)
            # Replicas that keep diverging must not fill the store.
            pause_s *= 2 ** min(self._followers[database].recent_failures, 10)
            # A diverged database needs an operator, and each attempt downloads all of it.
            if self._is_due(
                database, REPEAT_EVERY_S if self._followers[database].has_diverged else pause_s
            ):
                self._snapshot = (database, now_us, self._snapshot_in_background(database))
                return

    def _snapshot_in_background(self, database: Database) -> Future[SnapshotFile]:
        """The follower is read here, because the next round changes it."""
        follower, stopped_us = self._followers[database], self._followers.listed[database]
        stored = list(follower.timeline.snapshots)
        try:
            end = follower.committed_end()
        except OSError as error:
            failed: Future[SnapshotFile] = Future()
            failed.set_exception(error)
            return failed
        return in_background(
            lambda: take_snapshot(
                self._store,
                self._members,
                self._timeout_s,
                database,
                stopped_us,
                end,
                lambda: clock.latest_us(self._clock),
                stored,
            )
        )

    def _maintain(self) -> None:
        """Periodically check the store and delete expired objects. A failed expiry does not delay ``STATUS``."""
        retry_s = min(self._followers.list_every_s, RETRY_PAUSE_ROUNDS * self._policy.interval_s)
        for task, work in (("the marker", self._check_marker), ("expiry", self._expire)):
            is_retry = task in self.problems
            if self._is_due(task, retry_s if is_retry else self._followers.list_every_s):
                self._attempt(task, work)
                # One failure of a remote store is no reason for an alert.
                if is_retry and task in self.problems and self._is_due("alert", REPEAT_EVERY_S):
                    self._followers[SYSTEM].report_failure(
                        f"{self._store}: {self.problems[task][0]}"
                    )
            if "the marker" in self.problems:
                return
        self._attempt("the store", self._write_status)

    def _write_status(self) -> None:
        status = {
            database: follower.progress
            for database, follower in self._followers.items()
            if follower.progress
        }
        written = {database: progress.last for database, progress in status.items()}
        if (
            self._is_due("status", STATUS_EVERY_S)
            or "the store" in self.problems
            or written != self._written
            or self._clock.corrections != self._stored_corrections
            or any(
                _milestones(status[database]) != _milestones(stored)
                for database, stored in self._stored_status.items()
                if database in status
            )
            or not self._is_complete()
            or (self._verifier.is_idle and not self._is_verified())
        ):
            layout.write_status(self._store, status, self._clock)
            self._written, self._stored_status = written, status
            self._stored_corrections = self._clock.corrections

    def _record_version(self, reports: list[Report]) -> None:
        """Keep older releases from reading newer formats, which they would take for corruption."""
        version = max(report.cluster_version for report in reports)
        if version > self._marker.cluster_version:
            # The marker of another archive must not be overwritten.
            self._check_marker()
            marker = replace(self._marker, cluster_version=version)
            layout.write_marker(self._store, marker)
            self._marker = marker

    def _check_marker(self) -> None:
        try:
            marker = layout.read_marker(self._store)
        except CorruptBackup as error:
            layout.write_marker(self._store, self._marker)
            self._followers[SYSTEM].report_failure(str(error))
            return
        if marker.id != self._marker.id:
            raise Rejected(f"{self._store} has become another archive")

    def _expire(self) -> None:
        self._followers.reload()
        self._followers.expire(
            self._verifier,
            self._clock,
            self._now_us,
            is_catalog_current=self._listed_at >= self._system_last,
        )
