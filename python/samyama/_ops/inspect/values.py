"""Reads property values: as native Python types where possible, otherwise as structs of the on-disk fields.

``docs/format/effects.md`` describes the format.
"""

import struct
from typing import Any
from uuid import UUID

import msgspec

from samyama._ops.inspect.cursor import Cursor

__all__ = [
    "Date",
    "DateTime",
    "Duration",
    "LocalDateTime",
    "LocalTime",
    "NodeReference",
    "Path",
    "Point",
    "RelationshipReference",
    "Time",
    "Value",
    "Vector",
    "read_value",
    "show_value",
]

DEPTH_MAX = 64

#: None, bool, int, float, str, bytes, UUID, list, dict (sorted by the UTF-8 of its keys), or one of the
#: classes below.
Value = Any


class _Fields(msgspec.Struct, frozen=True):
    """Base class of values that Python has no type for."""


class NodeReference(_Fields, frozen=True):
    id: int


class RelationshipReference(_Fields, frozen=True):
    id: int


class Path(_Fields, frozen=True):
    start: int
    #: For each step: the relationship's id, whether it is followed forward, and the next node's id.
    steps: tuple[tuple[int, bool, int], ...]


class Date(_Fields, frozen=True):
    days: int


class LocalTime(_Fields, frozen=True):
    nanoseconds: int


class Time(_Fields, frozen=True):
    nanoseconds: int
    offset_seconds: int


class LocalDateTime(_Fields, frozen=True):
    seconds: int
    nanoseconds: int


class DateTime(_Fields, frozen=True):
    seconds: int
    nanoseconds: int
    offset_seconds: int
    #: The name of the time zone; None if there is only an offset.
    zone: str | None


class Duration(_Fields, frozen=True):
    months: int
    days: int
    seconds: int
    nanoseconds: int


class Point(_Fields, frozen=True):
    srid: int
    coordinates: tuple[float, ...]


class Vector(_Fields, frozen=True):
    #: The position of the type in the list: integers of 8, 16, 32 and 64 bits, floats of 32 and 64 bits.
    coordinate_type: int
    #: The coordinates in big-endian byte order.
    content: bytes


def read_value(cursor: Cursor, depth: int = 0) -> Value:
    """Read one value. Raises: Corruption."""
    if depth > DEPTH_MAX:
        raise cursor.corruption(f"a value nested more than {DEPTH_MAX} deep")
    tag = cursor.u8()
    if tag == 5:
        return cursor.text()
    if tag == 3:
        return cursor.int_()
    match tag:
        case 0:
            return None
        case 1 | 2:
            return tag == 2
        case 4:
            return cursor.f64()
        case 6:
            return cursor.take(cursor.count())
        case 7:
            return [read_value(cursor, depth + 1) for _ in range(cursor.count())]
        case 8:
            pairs = [(cursor.text(), read_value(cursor, depth + 1)) for _ in range(cursor.count())]
            return dict(sorted(pairs, key=lambda pair: pair[0].encode()))
        case 9:
            return NodeReference(cursor.uint())
        case 10:
            return RelationshipReference(cursor.uint())
        case 11:
            start, steps = cursor.uint(), cursor.count()
            return Path(
                start,
                tuple((cursor.uint(), cursor.u8() != 0, cursor.uint()) for _ in range(steps)),
            )
        case 12:
            return Date(cursor.int_())
        case 13:
            return LocalTime(cursor.uint())
        case 14:
            return Time(cursor.uint(), cursor.int_())
        case 15:
            return LocalDateTime(cursor.int_(), cursor.uint())
        case 16:
            return _read_date_time(cursor)
        case 17:
            return Duration(cursor.int_(), cursor.int_(), cursor.int_(), cursor.int_())
        case 18:
            srid, dimensions = cursor.uint(), cursor.u8()
            if dimensions not in (2, 3):
                raise cursor.corruption(f"a point of {dimensions} dimensions")
            return Point(srid, tuple(cursor.f64() for _ in range(dimensions)))
        case 20:
            return [
                number for (number,) in struct.iter_unpack("<f", cursor.take(4 * cursor.count()))
            ]
        case 21:
            return Vector(cursor.u8(), cursor.take(cursor.count()))
        case 22:
            return UUID(bytes=cursor.take(16))
    raise cursor.corruption(f"unknown value tag {tag}")


def _read_date_time(cursor: Cursor) -> DateTime:
    seconds, nanoseconds = cursor.int_(), cursor.uint()
    name = cursor.text() if cursor.variant((False, True), "zone tag") else None
    return DateTime(seconds, nanoseconds, cursor.int_(), name)


def show_value(value: Value) -> str:
    """Format a value for display, as a Cypher literal if possible."""
    match value:
        case None:
            return "null"
        case bool():
            return str(value).lower()
        case str():
            escaped = value.replace("\\", "\\\\").replace("'", "\\'").replace("\n", "\\n")
            return f"'{escaped}'"
        case bytes():
            return f"bytes {value.hex()}"
        case list():
            return "[" + ", ".join(map(show_value, value)) + "]"
        case dict():
            return (
                "{" + ", ".join(f"{key}: {show_value(item)}" for key, item in value.items()) + "}"
            )
        case UUID():
            return f"uuid('{value}')"
        case Vector(coordinate_type=number, content=content) if number < 6:
            numbers = [
                coordinate for (coordinate,) in struct.iter_unpack(">" + "bhiqfd"[number], content)
            ]
            return f"vector({numbers})"
    return repr(value)
