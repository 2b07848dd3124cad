"""Clients that write continuously and record which writes were acknowledged, and when."""

from __future__ import annotations

import itertools
import secrets
import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import neo4j

__all__ = ["Writers"]


class Writers:
    """Runs ``count`` threads that each write sequentially, through a routing driver with automatic retries.

    Each write creates one node, under an idempotency key. If a connection breaks during a commit,
    the outcome is unknown: the driver raises ``IncompleteCommit`` and does not retry. The thread
    then sends the write again under the same key. If it was committed the first time, the server
    returns the original result and changes nothing.
    """

    def __init__(self, driver: neo4j.Driver, count: int = 4) -> None:
        self._driver = driver
        self._stopping = threading.Event()
        self._lock = threading.Lock()
        self._acknowledged: dict[str, float] = {}
        self._name = secrets.token_hex(8)
        self._stopped_at = float("inf")
        self._threads = [
            threading.Thread(target=self._write, args=(number,), daemon=True)
            for number in range(count)
        ]
        self.failed: list[str] = []
        self.unknown = 0

    def __enter__(self) -> Writers:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Stop each thread after its current write."""
        self._stopping.set()
        self._stopped_at = time.monotonic()
        for thread in self._threads:
            thread.join()

    def _write(self, writer: int) -> None:
        from neo4j import Query
        from neo4j.exceptions import IncompleteCommit

        number = 1
        while not self._stopping.is_set():
            id = f"{writer}-{number}"
            key = {"samyama.idempotency_key": f"{self._name}/{id}"}
            try:
                self._driver.execute_query(Query("CREATE (:Tick {id: $id})", metadata=key), id=id)
            except IncompleteCommit:
                with self._lock:
                    self.unknown += 1
                continue
            except Exception as error:
                with self._lock:
                    self.failed.append(f"{type(error).__name__}: {error}")
                return
            with self._lock:
                self._acknowledged[id] = time.monotonic()
            number += 1

    @property
    def acknowledged(self) -> dict[str, float]:
        """The ids of all acknowledged writes, each with the time of its acknowledgement (``time.monotonic``)."""
        with self._lock:
            return dict(self._acknowledged)

    def wait_for(self, more: int, timeout_s: float = 30.0) -> None:
        """Wait until ``more`` further writes are acknowledged.

        Raises: TimeoutError: they were not acknowledged in time.
        """
        deadline = time.monotonic() + timeout_s
        goal = len(self.acknowledged) + more
        while len(self.acknowledged) < goal:
            if time.monotonic() > deadline:
                raise TimeoutError(
                    f"fewer than {more} writes were acknowledged within {timeout_s:g} s"
                )
            time.sleep(0.005)

    def gap_ms(self, around: float) -> float:
        """Return the longest pause between acknowledgements that includes ``around`` or begins in the second after it.

        Acknowledgements after the ``with`` block are ignored: the threads end one by one then, and the
        pauses grow.
        """
        timestamps = sorted(at for at in self.acknowledged.values() if at <= self._stopped_at)
        gaps = [
            later - earlier
            for earlier, later in itertools.pairwise(timestamps)
            if earlier <= around + 1.0 and later >= around
        ]
        return 1000 * max(gaps, default=0.0)
