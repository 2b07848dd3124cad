"""Probes the disk during a job. A disk stall delays every commit, regardless of the database."""

import os
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager

__all__ = ["longest_fsync_s"]

_INTERVAL_S = 0.02


@contextmanager
def longest_fsync_s() -> Iterator[Future[float]]:
    """Sync one byte repeatedly in the file system of the servers. The result is ready after the block."""
    stop = threading.Event()

    def probe(descriptor: int) -> float:
        longest_s = 0.0
        while not stop.wait(_INTERVAL_S):
            started = time.monotonic()
            os.pwrite(descriptor, b"x", 0)
            os.fsync(descriptor)
            longest_s = max(longest_s, time.monotonic() - started)
        return longest_s

    with tempfile.TemporaryFile() as file, ThreadPoolExecutor(1) as thread:
        try:
            yield thread.submit(probe, file.fileno())
        finally:
            stop.set()
