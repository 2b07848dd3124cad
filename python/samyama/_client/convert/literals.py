"""Writes values as Cypher text, either for display or as expressions that evaluate to the same value."""

import datetime as dt
import math
import re
from collections.abc import Mapping
from typing import Any
from uuid import UUID

from samyama._base.escaping import quoted_name
from samyama.types import Duration, Node, Path, Point, Relationship, Temporal, Vector

__all__ = ["display", "iso", "literal", "quote_name"]

_PLAIN_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*\Z")
_ESCAPES = {"\\": "\\\\", "'": "\\'", "\n": "\\n", "\r": "\\r", "\t": "\\t"}
_ESCAPED = re.compile(r"[\\'\x00-\x1f\x7f-\x9f\u2028\u2029]")


def quote_name(name: str) -> str:
    """Return a label, type, key or variable as Cypher writes it, in backticks if it needs them.

    >>> quote_name("Person"), quote_name("has space"), quote_name("a`b")
    ('Person', '`has space`', '`a``b`')
    """
    return name if _PLAIN_NAME.match(name) else quoted_name(name)


def quote_string(text: str) -> str:
    """Return a Cypher string literal.

    >>> print(quote_string("it's\\n"))
    'it\\'s\\n'
    """
    return "'" + _ESCAPED.sub(lambda m: _ESCAPES.get(m[0], f"\\u{ord(m[0]):04x}"), text) + "'"


def display(value: Any) -> str:
    """Format a value for display: strings in quotes, entities as patterns, times in ISO 8601.

    >>> display([1, "a", None, {"k": 1.5}])
    "[1, 'a', NULL, {k: 1.5}]"
    """
    match value:
        case Node():
            labels = "".join(f":{quote_name(label)}" for label in sorted(value.labels))
            return f"({labels}{_properties(value, ' ' if labels else '')})"
        case Relationship():
            return f"[:{quote_name(value.type)}{_properties(value, ' ')}]"
        case Path():
            return _path(value)
        case dt.date() | dt.time() | dt.datetime() | Temporal() | Duration():
            return iso(value)
        case _:
            return _format_value(value, display)


def literal(value: Any) -> str:
    """Return a Cypher expression that evaluates to this value.

    Raises: TypeError: entities and byte arrays have no literal.
    """
    match value:
        case dt.datetime() if value.tzinfo is not None:
            return f"datetime({quote_string(iso(value))})"
        case dt.datetime():
            return f"localdatetime({quote_string(iso(value))})"
        case dt.date():
            return f"date({quote_string(iso(value))})"
        case dt.time():
            function = "time" if value.tzinfo is not None else "localtime"
            return f"{function}({quote_string(iso(value))})"
        case Temporal():
            function = value.kind.replace("_", "")
            return f"{function}({quote_string(iso(value))})"
        case Duration():
            return f"duration({quote_string(iso(value))})"
        case float() if not math.isfinite(value):
            return f"({0 if math.isnan(value) else math.copysign(1, value)} / 0.0)"
        case bytes() | Node() | Relationship() | Path():
            raise TypeError(f"a {type(value).__name__.lower()} has no literal in Cypher")
        case _:
            return _format_value(value, literal)


def _format_value(value: Any, inner: Any) -> str:
    match value:
        case None:
            return "NULL"
        case bool():
            return "true" if value else "false"
        case int():
            return str(value)
        case float():
            return _float(value)
        case str():
            return quote_string(value)
        case bytes():
            return f"0x{value.hex()}"
        case Point():
            return _point(value)
        case Vector(coordinate_type=name, coordinates=numbers):
            return f"vector({_format_value(list(numbers), inner)}, {len(numbers)}, {name})"
        case UUID():
            return f"uuid('{value}')"
        case list():
            return f"[{', '.join(map(inner, value))}]"
        case Mapping():
            pairs = ", ".join(f"{quote_name(key)}: {inner(item)}" for key, item in value.items())
            return f"{{{pairs}}}"
        case _:
            raise TypeError(f"a {type(value).__name__} is not a Cypher value")


def _float(value: float) -> str:
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "Infinity" if value > 0 else "-Infinity"
    return repr(value)


def _point(point: Point) -> str:
    z = "" if point.z is None else f", z: {_float(point.z)}"
    return f"point({{srid: {point.srid}, x: {_float(point.x)}, y: {_float(point.y)}{z}}})"


