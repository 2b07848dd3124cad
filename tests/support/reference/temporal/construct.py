"""Constructors from maps and from other temporal values (CIP2015-08-06, 3.2-3.3; TCK Temporal1, Temporal3)."""

from collections.abc import Callable, Mapping
from typing import Any, NoReturn

from tests.support.reference.errors import fail
from tests.support.reference.temporal import parse
from tests.support.reference.temporal.calendar import (
    from_ordinal,
    from_week,
    from_year_month_day,
    quarter_and_day,
    week_year_week_day,
    year_month_day,
)
from tests.support.reference.temporal.fractional import duration_of
from tests.support.reference.temporal.parts import date_of, time_of
from tests.support.reference.temporal.values import (
    DAY_NS,
    SECOND_NS,
    Date,
    DateTime,
    Duration,
    LocalDateTime,
    LocalTime,
    Time,
)
from tests.support.reference.temporal.zones import offset_at_instant, resolve_local

__all__ = ["build_time", "build_days", "construct", "construct_duration", "non_null_fields"]

#: An offset in seconds, the name of a zone, or none.
Zone = int | str | None


def _invalid(message: str) -> NoReturn:
    fail("ArgumentError", "InvalidArgumentValue", message)


def _integer(fields: Mapping[str, Any], name: str, default: int) -> int:
    value = fields.get(name, default)
    if isinstance(value, bool) or not isinstance(value, int):
        _invalid(f"{name} must be an integer")
    return value


_FORMS = (("month", "day"), ("week", "dayOfWeek"), ("quarter", "dayOfQuarter"), ("ordinalDay",))


