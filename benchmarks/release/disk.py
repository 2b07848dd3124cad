"""Measures the time to sync 4 KiB, which is the lower bound for a durable write."""

import os
import statistics
import time
from pathlib import Path

import msgspec

__all__ = ["SyncLatency", "sync_latency"]

BLOCK_BYTES = 4096
#: The log writes into segments that are filled with zeros beforehand, so this measurement does the
#: same.
SEGMENT_BYTES = 8 << 20


class SyncLatency(msgspec.Struct, frozen=True):
    """Times of appending 4 KiB to a preallocated file with fdatasync, by a single writer, in microseconds."""

    syncs: int
    p50_us: float
    p99_us: float
    max_us: float


def sync_latency(directory: Path, duration_s: float = 1.0) -> SyncLatency:
    """Measure the disk that holds ``directory``."""
    block = os.urandom(BLOCK_BYTES)
    durations_us: list[float] = []
    path = directory / "sync-floor"
    with path.open("wb+", buffering=0) as file:
        try:
            file.write(bytes(SEGMENT_BYTES))
            os.fsync(file.fileno())
            deadline = time.perf_counter() + duration_s
            while (before := time.perf_counter()) < deadline:
                os.pwrite(file.fileno(), block, len(durations_us) * BLOCK_BYTES % SEGMENT_BYTES)
                os.fdatasync(file.fileno())
                durations_us.append((time.perf_counter() - before) * 1e6)
        finally:
            path.unlink()
    percentiles = statistics.quantiles(durations_us, n=100, method="inclusive")
    return SyncLatency(len(durations_us), percentiles[49], percentiles[98], max(durations_us))
