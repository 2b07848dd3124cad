"""``date.truncate(unit, value, fields)`` and related functions (CIP2015-08-06, 3.6; TCK Temporal9)."""

from collections.abc import Mapping
from typing import Any

from tests.support.reference.errors import fail
from tests.support.reference.temporal.calendar import (
    from_week,
    from_year_month_day,
    week_year_week_day,
    year_month_day,
)
from tests.support.reference.temporal.construct import (
    _FRACTIONS,
    _check_names,
    _requested_zone,
    build_days,
    build_time,
    in_zone,
    non_null_fields,
    zone_of,
)
from tests.support.reference.temporal.parts import date_of, time_of
from tests.support.reference.temporal.values import (
    DAY_NS,
    SECOND_NS,
    Date,
    LocalDateTime,
    LocalTime,
    Time,
)

__all__ = ["truncate"]

_YEARS = {"millennium": 1000, "century": 100, "decade": 10, "year": 1}
_UNIT_NS = {
    "hour": 3600 * SECOND_NS,
    "minute": 60 * SECOND_NS,
    "second": SECOND_NS,
    "millisecond": 10**6,
    "microsecond": 10**3,
}


def _days(unit: str, days: int) -> int:
    year, month, _ = year_month_day(days)
    if unit in _YEARS:
        return from_year_month_day(year // _YEARS[unit] * _YEARS[unit], 1, 1)
    match unit:
        case "weekyear":
            return from_week(week_year_week_day(days)[0], 1, 1)
        case "quarter":
            return from_year_month_day(year, (month - 1) // 3 * 3 + 1, 1)
        case "month":
            return from_year_month_day(year, month, 1)
        case "week":
            return days - (week_year_week_day(days)[2] - 1)
    return days


def _override_fields(fields: Mapping[str, Any], truncated: int, step: int) -> int:
    """Apply fields to a time truncated to ``step``. Subsecond fields below the step are added; others replace."""
    above = {name: value for name, value in fields.items() if _FRACTIONS.get(name, step) >= step}
    if any(name in _FRACTIONS for name in above):
        return build_time(above, truncated)
    below = {name: value for name, value in fields.items() if name not in above}
    for name, value in below.items():
        if not 0 <= value < min(step, SECOND_NS) // _FRACTIONS[name]:
            fail("ArgumentError", "InvalidArgumentValue", f"{name} {value} is out of its range")
    return build_time(above, truncated) + sum(
        _FRACTIONS[name] * value for name, value in below.items()
    )


def truncate(kind: str, unit: Any, value: Any, fields: Mapping[str, Any] | None) -> Any:
    """Truncate to the unit, then set smaller components from ``fields``. A timezone replaces the existing one."""
    if unit is None or value is None:
        fail("TypeError", "InvalidArgumentValue", f"{kind}.truncate of null")
    fields = non_null_fields(fields or {})
    _check_names(kind, fields)
    unit = str(unit).lower()
    days, time = date_of(value), time_of(value)
    is_time_unit = unit in _UNIT_NS
    known = (
        is_time_unit or unit in _YEARS or unit in ("weekyear", "quarter", "month", "week", "day")
    )
    needs_date = kind not in ("time", "localtime")
    if not known or (needs_date and days is None) or (kind == "date" and is_time_unit):
        fail("ArgumentError", "InvalidArgumentValue", f"{kind}.truncate to {unit} of {value}")
    if time is None and (is_time_unit or kind in ("time", "localtime")):
        fail("ArgumentError", "InvalidArgumentValue", f"{kind}.truncate to {unit} of {value}")
    if days is None and not (is_time_unit or unit == "day"):
        fail("ArgumentError", "InvalidArgumentValue", f"{kind}.truncate to {unit} of {value}")
    truncated = (time or 0) // _UNIT_NS[unit] * _UNIT_NS[unit] if is_time_unit else 0
    truncated = _override_fields(fields, truncated, _UNIT_NS.get(unit, DAY_NS))
    requested = _requested_zone(fields)
    zone = zone_of(value) if requested is None else requested
    if kind == "localtime":
        return LocalTime(truncated)
    if kind == "time":
        base = (days or 0) * DAY_NS + truncated
        return Time(truncated, in_zone(base, zone).offset)
    assert days is not None, "checked above"
    days = build_days(fields, _days(unit, days) if not is_time_unit else days)
    if kind == "date":
        return Date(days)
    local = days * DAY_NS + truncated
    return LocalDateTime(local) if kind == "localdatetime" else in_zone(local, zone)
