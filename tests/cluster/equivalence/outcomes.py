"""A common form for statement results from the embedded API and from Bolt."""

import datetime as dt
import re
import struct
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from zoneinfo import ZoneInfo

from tests.embedded.features.scripts import literal

from samyama import types
from samyama.testing.bolt import Structure

__all__ = ["Outcome", "failed", "from_bolt", "succeeded"]

#: A USE prefix shifts error positions.
_POSITION = re.compile(r" ?\(line \d+, column \d+ \(offset: \d+\)\).*", re.DOTALL)


@dataclass(frozen=True)
class Outcome:
    """The columns, the rows in sorted order and the counters of a result, or the code and message of an error."""

    columns: tuple[str, ...] = ()
    rows: tuple[str, ...] = ()
    counters: tuple[tuple[str, int], ...] = ()
    code: str = ""
    message: str = ""


def succeeded(
    columns: Iterable[str], rows: Iterable[Sequence[Any]], counters: Mapping[str, Any]
) -> Outcome:
    counted = sorted((name, n) for name, n in counters.items() if not isinstance(n, bool) and n)
    return Outcome(tuple(columns), tuple(sorted(literal(list(r)) for r in rows)), tuple(counted))


def failed(code: str, message: str) -> Outcome:
    return Outcome(code=code, message=_POSITION.sub("", message))


def from_bolt(value: Any) -> Any:
    """Return a PackStream value as the embedded API would return it."""
    match value:
        case list():
            return [from_bolt(item) for item in value]
        case dict():
            return {key: from_bolt(item) for key, item in value.items()}
        case Structure():
            return _from_structure(chr(value.tag), from_bolt(value.fields))
        case _:
            return value


def _from_structure(tag: str, fields: list[Any]) -> Any:
    match tag, fields:
        case "N", [id, labels, properties, element_id]:
            return types.Node(id, element_id, labels, properties)
        case ("R", [id, _, _, type, properties, element_id, _, _]) | (
            "r",
            [id, type, properties, element_id],
        ):
            return types.Relationship(id, element_id, type, properties, None, None)
        case "P", [nodes, relationships, steps]:
            return _path(nodes, relationships, steps)
        case "i", [seconds, nanoseconds, zone]:
            return types.make_datetime(seconds, nanoseconds, _offset_seconds(seconds, zone), zone)
        case "V", [marker, content]:
            name, letter = _COORDINATES[marker[0]]
            return types.make_vector(
                name, [coordinate for (coordinate,) in struct.iter_unpack(f">{letter}", content)]
            )
        case "I", _:
            return types.make_datetime(fields[0], fields[1], fields[2], None)
        case _:
            return _CONSTRUCTORS[tag](*fields)


_COORDINATES: dict[int, tuple[types.CoordinateType, str]] = {
    0xC8: ("INTEGER8", "b"),
    0xC9: ("INTEGER16", "h"),
    0xCA: ("INTEGER32", "i"),
    0xCB: ("INTEGER64", "q"),
    0xC6: ("FLOAT32", "f"),
    0xC1: ("FLOAT64", "d"),
}
_CONSTRUCTORS: dict[str, Callable[..., Any]] = {
    "D": types.make_date,
    "t": types.make_local_time,
    "T": types.make_time,
    "d": types.make_local_datetime,
    "E": types.Duration,
    "X": types.Point,
    "Y": types.Point,
}


def _offset_seconds(seconds: int, zone: str) -> int:
    offset = dt.datetime.fromtimestamp(seconds, ZoneInfo(zone)).utcoffset()
    return int(offset.total_seconds()) if offset else 0


def _path(
    nodes: list[types.Node], relationships: list[types.Relationship], steps: list[int]
) -> types.Path:
    path = types.Path([nodes[0]], [])
    for signed, target in zip(steps[::2], steps[1::2], strict=True):
        known, ends = relationships[abs(signed) - 1], (path.nodes[-1], nodes[target])
        start, end = ends if signed > 0 else ends[::-1]
        path.relationships.append(
            types.Relationship(known.id, known.element_id, known.type, known, start, end)
        )
        path.nodes.append(nodes[target])
    return path
