"""Parses temporal values (CIP2015-08-06, 3.2; TCK Temporal2): basic and extended ISO 8601."""

import re
from typing import NoReturn

from tests.support.reference.errors import fail
from tests.support.reference.temporal.calendar import (
    from_ordinal,
    from_quarter,
    from_week,
    from_year_month_day,
)
from tests.support.reference.temporal.fractional import duration_of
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
from tests.support.reference.temporal.zones import (
    offset_at_instant,
    parse_offset,
    resolve_local,
    zone_name,
)

__all__ = [
    "parse_date",
    "parse_datetime",
    "parse_duration",
    "parse_local_datetime",
    "parse_local_time",
    "parse_time",
    "parse_zone",
]

_YEAR = r"(?P<year>[+-]\d{1,9}|\d{4})"
_PLAIN_YEAR = r"(?P<year>\d{4})"
_DATES = [
    re.compile(year + form, re.ASCII)
    for year, form in (
        (_YEAR, r"-(?P<month>\d\d?)-(?P<day>\d\d?)"),
        (_YEAR, r"-(?P<month>\d\d)"),
        (_YEAR, r"-W(?P<week>\d\d?)(?:-(?P<dow>\d))?"),
        (_YEAR, r"-Q(?P<quarter>\d)(?:-(?P<doq>\d\d?))?"),
        (_YEAR, r"-(?P<ordinal>\d{3})"),
        (_PLAIN_YEAR, r"(?P<month>\d\d)(?P<day>\d\d)?"),
        (_YEAR, r"W(?P<week>\d\d?)(?:-?(?P<dow>\d))?"),
        (_YEAR, r"Q(?P<quarter>\d)(?P<doq>\d\d)?"),
        (_PLAIN_YEAR, r"(?P<ordinal>\d{3})"),
        (_YEAR, r""),
    )
]
_TIMES = [
    re.compile(form + r"(?:[.,](?P<f>\d{1,9}))?)?)?", re.ASCII)
    for form in (
        r"(?P<h>\d\d?)(?::(?P<m>\d\d?)(?::(?P<s>\d\d?)",
        r"(?P<h>\d\d)(?:(?P<m>\d\d)(?:(?P<s>\d\d)",
    )
]
_ZONE = re.compile(r"(?P<offset>Z|z|[+-]\d\d(?::?\d\d(?::?\d\d)?)?)?(?:\[(?P<name>[^\]]+)\])?")


def _fail_parse(kind: str, text: str) -> NoReturn:
    fail("SyntaxError", "InvalidArgumentValue", f"'{text}' is not a {kind}")


def _days(text: str) -> int:
    for form in _DATES:
        match = form.fullmatch(text)
        if match is None:
            continue
        parts = {name: int(part) for name, part in match.groupdict().items() if part is not None}
        year = parts["year"]
        if "week" in parts:
            return from_week(year, parts["week"], parts.get("dow", 1))
        if "quarter" in parts:
            return from_quarter(year, parts["quarter"], parts.get("doq", 1))
        if "ordinal" in parts:
            return from_ordinal(year, parts["ordinal"])
        return from_year_month_day(year, parts.get("month", 1), parts.get("day", 1))
    _fail_parse("date", text)


def _time_of_day(text: str, kind: str) -> int:
    match = next(filter(None, (form.fullmatch(text) for form in _TIMES)), None)
    if match is None:
        _fail_parse(kind, text)
    hour, minute, second = (int(match[name] or 0) for name in ("h", "m", "s"))
    if hour > 23 or minute > 59 or second > 59:
        _fail_parse(kind, text)
    fraction = int((match["f"] or "").ljust(9, "0"))
    return (hour * 3600 + minute * 60 + second) * SECOND_NS + fraction


def _split_zone(text: str, kind: str) -> tuple[str, int | None, str | None]:
    """The text before the zone, the offset, the name."""
    match = re.search(r"(?:Z|z|[+-]\d\d(?::?\d\d(?::?\d\d)?)?)?(?:\[[^\]]+\])?$", text)
    assert match is not None, "the pattern matches the empty string"
    zone = _ZONE.fullmatch(match[0])
    if zone is None:
        _fail_parse(kind, text)
    name = None if zone["name"] is None else zone_name(zone["name"])
    offset = None if zone["offset"] is None else parse_offset(zone["offset"])
    return text[: match.start()], offset, name


