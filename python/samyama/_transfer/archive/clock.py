"""The cluster's time as an archiver sees it. Unlike a node, it also sees steps across a restart."""

from collections.abc import Iterable

from msgspec.structs import replace

from samyama import _core
from samyama._transfer.archive.layout import ClockCorrection, ClockRecord

__all__ = ["SKEW_US_MAX", "add_corrections", "expiry_us", "latest_us", "observe"]

#: Members and archivers may differ by this much.
SKEW_US_MAX = 2_000_000
#: Commit times are unreliable for at least this long after the time has gone back.
DOUBT_US = 600_000_000
#: A longer time between two observations may be a step forward.
GAP_US_MIN = 600_000_000


def observe(clock: ClockRecord, now_us: int, keep_us: int) -> ClockRecord:
    """Return the record after a reading of the cluster's time.

    >>> ahead = observe(ClockRecord(1_000), now_us=10**12, keep_us=10)
    >>> ahead.gap_us, observe(ahead, now_us=2_000, keep_us=10).gap_us
    ((1000, 1000000000000), (1000, 2000))
    """
    previous_us = clock.observed_us or now_us
    gap_us, doubted_until_us = clock.gap_us, clock.doubted_until_us
    if now_us < previous_us - SKEW_US_MAX:
        # Unless this undoes a step forward, the times up to the previous one occur twice.
        repeated_until_us = 0 if gap_us[0] <= now_us < gap_us[1] else previous_us
        doubted_until_us = max(doubted_until_us, repeated_until_us, now_us + DOUBT_US)
        # The part of a gap that was undone would stop all expiry until the time has caught up with it.
        gap_us = (min(gap_us[0], now_us), min(gap_us[1], now_us))
    elif now_us - previous_us > max(GAP_US_MIN, _discount_us(gap_us, now_us, keep_us)):
        gap_us = (previous_us, now_us)
    return ClockRecord(now_us, gap_us, doubted_until_us, clock.corrections)


def add_corrections(clock: ClockRecord, reported: Iterable[ClockCorrection]) -> ClockRecord:
    """A member revises the offset of a period after each further step, to 0 if that undoes it."""
    latest = {
        (period.from_us, period.until_us): period for period in (*clock.corrections, *reported)
    }
    return replace(
        clock, corrections=tuple(sorted(period for period in latest.values() if period.offset_us))
    )


def expiry_us(clock: ClockRecord, keep_us: int) -> int:
    """Return the time before which restore points expire. A gap does not count toward the retention.

    >>> [expiry_us(ClockRecord(now_us, gap_us=(50, 1_000)), keep_us=10) for now_us in (1_000, 1_009, 1_010)]
    [40, 49, 1000]
    """
    return clock.observed_us - keep_us - _discount_us(clock.gap_us, clock.observed_us, keep_us)


def _discount_us(gap_us: tuple[int, int], now_us: int, keep_us: int) -> int:
    start_us, end_us = gap_us
    return max(0, min(end_us, now_us) - start_us) if now_us < end_us + keep_us else 0


def latest_us(record: ClockRecord) -> int:
    """Return the later of the cluster's and the local time, which errs toward keeping an object."""
    return max(record.observed_us, _core.now_us())
