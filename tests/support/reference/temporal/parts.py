"""Components of temporal values, as in ``d.year`` (CIP2015-08-06, 3.5; TCK Temporal5)."""

from typing import Any

from tests.support.reference.errors import fail
from tests.support.reference.temporal.calendar import (
    ordinal_day,
    quarter_and_day,
    week_year_week_day,
    year_month_day,
)
from tests.support.reference.temporal.values import (
    DAY_NS,
    SECOND_NS,
    Date,
    DateTime,
    Duration,
    LocalDateTime,
    LocalTime,
    Temporal,
    Time,
)
from tests.support.reference.temporal.zones import format_offset

__all__ = ["date_of", "part_of", "time_of"]


def date_of(value: Any) -> int | None:
    """Days since 1970-01-01 of a value that has a date."""
    match value:
        case Date():
            return value.days
        case LocalDateTime() | DateTime():
            return value.ns // DAY_NS
    return None


def time_of(value: Any) -> int | None:
    """Nanoseconds of the local day of a value that has a time."""
    match value:
        case LocalTime() | Time():
            return value.ns
        case LocalDateTime() | DateTime():
            return value.ns % DAY_NS
    return None


def part_of(value: Temporal | Duration, name: str) -> Any:
    parts = _duration(value) if isinstance(value, Duration) else _instant(value)
    for known, part in parts.items():
        if known.lower() == name.lower():
            return part
    fail("TypeError", "InvalidArgumentValue", f"there is no `{name}` of {value}")


def _instant(value: Temporal) -> dict[str, Any]:
    parts: dict[str, Any] = {}
    days, time = date_of(value), time_of(value)
    if days is not None:
        year, month, day = year_month_day(days)
        week_year, week, day_of_week = week_year_week_day(days)
        _, quarter, day_of_quarter = quarter_and_day(days)
        parts |= {"year": year, "month": month, "day": day}
        parts |= {"weekYear": week_year, "week": week, "weekDay": day_of_week}
        parts |= {
            "dayOfWeek": day_of_week,
            "quarter": quarter,
            "dayOfQuarter": day_of_quarter,
            "quarterDay": day_of_quarter,
        }
        parts |= {"ordinalDay": ordinal_day(days)}
    if time is not None:
        seconds, ns = divmod(time, SECOND_NS)
        parts |= {"hour": seconds // 3600, "minute": seconds // 60 % 60, "second": seconds % 60}
        parts |= {"millisecond": ns // 10**6, "microsecond": ns // 10**3, "nanosecond": ns}
    if isinstance(value, Time | DateTime):
        offset = format_offset(value.offset)
        zone = value.zone if isinstance(value, DateTime) and value.zone else offset
        parts |= {"timezone": zone, "offset": offset}
        parts |= {"offsetMinutes": int(value.offset / 60), "offsetSeconds": value.offset}
    if isinstance(value, DateTime):
        parts |= {"epochSeconds": value.instant // SECOND_NS, "epochMillis": value.instant // 10**6}
    return parts


def _duration(value: Duration) -> dict[str, int]:
    """Return each component group in each unit, and each unit's remainder within the next larger one."""
    months, days, time = value.months, value.days, value.time_ns
    seconds = value.seconds
    return {
        "years": _quotient(months, 12),
        "quarters": _quotient(months, 3),
        "months": months,
        "weeks": _quotient(days, 7),
        "days": days,
        "hours": _quotient(seconds, 3600),
        "minutes": _quotient(seconds, 60),
        "seconds": seconds,
        "milliseconds": time // 10**6,
        "microseconds": time // 10**3,
        "nanoseconds": time,
        "quartersOfYear": _remainder(_quotient(months, 3), 4),
        "monthsOfQuarter": _remainder(months, 3),
        "monthsOfYear": _remainder(months, 12),
        "daysOfWeek": _remainder(days, 7),
        "minutesOfHour": _remainder(_quotient(seconds, 60), 60),
        "secondsOfMinute": _remainder(seconds, 60),
        "millisecondsOfSecond": value.nanoseconds // 10**6,
        "microsecondsOfSecond": value.nanoseconds // 10**3,
        "nanosecondsOfSecond": value.nanoseconds,
    }


def _quotient(number: int, divisor: int) -> int:
    """Divide, truncating toward zero."""
    return number // divisor if number >= 0 else -(-number // divisor)


def _remainder(number: int, divisor: int) -> int:
    return number - _quotient(number, divisor) * divisor