def _same_day(days: int, year: int, month: int) -> int:
    """The same day of another month, or its last day."""
    if not 1 <= month <= 12:
        _invalid(f"month {month}")
    first = from_year_month_day(year, month, 1)
    last = from_year_month_day(year + month // 12, month % 12 + 1, 1) - 1
    return min(first + year_month_day(days)[2] - 1, last)


def _bounded_field(fields: Mapping[str, Any], name: str, default: int, maximum: int) -> int:
    value = _integer(fields, name, default)
    if not 1 <= value <= maximum:
        _invalid(f"{name} {value} is not in 1..{maximum}")
    return value


def build_days(fields: Mapping[str, Any], base: int | None) -> int:
    """Build the date from ``fields``, largest unit first. Missing fields come from ``base`` or default to 1.

    A day is clamped to the end of the month. Weeks and quarters overflow into the next one.
    """
    named = [form for form in _FORMS if any(part in fields for part in form)]
    if len(named) > 1:
        _invalid("fields from different date forms")
    if base is None:
        _require_larger_fields(fields, "year", *(named[0] if named else ()))
    start = from_year_month_day(_integer(fields, "year", 0), 1, 1) if base is None else base
    year, month, _ = year_month_day(start)
    days = _same_day(start, _integer(fields, "year", year), month)
    year, month, day = year_month_day(days)
    if "week" in fields:
        week_year, _, week_day = week_year_week_day(start)
        monday = from_week(_integer(fields, "year", week_year), 1, 1)
        week_day = _bounded_field(fields, "dayOfWeek", 1 if base is None else week_day, 7)
        return monday + (_bounded_field(fields, "week", 1, 53) - 1) * 7 + week_day - 1
    if "dayOfWeek" in fields:
        return days - week_year_week_day(days)[2] + _bounded_field(fields, "dayOfWeek", 1, 7)
    if "quarter" in fields or "dayOfQuarter" in fields:
        first_month = (_bounded_field(fields, "quarter", quarter_and_day(days)[1], 4) - 1) * 3 + 1
        if "dayOfQuarter" not in fields:
            return _same_day(days, year, first_month + (month - 1) % 3)
        return (
            from_year_month_day(year, first_month, 1)
            + _bounded_field(fields, "dayOfQuarter", 1, 92)
            - 1
        )
    if "ordinalDay" in fields:
        return from_ordinal(year, _integer(fields, "ordinalDay", 1))
    days = _same_day(days, year, _integer(fields, "month", month))
    year, month, day = year_month_day(days)
    return from_year_month_day(year, month, _integer(fields, "day", day))


_FRACTIONS = {"millisecond": 10**6, "microsecond": 10**3, "nanosecond": 1}
_TIME_FIELDS = ("hour", "minute", "second", *_FRACTIONS)


def _require_larger_fields(fields: Mapping[str, Any], *names: str) -> None:
    """A field requires all larger fields."""
    present = [name in fields for name in names]
    if not present[0] or present != sorted(present, reverse=True):
        _invalid(f"{' and '.join(names)} must be specified from largest to smallest")


def build_time(fields: Mapping[str, Any], base: int | None) -> int:
    """Nanoseconds of the day."""
    if base is None and any(name in fields for name in _TIME_FIELDS):
        _require_larger_fields(fields, "hour", "minute", "second")
    whole, ns = divmod(base or 0, SECOND_NS)
    hour = _integer(fields, "hour", whole // 3600)
    minute = _integer(fields, "minute", whole // 60 % 60)
    second = _integer(fields, "second", whole % 60)
    for name, value, high in (("hour", hour, 23), ("minute", minute, 59), ("second", second, 59)):
        if not 0 <= value <= high:
            _invalid(f"{name} {value} is not in 0..{high}")
    larger = SECOND_NS
    for name, unit in _FRACTIONS.items():
        if name in fields:
            part = _integer(fields, name, 0)
            if not 0 <= part < larger // unit:
                _invalid(f"{name} {part} is out of range")
            ns = part * unit + (0 if larger == SECOND_NS else ns)
            larger = unit
    return (hour * 3600 + minute * 60 + second) * SECOND_NS + ns


def zone_of(value: Any) -> Zone:
    match value:
        case Time():
            return value.offset
        case DateTime():
            return value.offset if value.zone is None else value.zone
    return None


def in_zone(local_ns: int, zone: Zone) -> DateTime:
    """The local clock reading in a zone; the default zone is UTC."""
    if isinstance(zone, str):
        return DateTime(*resolve_local(zone, local_ns), zone)
    return DateTime(local_ns, zone or 0)


def convert(value: DateTime, zone: Zone) -> DateTime:
    """The same instant in another zone."""
    if isinstance(zone, str):
        offset = offset_at_instant(zone, value.instant)
        return DateTime(value.instant + offset * SECOND_NS, offset, zone)
    return DateTime(value.instant + (zone or 0) * SECOND_NS, zone or 0)


def _source(fields: Mapping[str, Any], part: str) -> Any:
    """The value that the date or the time is selected from."""
    whole = fields.get("datetime")
    if "epochSeconds" in fields or "epochMillis" in fields:
        ns = _integer(fields, "epochSeconds", 0) * SECOND_NS
        whole = DateTime(ns + _integer(fields, "epochMillis", 0) * 10**6, 0)
    if whole is not None and ("date" in fields or "time" in fields):
        _invalid("a datetime together with a date or a time")
    if whole is not None and (date_of(whole) is None or time_of(whole) is None):
        fail("TypeError", "InvalidArgumentValue", "expected both a date and a time")
    return fields.get(part, whole)


def _days(fields: Mapping[str, Any]) -> int:
    source = _source(fields, "date")
    base = date_of(source)
    if source is not None and base is None:
        fail("TypeError", "InvalidArgumentValue", "a base without a date")
    if base is None and any(name in fields for name in ("time", *_TIME_FIELDS)):
        _require_full_date(fields)
    return build_days(fields, base)


def _require_full_date(fields: Mapping[str, Any]) -> None:
    """A time of day requires a complete date."""
    for larger, smaller in (("week", "dayOfWeek"), ("quarter", "dayOfQuarter")):
        if larger in fields and smaller not in fields:
            _invalid(f"{smaller} must be specified")
    if not {"week", "quarter", "ordinalDay", "day"} & set(fields):
        _invalid("month and day must be specified")


def _time_of_day(fields: Mapping[str, Any]) -> int:
    source = _source(fields, "time")
    base = time_of(source)
    if source is not None and base is None:
        fail("TypeError", "InvalidArgumentValue", "a base without a time")
    return build_time(fields, base)


def _requested_zone(fields: Mapping[str, Any]) -> Zone:
    text = fields.get("timezone")
    if text is None:
        return None
    if not isinstance(text, str):
        _invalid("timezone must be a string")
    return parse.parse_zone(text)


def _date_from_map(fields: Mapping[str, Any]) -> Date:
    return Date(_days(fields))


def _local_time_from_map(fields: Mapping[str, Any]) -> LocalTime:
    return LocalTime(_time_of_day(fields))


def _local_datetime_from_map(fields: Mapping[str, Any]) -> LocalDateTime:
    return LocalDateTime(_days(fields) * DAY_NS + _time_of_day(fields))


def _time_from_map(fields: Mapping[str, Any]) -> Time:
    source = _source(fields, "time")
    source_zone, target_zone, time = zone_of(source), _requested_zone(fields), _time_of_day(fields)
    day = date_of(source) or 0
    if isinstance(source, DateTime):
        value = in_zone(day * DAY_NS + time, source_zone)
        value = convert(value, source_zone if target_zone is None else target_zone)
        return Time(value.ns % DAY_NS, value.offset)
    if source_zone is None:
        offset = in_zone(day * DAY_NS + time, target_zone).offset
        return Time(time, offset)
    assert isinstance(source_zone, int), "a time has an offset"
    offset = (
        source_zone
        if target_zone is None
        else convert(DateTime(time, source_zone), target_zone).offset
    )
    return Time((time + (offset - source_zone) * SECOND_NS) % DAY_NS, offset)


def _datetime_from_map(fields: Mapping[str, Any]) -> DateTime:
    local = _days(fields) * DAY_NS + _time_of_day(fields)
    source_zone = zone_of(_source(fields, "time"))
    target_zone = _requested_zone(fields)
    if source_zone is None:
        return in_zone(local, target_zone)
    value = in_zone(local, source_zone)
    return value if target_zone is None else convert(value, target_zone)


_FROM_MAP: dict[str, Callable[[Mapping[str, Any]], Any]] = {
    "date": _date_from_map,
    "localtime": _local_time_from_map,
    "time": _time_from_map,
    "localdatetime": _local_datetime_from_map,
    "datetime": _datetime_from_map,
}
_FROM_STRING: dict[str, Callable[[str], Any]] = {
    "date": parse.parse_date,
    "localtime": parse.parse_local_time,
    "time": parse.parse_time,
    "localdatetime": parse.parse_local_datetime,
    "datetime": parse.parse_datetime,
}


#: Fields that supply the base value for unspecified components. They cannot be null.
_SOURCES = {"date", "time", "datetime", "epochSeconds", "epochMillis", "timezone"}


def non_null_fields(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Drop null fields, so that they take their defaults."""
    named = {name: value for name, value in fields.items() if value is not None}
    if null := _SOURCES & (set(fields) - set(named)):
        fail("TypeError", "InvalidArgumentValue", f"{min(null)} is null")
    return named


def _with_defaults(fields: Mapping[str, Any]) -> dict[str, Any]:
    """A null field takes its minimum, unless there is a base value."""
    if set(fields) & (_SOURCES - {"timezone"}):
        return non_null_fields(fields)
    minimums = dict.fromkeys(_TIME_FIELDS, 0) | {name: 1 for form in _FORMS for name in form}
    return non_null_fields(
        {name: minimums.get(name) if v is None else v for name, v in fields.items()}
    )


_DATED = ("date", "localdatetime", "datetime")


def _check_names(kind: str, fields: Mapping[str, Any]) -> None:
    """Reject fields that the type does not have."""
    allowed = {"timezone"} if kind in ("time", "datetime") else set()
    if kind in _DATED:
        allowed |= {"date", "year", *(name for form in _FORMS for name in form)}
    if kind != "date":
        allowed |= {"time", *_TIME_FIELDS}
    if kind in ("localdatetime", "datetime"):
        allowed.add("datetime")
    if kind == "datetime":
        allowed |= {"epochSeconds", "epochMillis"}
    if unknown := set(fields) - allowed:
        _invalid(f"a {kind} has no {min(unknown)}")


def construct(kind: str, argument: Any) -> Any:
    """Evaluate ``date(...)``, ``time(...)`` and so on for a string, map or temporal value. Null gives null."""
    if argument is None:
        return None
    if isinstance(argument, str):
        return _FROM_STRING[kind](argument)
    if isinstance(argument, dict):
        if "year" in argument and argument["year"] is None:
            return None
        if not argument:
            _invalid(f"a {kind} needs at least one field")
        fields = _with_defaults(argument)
        _check_names(kind, fields)
        return _FROM_MAP[kind](fields)
    if isinstance(argument, Date | LocalTime | Time | LocalDateTime | DateTime):
        has_date, has_time = kind in _DATED, kind != "date"
        if (has_date and date_of(argument) is None) or (has_time and time_of(argument) is None):
            fail("TypeError", "InvalidArgumentValue", f"a {kind} of a value without it")
        selected = (["date"] if has_date else []) + (["time"] if has_time else [])
        return _FROM_MAP[kind](dict.fromkeys(selected, argument))
    fail("TypeError", "InvalidArgumentValue", f"a {kind} of {argument!r}")


_GROUPS = {
    "years": ("months", 12),
    "quarters": ("months", 3),
    "months": ("months", 1),
    "weeks": ("days", 7),
    "days": ("days", 1),
    "hours": ("seconds", 3600),
    "minutes": ("seconds", 60),
    "seconds": ("seconds", 1),
    "milliseconds": ("ns", 10**6),
    "microseconds": ("ns", 10**3),
    "nanoseconds": ("ns", 1),
}


def construct_duration(argument: Any) -> Duration | None:
    if argument is None:
        return None
    if isinstance(argument, str):
        return parse.parse_duration(argument)
    if isinstance(argument, Duration):
        return argument
    if not isinstance(argument, dict):
        fail("TypeError", "InvalidArgumentValue", f"a duration of {argument!r}")
    if not argument:
        _invalid("a duration needs at least one field")
    sums: dict[str, int | float] = {"months": 0, "days": 0, "seconds": 0, "ns": 0}
    for name, number in argument.items():
        if isinstance(number, bool) or not isinstance(number, int | float):
            fail("TypeError", "InvalidArgumentValue", f"{name} must be a number")
        if name not in _GROUPS:
            _invalid(f"a duration has no {name}")
        group, factor = _GROUPS[name]
        sums[group] += number * factor
    return duration_of(*sums.values())
