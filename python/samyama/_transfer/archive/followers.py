"""The databases of an archive: which ones the store and the cluster have, and what has expired."""

import math
import time

from samyama import _core
from samyama._transfer.archive import clock, layout, retention
from samyama._transfer.archive.follower import Follower, Policy
from samyama._transfer.archive.layout import SYSTEM, ClockRecord, Database, Progress, Timeline
from samyama._transfer.archive.store import Store
from samyama._transfer.archive.verifier import Verifier
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.errors import CorruptBackup

__all__ = ["Followers"]

#: How often the store is listed again, and expired objects are deleted.
LIST_EVERY_S = 300
#: After a pause of this length, another archiver may have stored what this one has missed.
PAUSE_S_MAX = 10
#: A dropped database closes within this time, until which it can report that it is complete.
CLOSING_US_MAX = 60_000_000


class Followers(dict[Database, Follower]):
    """Creates the follower of a database on first use."""

    def __init__(self, store: Store, marker: layout.Marker, policy: Policy) -> None:
        self._store, self._marker, self._interval_s = store, marker, policy.interval_s
        self._retention = retention.Setting(store, policy.keep_s)
        self.keep_s = self._retention.refresh()
        #: The databases of the cluster, each with the time at which it was stopped, in microseconds, or None.
        self.listed: dict[Database, int | None] = {}
        self._last_group = -1
        #: The dropped databases whose archive was deleted. Members may still offer their history.
        self.expired: set[Database] = set()
        self._active_at = time.monotonic()

    def __missing__(self, database: Database) -> Follower:
        return self.setdefault(database, self._new_follower(Timeline(database), None))

    def _new_follower(self, timeline: Timeline, progress: Progress | None) -> Follower:
        base, expired_us = timeline.oldest_base(), _core.now_us() - self.keep_s * 1e6
        has_expired = base is not None and base.taken_us <= expired_us
        is_later = timeline.database.group > self._marker.last_group and not has_expired
        return Follower(self._store, timeline, progress, is_later=is_later)

    @property
    def list_every_s(self) -> float:
        return min(LIST_EVERY_S, self.keep_s / 4)

    def set_catalog(self, catalog: Catalog) -> None:
        self._last_group, self.listed = catalog.last_group, {SYSTEM: None}
        for entry in catalog.standard.values():
            stopped_us = entry.changed_millis * 1_000 if entry.stopped else None
            self.listed[Database(entry.name, entry.group or 0)] = stopped_us

    def is_dropped(self, database: Database) -> bool:
        """The catalog may be stale, and another archiver may have stored a newer database."""
        return database.group <= self._last_group and database not in self.listed

    def dropped(self) -> list[Follower]:
        return [follower for database, follower in self.items() if self.is_dropped(database)]

    def reload(self) -> layout.Status:
        """List the store again, which another archiver or an operator may have changed. Returns its ``STATUS``."""
        status = self._read_status()
        timelines = layout.list_timelines(self._store)
        for database in self.keys() | timelines.keys() | status.databases.keys():
            timeline = timelines.get(database, Timeline(database))
            new = self._new_follower(timeline, status.databases.get(database))
            self.setdefault(database, new).timeline = timeline
        return status

    def _read_status(self) -> layout.Status:
        try:
            return layout.read_status(self._store)
        except FileNotFoundError:
            return layout.Status({})
        except CorruptBackup as error:
            self[SYSTEM].report_failure(f"{error}. It is rebuilt from the other objects")
            return layout.Status({})

    def reload_after_pause(self) -> None:
        if time.monotonic() > self._active_at + self._interval_s + PAUSE_S_MAX:
            for database, progress in self.reload().databases.items():
                self[database].adopt(progress)
        self._active_at = time.monotonic()

    def expire(
        self, verifier: Verifier, record: ClockRecord, now_us: int, *, is_catalog_current: bool
    ) -> None:
        """Delete the expired dropped databases, and have ``verifier`` expire the objects of the others."""
        self.keep_s = self._retention.refresh()
        keep_us = int(self.keep_s * 1e6)
        before_us = min(clock.expiry_us(record, keep_us), now_us - keep_us)
        self._store.remove_unfinished()
        # The archive may be the only copy of what a rolled-back cluster has lost.
        if self[SYSTEM].has_diverged or not self.listed:
            return
        for follower in self.dropped():
            follower.record_drop_time(clock.latest_us(record))
        for database, follower in list(self.items()):
            # Another archiver may have seen the drop a little earlier, and deleted the objects.
            margin_us = 0 if follower.timeline.snapshots else int(2e6 * self.list_every_s)
            if self.is_dropped(database) and follower.was_dropped_before(before_us + margin_us):
                follower.delete_all()
                del self[database]
                self.expired.add(database)
            else:
                follower.check_start(record.observed_us - keep_us)
                if database != SYSTEM:
                    verifier.request_expiry(follower, before_us)
        # A dropped database can only be restored with a state of `system` that lists it.
        if is_catalog_current:
            needed_us = [
                other.progress.complete_us - CLOSING_US_MAX
                for other in self.dropped()
                if other.progress
            ]
            verifier.request_expiry(self[SYSTEM], before_us, min(needed_us, default=math.inf))