def parse_zone(text: str) -> int | str:
    """``+01:00`` as seconds, or the name of a zone."""
    offset = parse_offset(text)
    return zone_name(text) if offset is None else offset


def parse_date(text: str) -> Date:
    return Date(_days(text))


def parse_local_time(text: str) -> LocalTime:
    return LocalTime(_time_of_day(text.removeprefix("T"), "local time"))


def parse_time(text: str) -> Time:
    time, offset, name = _split_zone(text, "time")
    if name is not None:
        fail("ArgumentError", "InvalidArgumentValue", "a time without a date has no named zone")
    return Time(_time_of_day(time.removeprefix("T"), "time"), offset or 0)


def _local(text: str, kind: str) -> int:
    date, _, time = text.replace("t", "T").partition("T")
    return _days(date) * DAY_NS + (_time_of_day(time, kind) if time else 0)


def parse_local_datetime(text: str) -> LocalDateTime:
    return LocalDateTime(_local(text, "local datetime"))


def parse_datetime(text: str) -> DateTime:
    date, has_time, time = re.sub("^([^[T]*)t", r"\1T", text).partition("T")
    if has_time:
        time, offset, name = _split_zone(time, "datetime")
        text = f"{date}T{time}"
    else:
        bracket = text.find("[")
        name = None if bracket < 0 else zone_name(text[bracket + 1 : -1])
        text, offset = (text if bracket < 0 else text[:bracket]), None
    local = _local(text, "datetime")
    if name is None:
        return DateTime(local, offset or 0)
    if offset is None:
        return DateTime(*resolve_local(name, local), name)
    # With both, the offset says which instant is meant, and the zone how it is shown.
    instant = local - offset * SECOND_NS
    zone_offset = offset_at_instant(name, instant)
    return DateTime(instant + zone_offset * SECOND_NS, zone_offset, name)


_NUMBER = r"[+-]?\d+(?:[.,]\d+)?"
_DURATION = re.compile(
    rf"([+-])?P(?:({_NUMBER})Y)?(?:({_NUMBER})M)?(?:({_NUMBER})W)?(?:({_NUMBER})D)?"
    rf"(T(?:({_NUMBER})H)?(?:({_NUMBER})M)?(?:([+-]?\d+(?:[.,]\d{{1,9}})?)S)?)?",
    re.IGNORECASE | re.ASCII,
)
_DATE_FORM = re.compile(
    r"([+-])?P(\d{4})(-?)(\d\d)\3(\d\d)(?:T(\d\d)(?::?(\d\d)(?::?(\d\d(?:[.,]\d{1,9})?))?)?)?",
    re.IGNORECASE | re.ASCII,
)


def _number(text: str | None) -> int | float:
    if text is None:
        return 0
    text = text.replace(",", ".")
    return float(text) if "." in text else int(text)


def _seconds(text: str | None) -> tuple[int, int]:
    """Return seconds and nanoseconds, without floating-point rounding."""
    whole, _, fraction = (text or "0").replace(",", ".").partition(".")
    ns = int(fraction.ljust(9, "0"))
    return int(whole), -ns if whole.startswith("-") else ns


def parse_duration(text: str) -> Duration:
    match = _DATE_FORM.fullmatch(text)
    if match is not None:
        sign, years, _, months, days, hours, minutes, seconds = match.groups()
        fields = [years, months, None, days, hours, minutes, seconds]
        for field, maximum in zip((months, days, hours, minutes), (12, 31, 24, 60), strict=True):
            if int(field or 0) > maximum:
                _fail_parse("duration", text)
    else:
        match = _DURATION.fullmatch(text)
        if match is None or text[-1] in "PpTt":
            _fail_parse("duration", text)
        sign, *fields = match.groups()
        del fields[4]
    specified = [field for field in fields if field is not None]
    if any("." in field or "," in field for field in specified[:-1]):
        _fail_parse("duration", text)
    years, months, weeks, days, hours, minutes = map(_number, fields[:6])
    seconds, ns = _seconds(fields[6])
    factor = -1 if sign == "-" else 1
    return duration_of(
        factor * (years * 12 + months),
        factor * (weeks * 7 + days),
        factor * (hours * 3600 + minutes * 60 + seconds),
        factor * ns,
    )
