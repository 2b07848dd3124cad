"""``duration.between`` and related functions (CIP2015-08-06, 3.8; TCK Temporal10).

An operand without a date or zone takes it from the other. If both have zones, the second is converted to the zone of
the first. The result is whole months, whole days and a remainder, all with the same sign.
"""

from typing import Any

from tests.support.reference.errors import fail
from tests.support.reference.temporal.calendar import add_months, year_month_day
from tests.support.reference.temporal.construct import Zone, convert, in_zone, zone_of
from tests.support.reference.temporal.parts import date_of, time_of
from tests.support.reference.temporal.values import DAY_NS, DateTime, Duration

__all__ = ["between"]


def _months_apart(start: int, end: int) -> int:
    (y1, m1, _), (y2, m2, _) = year_month_day(start), year_month_day(end)
    return (y2 - y1) * 12 + m2 - m1


def _align(a: Any, b: Any) -> tuple[DateTime, DateTime, Zone]:
    for side in (a, b):
        if date_of(side) is None and time_of(side) is None:
            fail("TypeError", "InvalidArgumentValue", f"no duration from or to {side!r}")
    day_a = date_of(a if date_of(a) is not None else b) or 0
    day_b = date_of(b if date_of(b) is not None else a) or 0
    zone_a, zone_b = zone_of(a), zone_of(b)
    shared = zone_a if zone_a is not None else zone_b
    first = in_zone(day_a * DAY_NS + (time_of(a) or 0), zone_a if zone_a is not None else shared)
    second = in_zone(day_b * DAY_NS + (time_of(b) or 0), zone_b if zone_b is not None else shared)
    if zone_a is not None and zone_b is not None:
        second = convert(second, zone_a)
    return first, second, shared


def _last_full_day(first: DateTime, second: DateTime) -> int:
    """Return the last complete day: the second's date, unless its time of day has not reached the first's."""
    (day_a, time_a), (day_b, time_b) = divmod(first.ns, DAY_NS), divmod(second.ns, DAY_NS)
    if day_b > day_a:
        return day_b - (time_b < time_a)
    return day_b + (day_b < day_a and time_b > time_a)


def _whole_months(start: int, end: int) -> int:
    """A month is complete when the same day is reached, so 31 January to 29 February is zero months."""
    months, (day_a, day_b) = _months_apart(start, end), (year_month_day(d)[2] for d in (start, end))
    if months > 0 and day_b < day_a:
        return months - 1
    return months + (months < 0 and day_b > day_a)


def _split(first: DateTime, second: DateTime, zone: Zone, group: str) -> Duration:
    """Split the interval into whole months, whole days and the remaining time."""

    def advance(months: int, days: int) -> DateTime:
        day, time = divmod(first.ns, DAY_NS)
        return in_zone((add_months(day, months) + days) * DAY_NS + time, zone)

    months = 0
    if group in ("between", "months"):
        months = _whole_months(first.ns // DAY_NS, _last_full_day(first, second))
    days = 0
    if group in ("between", "days"):
        moved = advance(months, 0)
        days = _last_full_day(moved, second) - moved.ns // DAY_NS
    if group == "months":
        return Duration(months)
    if group == "days":
        return Duration(0, days)
    return Duration.of(months, days, second.instant - advance(months, days).instant)


def between(a: Any, b: Any, group: str) -> Duration | None:
    """``group``: between, months, days or seconds."""
    if a is None or b is None:
        return None
    first, second, zone = _align(a, b)
    return _split(first, second, zone, group)