def _properties(entity: Mapping[str, Any], before: str) -> str:
    # Sorted by name, because the order in which properties are stored has no meaning.
    return f"{before}{_format_value(dict(sorted(entity.items())), display)}" if entity else ""


def _path(path: Path) -> str:
    text = display(path.nodes[0])
    for index, relationship in enumerate(path.relationships):
        backward = relationship.start_node != path.nodes[index]
        text += f"{'<-' if backward else '-'}{display(relationship)}{'-' if backward else '->'}"
        text += display(path.nodes[index + 1])
    return text


# ------------------------------------------------------------------------------------------------- times


def iso(value: dt.date | dt.time | dt.datetime | Temporal | Duration) -> str:
    """Return a lossless ISO 8601 string, with any time zone name in brackets.

    >>> iso(Duration(14, 3, 7325, 500_000_000))
    'P1Y2M3DT2H2M5.5S'
    """
    match value:
        case Duration():
            return _duration(value)
        case Temporal():
            return _temporal(value)
        case dt.datetime():
            name = getattr(value.tzinfo, "key", None)
            zone = f"[{name}]" if name else ""
            return _compact_iso(value) + zone
        case dt.time():
            return _compact_iso(value)
        case _:
            return value.isoformat()


def _compact_iso(value: dt.time | dt.datetime) -> str:
    """Return the text that Cypher's toString() gives: half a second is ``.5``, UTC is ``Z``."""
    text = re.sub(r"\.\d+", lambda digits: digits[0].rstrip("0"), value.isoformat())
    return text.removesuffix("+00:00") + "Z" if text.endswith("+00:00") else text


def _fraction(nanoseconds: int) -> str:
    return f".{nanoseconds:09d}".rstrip("0") if nanoseconds else ""


def _duration(value: Duration) -> str:
    years, months = _split(value.months, 12)
    total = value.seconds * 1_000_000_000 + value.nanoseconds
    hours, rest = _split(total, 3_600_000_000_000)
    minutes, rest = _split(rest, 60_000_000_000)
    date = "".join(
        f"{n}{unit}" for n, unit in ((years, "Y"), (months, "M"), (value.days, "D")) if n
    )
    time = "".join(f"{n}{unit}" for n, unit in ((hours, "H"), (minutes, "M")) if n)
    if rest:
        seconds, part = divmod(abs(rest), 1_000_000_000)
        time += f"{'-' if rest < 0 else ''}{seconds}{_fraction(part)}S"
    return f"P{date}{'T' + time if time else ''}" if date or time else "PT0S"


def _split(number: int, by: int) -> tuple[int, int]:
    """Divide, rounding towards zero, so that quotient and remainder both have the number's sign."""
    quotient, rest = divmod(abs(number), by)
    return (-quotient, -rest) if number < 0 else (quotient, rest)


def _civil_date(days: int) -> str:
    """Return a date of the proleptic Gregorian calendar. Years outside 0 to 9999 have a sign."""
    # The calendar repeats every 400 years, which have 146,097 days.
    cycles, days = divmod(days, 146_097)
    date = dt.date(1970, 1, 1) + dt.timedelta(days)
    year = date.year + 400 * cycles
    sign = "-" if year < 0 else "+" if year > 9999 else ""
    return f"{sign}{abs(year):04d}-{date:%m-%d}"


def _clock(seconds: int, nanoseconds: int) -> str:
    return (
        f"{seconds // 3600:02d}:{seconds // 60 % 60:02d}:{seconds % 60:02d}{_fraction(nanoseconds)}"
    )


def _offset(seconds: int) -> str:
    if seconds == 0:
        return "Z"
    hours, rest = divmod(abs(seconds), 3600)
    text = f"{'-' if seconds < 0 else '+'}{hours:02d}:{rest // 60:02d}"
    return text + (f":{rest % 60:02d}" if rest % 60 else "")


def _temporal(value: Temporal) -> str:
    offset = value.offset_seconds or 0
    match value.kind:
        case "date":
            return _civil_date(value.days)
        case kind:
            local = value.seconds + (offset if kind == "datetime" else 0)
            text = f"{_civil_date(local // 86_400)}T{_clock(local % 86_400, value.nanoseconds)}"
            if kind == "local_datetime":
                return text
            return text + _offset(offset) + (f"[{value.zone}]" if value.zone else "")
