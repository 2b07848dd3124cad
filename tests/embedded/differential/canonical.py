"""A canonical form for comparing values of the engine and the reference interpreter.

A value is a tuple that begins with its type. Entities carry their number in the generated graph (none if the query
created them), labels and properties. ``-0.0`` is ``0.0`` and NaN is NaN. Unspecified details are ignored: the order
within bags, and float rounding.
"""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from tests.support.reference import graph as reference_graph
from tests.support.reference.points import Point
from tests.support.reference.temporal.values import (
    SECOND_NS,
    Date,
    DateTime,
    Duration,
    LocalDateTime,
    LocalTime,
    Time,
)

from samyama import types

__all__ = ["Canonical", "from_engine", "from_reference", "rows_differ"]

#: Entity id to its number in the generated graph, by "node" and "relationship".
Numbers = Mapping[str, Mapping[int, int]]
Canonical = Any
_SCALARS = {bool: "boolean", int: "integer", str: "string"}


def _scalar(value: Any) -> Canonical:
    if isinstance(value, float):
        return ("float", "NaN") if math.isnan(value) else ("float", value + 0.0)
    return _SCALARS[type(value)], value


def _map(value: Mapping[str, Any], convert: Callable[[Any], Canonical]) -> Canonical:
    return tuple([(key, convert(value[key])) for key in sorted(value)])


def from_engine(value: Any, numbers: Numbers) -> Canonical:
    if kind := _SCALARS.get(type(value)):
        return kind, value

    def convert(item: Any) -> Canonical:
        return from_engine(item, numbers)

    match value:
        case None:
            return ("null",)
        case bool() | int() | float() | str():
            return _scalar(value)
        case list():
            return ("list", *map(convert, value))
        case types.Node():
            number = numbers["node"].get(value.id)
            return "node", number, tuple(sorted(value.labels)), _map(value, convert)
        case types.Relationship():
            number = numbers["relationship"].get(value.id)
            return "relationship", number, value.type, _map(value, convert)
        case types.Path():
            elements = [convert(value.nodes[0])]
            for relationship, node in zip(value.relationships, value.nodes[1:], strict=True):
                elements += [convert(relationship), convert(node)]
            return ("path", *elements)
        case dict():
            return "map", _map(value, convert)
    kind, parts = types.to_parts(value)
    return kind, *parts


def from_reference(value: Any, numbers: Numbers) -> Canonical:
    def convert(item: Any) -> Canonical:
        return from_reference(item, numbers)

    match value:
        case None:
            return ("null",)
        case bool() | int() | float() | str():
            return _scalar(value)
        case list():
            return ("list", *map(convert, value))
        case dict():
            return "map", _map(value, convert)
        case reference_graph.Node():
            number = numbers["node"].get(value.id)
            return "node", number, tuple(sorted(value.labels)), _map(value.properties, convert)
        case reference_graph.Relationship():
            number = numbers["relationship"].get(value.id)
            return "relationship", number, value.type, _map(value.properties, convert)
        case reference_graph.Path():
            return ("path", *map(convert, value.entities()))
        case Date():
            return "date", value.days
        case LocalTime():
            return "local_time", value.ns
        case Time():
            return "time", value.ns, value.offset
        case LocalDateTime():
            return "local_datetime", *divmod(value.ns, SECOND_NS)
        case DateTime():
            return "datetime", *divmod(value.instant, SECOND_NS), value.offset, value.zone
        case Duration():
            return "duration", value.months, value.days, value.seconds, value.nanoseconds
        case Point():
            return "point", value.srid, value.x, value.y, value.z
    raise AssertionError(f"not a reference value: {value!r}")


def as_bag(value: Canonical) -> Canonical:
    """Normalize a list whose order is unspecified."""
    if value[0] != "list":
        return value
    return ("bag", *sorted(value[1:], key=repr))


def _close(a: Canonical, b: Canonical, *, mixed: bool) -> bool:
    """Compare with a float tolerance. With ``mixed``, an integer matches an equal float."""
    if a == b:
        return True
    if not (isinstance(a, tuple) and isinstance(b, tuple)):
        return False
    if len(a) == len(b) == 2 and a[0] in ("float", "integer") and b[0] in ("float", "integer"):
        if a[0] != b[0] and not mixed:
            return False
        if isinstance(a[1], str) or isinstance(b[1], str):
            return False
        return math.isclose(a[1], b[1], rel_tol=1e-9, abs_tol=1e-12)
    if len(a) != len(b):
        return False
    return all(_close(x, y, mixed=mixed) for x, y in zip(a, b, strict=True))


def rows_differ(
    left: Sequence[tuple[Canonical, ...]],
    right: Sequence[tuple[Canonical, ...]],
    *,
    ordered: bool,
    mixed: bool = False,
) -> bool:
    """Compare rows as multisets, or in order."""
    if len(left) != len(right):
        return True
    if ordered:
        pairs = zip(left, right, strict=True)
        return not all(_close(a, b, mixed=mixed) for a, b in pairs)
    ours, theirs = Counter(left), Counter(right)
    if ours == theirs:
        return False
    unmatched = list((theirs - ours).elements())
    for row in (ours - theirs).elements():
        index = next(
            (i for i, other in enumerate(unmatched) if _close(row, other, mixed=mixed)), None
        )
        if index is None:
            return True
        unmatched.pop(index)
    return False
