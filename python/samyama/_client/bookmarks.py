"""Tracks how much of each database a client has seen, for causal consistency."""

import threading

__all__ = ["Bookmarks"]

#: Bounds the size of a request. The least recently used database is evicted, as on the server.
_DATABASES_MAX = 256


class Bookmarks:
    """Merges the bookmarks of concurrent sessions. Thread-safe.

    >>> bookmarks = Bookmarks()
    >>> for received in ("samyama:a:7", "samyama:b:2,samyama:a:5", "FB:kcwQ"):
    ...     bookmarks.add(received, sent="")
    >>> bookmarks.merged
    'samyama:b:2,samyama:a:7'
    >>> bookmarks.discard("The bookmark `samyama:a:7` is obsolete.")
    >>> bookmarks.add("samyama:b:3,samyama:a:7", sent="samyama:b:2,samyama:a:7")
    >>> bookmarks.merged
    'samyama:b:3'
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._indexes: dict[str, int] = {}
        self.merged = ""

    def add(self, bookmark: str, sent: str) -> None:
        """Neo4j's bookmarks are opaque, so they cannot be merged and are skipped."""
        if bookmark == self.merged or not bookmark.startswith("samyama:"):
            return
        echoed = set(sent.split(","))
        with self._lock:
            indexes = self._indexes
            # A bookmark lists the most recently used database first.
            for part in reversed(bookmark.split(",")):
                database, _, index = part.rpartition(":")
                # An echoed part may have been discarded since it was sent.
                if newest := max(0 if part in echoed else int(index), indexes.pop(database, 0)):
                    indexes[database] = newest
            self._replace(list(indexes.items())[-_DATABASES_MAX:])

    def discard(self, rejection: str) -> None:
        """Discard the part that the message of an InvalidBookmark error quotes."""
        with self._lock:
            parts = self._indexes.items()
            self._replace([(name, i) for name, i in parts if f"`{name}:{i}`" not in rejection])

    def _replace(self, parts: list[tuple[str, int]]) -> None:
        self._indexes = dict(parts)
        self.merged = ",".join(f"{name}:{index}" for name, index in reversed(parts))
