"""Reads an archive: builds a cluster backup for a point in time, lists transactions, or verifies it."""

import itertools
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from samyama import __version__
from samyama._base.directory import create_private, scratch_directory
from samyama._transfer.archive import layout, retention
from samyama._transfer.archive.clock_steps import describe_ambiguity
from samyama._transfer.archive.layout import (
    SYSTEM,
    Database,
    Progress,
    Timeline,
    format_time,
    time_of,
)
from samyama._transfer.archive.replay import Replay, State, Target
from samyama._transfer.archive.store import Store
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.backup.cluster.directory import BackupDirectory, graph_path, write_manifest
from samyama._transfer.errors import ChecksumMismatch, CorruptBackup
from samyama.errors import Rejected

__all__ = ["Archive", "Verification"]

#: A database that lags ``system`` by more than this is reported as incomplete.
LAG_US_MAX = 30_000_000


@dataclass
class Verification:
    #: The restorable ranges, and the missing or corrupt objects.
    ranges: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


def _listed_databases(catalog: Catalog) -> dict[str, Database]:
    return {name: Database(name, entry.group or 0) for name, entry in catalog.standard.items()}


class Archive:
    """A view of an archive as of construction. An archiver may continue to write to it.

    The constructor and the methods raise CorruptBackup if something is missing or corrupt, Rejected if the archive does
    not cover the request, and OSError if the store fails.
    """

    def __init__(self, store: Store, report: Callable[[str], None]) -> None:
        self._store, self._report = store, report
        #: Warnings about harmless corruption and omitted data.
        self.notes: list[str] = []
        try:
            layout.read_marker(store)
        except ChecksumMismatch as corruption:
            self.notes.append(f"{corruption}; a restore does not need it")
        self._status, self._clock = layout.Status({})
        # STATUS is written last, so it is read first.
        try:
            self._status, self._clock = layout.read_status(store)
        except FileNotFoundError:
            self.notes.append(
                f"{store}/{layout.STATUS} is missing, so the end of the archive is not known"
            )
        except CorruptBackup as corruption:
            self.notes.append(f"{corruption}, so the end of the archive is not known")
        self._timelines = {
            database: Timeline(database) for database in (SYSTEM, *self._status)
        } | layout.list_timelines(store)
        self._folders = {database.folder: database for database in self._timelines}

    def _replay(self, database: Database) -> Replay:
        timeline = self._timelines.get(database, Timeline(database))
        is_replaced = any(
            other.name == database.name and other > database for other in self._timelines
        )
        return Replay(
            self._store, timeline, self._status.get(database), self._report, is_replaced=is_replaced
        )

    def _find_database(self, name: str, time_us: int | None = None) -> Database:
        """Return the database that had a name at a time, or else the newest. A folder's name is exact."""
        if exact := self._folders.get(name):
            return exact
        found = [database for database in self._timelines if database.name == name]
        if not found:
            names = sorted({database.name for database in self._timelines})
            raise Rejected(f"the archive has no database `{name}`; it has {', '.join(names)}")
        if len(found) > 1 and time_us is not None:
            with scratch_directory() as directory, suppress(Rejected, KeyError):
                return _listed_databases(self._catalog(Target(time_us=time_us), directory)[0])[name]
        if len(found) > 1:
            self.notes.append(
                f"{len(found)} databases have had the name `{name}`."
                f" Using the newest; select an earlier one by a time, or with --database {sorted(found)[-2].folder}"
            )
        return max(found)

    def _describe_lag(self, database: Database) -> str | None:
        """Describe a database that is missing from the archive, or lags behind the rest of it."""
        system, progress = self._status.get(SYSTEM), self._status.get(database)
        if progress is None and not self._replay(database).timeline.snapshots:
            return f"`{database.name}` is listed in `system`, and was never archived"
        if system and progress and progress.complete_us < system.complete_us - LAG_US_MAX:
            return f"`{database.name}` is only known to be complete until {format_time(progress.complete_us)}"
        return None

    def _write(
        self, database: Database, until: Target, directory: Path, stopped_us: int | None = None
    ) -> int:
        """Write the graph at a recovery target. Returns the time until which it is known to be current.

        ``stopped_us`` is when the database was stopped, if it still was at that target.
        """
        replay = self._replay(database)
        try:
            state = replay.state_at(until)
        except Rejected, CorruptBackup:
            # The log files cannot show that a database did not change while it was stopped. `system` can.
            if stopped_us is None or (stopped := replay.stopped_state(stopped_us, until)) is None:
                raise
            state = stopped
        self.notes += [f"Corrupt, but not needed: {problem}" for problem in replay.corrupt.values()]
        create_private(path := graph_path(directory, database.name), may_exist=True).close()
        state.graph.write(path)
        return until.time_us or replay.known_until_us(state)

    def _catalog(self, until: Target, directory: Path) -> tuple[Catalog, int]:
        """Write ``system`` as :meth:`_write` does, and read it."""
        time_us = self._write(SYSTEM, until, directory)
        return Catalog.read(graph_path(directory, SYSTEM.name)), time_us

    def as_backup(
        self, directory: Path, until: Target, name: str | None, excluded: Collection[str] = ()
    ) -> BackupDirectory:
        """Write a point-in-time backup into an empty directory: of one database, or of all but the ``excluded``."""
        if name is not None and (until.time_us is None or name in self._folders):
            return self._backup_database(directory, until, self._find_database(name))
        if ambiguity := self._ambiguity(SYSTEM, until):
            # For one database, `system` only provides the options and DENYs.
            if name is None:
                raise Rejected(ambiguity)
            self.notes.append(ambiguity)
        try:
            catalog, time_us = self._catalog(until, directory)
            listed = _listed_databases(catalog)
            if unknown := {*filter(None, [name]), *excluded} - listed.keys():
                raise Rejected(
                    f"there was no database `{min(unknown)}` at {until}; available: {', '.join(listed)}"
                )
        except Rejected:
            # After a clock jump, the states of `system` that list it may have later times.
            if name is None or not self._ambiguity(
                SYSTEM, replace(until, trusts_commit_times=False)
            ):
                raise
            return self._backup_database(directory, until, self._find_database(name))
        selected = [
            database
            for database in listed.values()
            if name in (None, database.name) and database.name not in excluded
        ]
        if ambiguities := [
            text for database in selected if (text := self._ambiguity(database, until))
        ]:
            raise Rejected("\n".join(ambiguities))
        if until.time_us is None:
            self.notes += filter(None, map(self._describe_lag, selected))
        stopped_us = {
            name: entry.changed_millis * 1_000
            for name, entry in catalog.standard.items()
            if entry.stopped and until.time_us
        }
        try:
            times_us = [
                self._write(database, until, directory, stopped_us.get(database.name))
                for database in selected
            ]
        except Rejected, CorruptBackup:
            self.notes += ["--exclude-database restores the rest of the cluster."] * (name is None)
            raise
        backup = self._finish(
            directory, selected, min(filter(None, [time_us, *times_us]), default=0)
        )
        if name is not None:
            try:
                with scratch_directory() as scratch:
                    targets = itertools.chain([Target()], self._targets_before_drop(listed[name]))
                    last = self._listing(listed[name], targets, scratch)
                backup.other_catalogs = [last] if last else []
            except CorruptBackup as corruption:
                self.notes.append(f"Later DENYs on `{name}` are not known: {corruption}")
        return backup

    def _ambiguity(self, database: Database, until: Target) -> str | None:
        if until.time_us is None or until.trusts_commit_times:
            return None
        return describe_ambiguity(self._replay(database), self._clock.corrections, until.time_us)

    def _backup_database(
        self, directory: Path, until: Target, database: Database
    ) -> BackupDirectory:
        if database == SYSTEM:
            raise Rejected("`system` can only be restored with the whole cluster")
        if ambiguity := self._ambiguity(database, until):
            raise Rejected(ambiguity)
        time_us = self._write(database, until, directory)
        target_catalog = None
        # A gap in `system` at that time must not prevent the restore of another database.
        with suppress(CorruptBackup):
            target_catalog = self._listing(database, [Target(time_us=time_us + 1)], directory)
        if until.time_us is not None and target_catalog is None:
            self.notes.append(
                f"`system` does not show that {database.folder} existed at {until}."
                " If it is a later copy, you get its initial state"
            )
        if not self._listing(database, [Target()], directory):
            if not self._listing(database, self._targets_before_drop(database), directory):
                raise Rejected(f"no archived state of `system` lists `{database.name}`")
            self.notes.append(
                f"The archived `{database.name}` was dropped or replaced."
                " Any later database with that name is not in the archive"
            )
            if until == Target() and target_catalog:
                self.notes.append(f"It is only known to be complete until {format_time(time_us)}")
        elif until == Target():
            self.notes += filter(None, [self._describe_lag(database)])
        backup = self._finish(directory, [database], time_us)
        backup.other_catalogs = [target_catalog] if target_catalog else []
        return backup

    def _listing(
        self, database: Database, targets: Iterable[Target], directory: Path
    ) -> Catalog | None:
        """Write ``system`` at the first target at which it lists a database. Returns that catalog, if any."""
        for target in targets:
            with suppress(Rejected):
                catalog, _ = self._catalog(target, directory)
                if database in _listed_databases(catalog).values():
                    return catalog
        return None

    def _targets_before_drop(self, database: Database) -> Iterator[Target]:
        """Yield the targets at which ``system`` may have a dropped database's topology and DENYs, newest first."""
        progress = self._status.get(database, Progress(0, 0))
        times_us = [snapshot.time_us for snapshot in self._replay(database).timeline.snapshots]
        until = Target(time_us=max([progress.complete_us, *times_us]) + 1)
        # It may have been down for long before its drop.
        seen_dropped = Target(time_us=progress.dropped_us + 1) if progress.dropped_us else Target()
        for row in self.transactions(SYSTEM.name, until, seen_dropped):
            yield Target(row["txId"])
        yield until
        for row in self.transactions(SYSTEM.name, None, until):
            yield Target(row["txId"])
        # After a clock jump, the times of `system` may be later than the drop.
        for row in self.transactions(SYSTEM.name, seen_dropped, Target()):
            yield Target(row["txId"])

    def _finish(self, directory: Path, databases: list[Database], time_us: int) -> BackupDirectory:
        names = [database.name for database in (SYSTEM, *databases)]
        write_manifest(directory, names, f"samyama {__version__}", time_of(time_us))
        return BackupDirectory(directory)

    def transactions(
        self, name: str, since: Target | None, until: Target
    ) -> Iterator[dict[str, Any]]:
        """Yield the transactions of a database as ``samyama.history.transactions`` does, but the newest first."""
        replay, below = (
            self._replay(self._find_database(name, until.time_us)),
            until.number or 1 << 63,
        )
        last = replay.last()
        while logs := [wal for wal in replay.timeline.logs if wal.first < below]:
            if until.time_us is not None:
                below = min(
                    [below, *(wal.last + 1 for wal in logs if wal.time_us >= until.time_us)]
                )
            file = max(
                (wal for wal in logs if wal.first < below),
                key=lambda wal: (min(wal.last, below - 1), -wal.first),
            )
            if (wal := replay.read(file)) is None:
                if replay.corrupt:
                    raise CorruptBackup("\n".join(replay.corrupt.values()))
                continue
            if file.last + 1 < min(below, last + 1) and until.includes(file.last + 1, file.time_us):
                self.notes.append(replay.describe_gap(file.last))
            for row in reversed(wal.transactions()):
                if since is not None and since.includes(row["txId"], row["commitTime"]):
                    return
                if row["txId"] < below and until.includes(row["txId"], row["commitTime"]):
                    yield row | {"commitTime": time_of(row["commitTime"])}
            below = file.first

    def verify(self) -> Verification:
        """Load every snapshot and apply every transaction. This needs the memory of the largest database, twice."""
        verification = Verification(problems=list(self.notes))
        try:
            expired_us = self._clock.observed_us - int(retention.read(self._store) * 1e6)
            for database, progress in self._status.items():
                lost = self._timelines[database].describe_lost_start(progress.first, expired_us)
                verification.problems += filter(None, [lost])
        except CorruptBackup as corruption:
            verification.problems.append(str(corruption))
        for database in sorted(self._timelines):
            self._verify_database(self._replay(database), verification)
        # Corruption in `system` has already been reported.
        with scratch_directory() as directory, suppress(CorruptBackup):
            catalog, _ = self._catalog(Target(), directory)
            verification.problems += filter(
                None, map(self._describe_lag, _listed_databases(catalog).values())
            )
        return verification

    def _verify_database(self, replay: Replay, verification: Verification) -> None:
        database, progress = replay.timeline.database, self._status.get(replay.timeline.database)
        state: State | None = None
        first, problems, read = 0, [], replay.timeline.logs
        for snapshot in replay.timeline.snapshots:
            if (loaded := replay.load(snapshot)) is None:
                continue
            if snapshot.is_stopped and not (state is None and replay.is_continued(loaded)):
                continue
            if state is not None and replay.advance(state, Target(snapshot.number + 1)):
                if state.graph.fingerprint != loaded.graph.fingerprint:
                    problems.append(
                        f"{self._store}/{snapshot.name(database)} does not match the replayed transactions"
                    )
            else:
                earliest = replay.rewound(loaded, Target(state.number + 2 if state else 1))
                if state is not None:
                    verification.ranges.append(
                        f"{database.folder}: from transaction {first} to {replay.point(state)}"
                    )
                    gap = replay.describe_gap(state.number)
                    problems.append(
                        f"{gap}. No point after {state} and before transaction {earliest.number} can be reached"
                    )
                first = earliest.number
            state = loaded
            # A log file that failed to replay before this snapshot may be usable after it.
            spanning = {
                wal.name(database) for wal in read if wal.first <= snapshot.number < wal.last
            }
            problems += [replay.corrupt.pop(name) for name in spanning & replay.corrupt.keys()]
        if state is not None:
            replay.advance(state, Target())
            verification.ranges.append(
                f"{database.folder}: from transaction {first} to {replay.point(state)}"
            )
        stopped = [
            snapshot
            for snapshot in replay.timeline.snapshots
            if snapshot.is_stopped and snapshot.name(database) not in replay.corrupt
        ]
        reached = max(
            [-1 if state is None else state.number, *(snapshot.number for snapshot in stopped)]
        )
        if stopped and (state is None or reached > state.number):
            verification.ranges.append(f"{database.folder}: stopped at transaction {reached}")
        from_beginning = progress is not None and progress.from_beginning
        problems += filter(
            None, [replay.timeline.describe_gap_before_stop(from_beginning=from_beginning)]
        )
        if reached >= 0 and progress and progress.complete_us:
            verification.ranges[-1] += f", complete until {format_time(progress.complete_us)}"
        if reached < 0 and (progress or read or database == SYSTEM):
            problems.append(f"{self._store}/{database.folder} has no usable snapshot")
        elif progress and reached < replay.last():
            problems.append(
                f"{database.folder}: {replay.describe_gap(reached)}."
                f" The last recoverable point is {replay.point(state) if state else f'transaction {reached}'}"
            )
        if from_beginning and (base := replay.timeline.oldest_base()):
            problems += [
                f"{self._store}/{database.folder} has no log file with the transactions {low} to {high}"
                for low, high in replay.timeline.gaps(base.number, from_beginning=True)
                if low <= base.number
            ]
        for file in read:
            if file.name(database) not in replay.was_read:
                replay.read(file)
        verification.problems += dict.fromkeys([*replay.corrupt.values(), *problems])
