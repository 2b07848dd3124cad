"""Formats temporal values (CIP2015-08-06, 4; TCK Temporal6): ISO 8601."""

from tests.support.reference.temporal.calendar import year_month_day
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

__all__ = ["format_temporal"]


def format_temporal(value: Temporal | Duration) -> str:
    match value:
        case Date():
            return _date(value.days)
        case LocalTime():
            return _time_of_day(value.ns)
        case Time():
            return _time_of_day(value.ns) + format_offset(value.offset)
        case LocalDateTime():
            return f"{_date(value.ns // DAY_NS)}T{_time_of_day(value.ns % DAY_NS)}"
        case DateTime():
            local = f"{_date(value.ns // DAY_NS)}T{_time_of_day(value.ns % DAY_NS)}"
            zone = "" if value.zone is None else f"[{value.zone}]"
            return local + format_offset(value.offset) + zone
        case Duration():
            return _duration(value)


def _date(days: int) -> str:
    year, month, day = year_month_day(days)
    sign = "-" if year < 0 else "+" if year > 9_999 else ""
    return f"{sign}{abs(year):04}-{month:02}-{day:02}"


def _time_of_day(ns: int) -> str:
    """Always include seconds, and only as many fractional digits as needed."""
    seconds, remainder = divmod(ns, SECOND_NS)
    text = f"{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    return text + (f".{remainder:09}".rstrip("0") if remainder else "")


def _part(number: int, unit: str) -> str:
    return f"{number}{unit}" if number else ""


def _toward_zero(number: int, divisor: int) -> tuple[int, int]:
    quotient, remainder = divmod(abs(number), divisor)
    return (-quotient, -remainder) if number < 0 else (quotient, remainder)


def _duration(value: Duration) -> str:
    years, months = _toward_zero(value.months, 12)
    date = _part(years, "Y") + _part(months, "M") + _part(value.days, "D")
    hours, remainder = _toward_zero(value.time_ns, 3600 * SECOND_NS)
    minutes, remainder = _toward_zero(remainder, 60 * SECOND_NS)
    time = _part(hours, "H") + _part(minutes, "M")
    if remainder:
        seconds, ns = divmod(abs(remainder), SECOND_NS)
        digits = f"{ns:09}".rstrip("0")
        time += f"{'-' if remainder < 0 else ''}{seconds}{'.' + digits if digits else ''}S"
    if not date and not time:
        return "PT0S"
    return "P" + date + ("T" + time if time else "")
