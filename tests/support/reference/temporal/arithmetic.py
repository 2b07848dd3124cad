"""Arithmetic on instants and durations (CIP2015-08-06, 3.7; TCK Temporal8)."""

from tests.support.reference.temporal.calendar import add_months
from tests.support.reference.temporal.construct import convert, in_zone, zone_of
from tests.support.reference.temporal.values import (
    DAY_NS,
    Date,
    DateTime,
    Duration,
    LocalDateTime,
    LocalTime,
    Temporal,
    Time,
)

__all__ = ["add", "add_durations", "negate"]


def negate(value: Duration) -> Duration:
    return Duration.of(-value.months, -value.days, -value.time_ns)


def add_durations(left: Duration, right: Duration) -> Duration:
    return Duration.of(
        left.months + right.months, left.days + right.days, left.time_ns + right.time_ns
    )


def _shift(days: int, duration: Duration) -> int:
    """Add months first, clamping to the end of the month, then days."""
    return add_months(days, duration.months) + duration.days


def add(value: Temporal, duration: Duration) -> Temporal:
    """Of the seconds, a date adds whole days, a time the remainder, and a zoned datetime all as elapsed time."""
    time = duration.time_ns
    match value:
        case Date():
            whole = abs(time) // DAY_NS
            return Date(_shift(value.days, duration) + (whole if time >= 0 else -whole))
        case LocalTime():
            return LocalTime((value.ns + time) % DAY_NS)
        case Time():
            return Time((value.ns + time) % DAY_NS, value.offset)
        case LocalDateTime():
            days, remainder = divmod(value.ns, DAY_NS)
            return LocalDateTime(_shift(days, duration) * DAY_NS + remainder + time)
        case DateTime():
            days, remainder = divmod(value.ns, DAY_NS)
            zone = zone_of(value)
            moved = in_zone(_shift(days, duration) * DAY_NS + remainder, zone)
            return convert(DateTime(moved.ns + time, moved.offset), zone)
