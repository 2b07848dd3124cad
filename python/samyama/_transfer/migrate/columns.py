"""Converts the values of properties to the columns that the encoder of ``samyama import`` reads, without loss.

A column has values of one *kind*: a type of the encoder, such as ``datetime``, a list, such as ``datetime[]``, or a
vector, such as ``vector of FLOAT32``.
"""

from __future__ import annotations

import datetime as dt
from array import array
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import accumulate, chain
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

from samyama._transfer.importer.encoder import Buffers
from samyama.types import Duration, Point, Temporal, Vector

__all__ = ["NoProperty", "common_kind", "kind_of", "to_buffers"]

_EPOCH = dt.date(1970, 1, 1)
_EPOCH_DAY = _EPOCH.toordinal()
_DAY_S, _SECOND_NS = 86_400, 1_000_000_000
#: The calendar repeats itself after 400 years.
_CYCLE_YEARS, _CYCLE_DAYS = 400, 146_097
#: The Python types whose values all have the same kind.
_KINDS: dict[type, str] = {
    int: "integer",
    float: "float",
    bool: "boolean",
    str: "string",
    bytes: "bytes",
    dt.date: "date",
    Duration: "duration",
    Point: "point",
    UUID: "uuid",
}
_VECTOR = "vector of "


class NoProperty(Exception):
    """A value cannot be a property. The message says what it is."""


def kind_of(value: Any) -> str:
    """Raises: NoProperty.

    >>> kind_of(1), kind_of([dt.time(12), Temporal("local_time", nanoseconds=1)])
    ('integer', 'localtime[]')
    """
    own = type(value)
    if kind := _KINDS.get(own):
        return kind
    if own is dt.datetime or own is dt.time:
        return own.__name__ if value.tzinfo else f"local{own.__name__}"
    if own is Temporal:
        return str(value.kind).replace("_", "")
    if own is Vector:
        return _VECTOR + str(value.coordinate_type)
    if own is list:
        # An empty list has no type, so any kind of list gives the same value.
        kind, *others = set(map(kind_of, value)) or {"string"}
        if others or kind.endswith("[]") or kind.startswith(_VECTOR):
            raise NoProperty(f"a list of {' and '.join(sorted([kind, *others]))}")
        return f"{kind}[]"
    if own is dict and "originalType" in value:
        # Neo4j sends this map in place of a value that the version of Bolt does not have.
        raise NoProperty(f"a {value['originalType']}")
    raise NoProperty("null" if value is None else f"a {own.__name__}")


def common_kind(values: Sequence[Any]) -> str | None:
    """Return the kind of all values if their Python types show that they have the same, which is fast."""
    own, *others = set(map(type, values))
    if own is list and not others:
        items = set(map(type, chain.from_iterable(values)))
        kind = _KINDS.get(items.pop()) if len(items) == 1 else None
        return kind and f"{kind}[]"
    return None if others else _KINDS.get(own)


def to_buffers(name: str, kind: str, values: Sequence[Any]) -> Buffers:
    """Return values of one kind as a column. ``name`` is for messages."""
    if kind.endswith("[]"):
        items = to_buffers(name, kind[:-2], list(chain.from_iterable(values)))
        return Buffers(name, items.kind, None, offsets=_offsets(values), items=(items,))
    if kind.startswith(_VECTOR):
        coordinate_type = kind.removeprefix(_VECTOR)
        of_lists = "float[]" if coordinate_type.startswith("FLOAT") else "integer[]"
        lists = to_buffers(name, of_lists, [vector.coordinates for vector in values])
        return replace(lists, coordinate_type=coordinate_type)
    if kind in ("integer", "boolean", "float", "date"):
        numbers = map(_days, values) if kind == "date" else values
        return Buffers(name, kind, None, array("d" if kind == "float" else "q", numbers).tobytes())
    texts = map(_TEXTS[kind], values) if kind in _TEXTS else values
    cells = values if kind == "bytes" else list(map(str.encode, texts))
    return Buffers(name, kind, None, b"".join(cells), _offsets(cells))


def _offsets(cells: Iterable[Any]) -> bytes:
    return array("I", accumulate(map(len, cells), initial=0)).tobytes()


def _days(value: dt.date | Temporal) -> int:
    return value.days if isinstance(value, Temporal) else value.toordinal() - _EPOCH_DAY


def _instant_text(value: dt.datetime | dt.time | Temporal) -> str:
    """The text has the offset as well as the zone, because a clock shows some times twice."""
    if not isinstance(value, Temporal):
        zone = value.tzinfo
        return f"{value.isoformat()}[{zone.key}]" if type(zone) is ZoneInfo else value.isoformat()
    offset, has_date = value.offset_seconds, value.kind.endswith("datetime")
    days, seconds = divmod(value.seconds + (offset or 0) * has_date, _DAY_S)
    text = f"{_clock_text(seconds)}.{value.nanoseconds:09}"
    if has_date:
        cycles, days = divmod(days, _CYCLE_DAYS)
        date = dt.date.fromordinal(_EPOCH_DAY + days)
        text = f"{date.year + cycles * _CYCLE_YEARS:+05}{date.isoformat()[4:]}T{text}"
    if offset is not None:
        text += ("-" if offset < 0 else "+") + _clock_text(abs(offset))
    return f"{text}[{value.zone}]" if value.zone else text


def _clock_text(seconds: int) -> str:
    return f"{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"


def _duration_text(value: Duration) -> str:
    total_ns = value.seconds * _SECOND_NS + value.nanoseconds
    seconds, nanoseconds = divmod(abs(total_ns), _SECOND_NS)
    return f"P{value.months}M{value.days}DT{'-' * (total_ns < 0)}{seconds}.{nanoseconds:09}S"


def _point_text(value: Point) -> str:
    z = "" if value.z is None else f",z:{value.z!r}"
    return f"{{srid:{value.srid},x:{value.x!r},y:{value.y!r}{z}}}"


_TEXTS: dict[str, Callable[[Any], str]] = {
    "localtime": _instant_text,
    "time": _instant_text,
    "localdatetime": _instant_text,
    "datetime": _instant_text,
    "duration": _duration_text,
    "point": _point_text,
    "uuid": str,
}
