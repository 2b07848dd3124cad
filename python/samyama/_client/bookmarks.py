"""Tracks how much of each database a client has seen, for causal consistency."""

from __future__ import annotations

import threading

__all__ = ["Bookmarks"]

#: Bounds the size of a request. The least recently used database is evicted, as on the server.
_DATABASES_MAX = 256


class Bookmarks:
    """Merges the bookmarks of concurrent sessions. Thread-safe.

    >>> bookmarks = Bookmarks()
    >>> for received in ("samyama:a:7", "samyama:b:2,samyama:a:5", "FB:kcwQ"):
    ...     bookmarks.add(received, bookmarks.epoch)
    >>> bookmarks.merged
    'samyama:b:2,samyama:a:7'
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._indexes: dict[str, int] = {}
        self.merged = ""
        #: Incremented by ``clear``. A request from an earlier epoch echoes the discarded bookmarks.
        self.epoch = 0

    def clear(self, epoch: int) -> None:
        with self._lock:
            if epoch == self.epoch:
                self._indexes, self.merged, self.epoch = {}, "", epoch + 1

    def add(self, bookmark: str, epoch: int) -> None:
        """Neo4j's bookmarks are opaque, so they cannot be merged and are skipped."""
        if bookmark == self.merged or not bookmark.startswith("samyama:"):
            return
        with self._lock:
            if epoch != self.epoch:
                return
            indexes = self._indexes
            # A bookmark lists the most recently used database first.
            for part in reversed(bookmark.split(",")):
                database, _, index = part.rpartition(":")
                indexes[database] = max(int(index), indexes.pop(database, 0))
            while len(indexes) > _DATABASES_MAX:
                del indexes[next(iter(indexes))]
            self.merged = ",".join(f"{name}:{index}" for name, index in reversed(indexes.items()))
