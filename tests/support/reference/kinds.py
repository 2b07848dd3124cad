"""Maps values to the names of their Cypher types (CIP2016-06-14, section 2)."""

import math
from typing import Any

from tests.support.reference.graph import Node, Path, Relationship
from tests.support.reference.points import Point
from tests.support.reference.temporal.values import (
    Date,
    DateTime,
    Duration,
    LocalDateTime,
    LocalTime,
    Time,
)

__all__ = ["truncate_float", "is_integer", "is_number", "kind"]

_KINDS: dict[type, str] = {
    type(None): "null",
    bool: "boolean",
    int: "integer",
    float: "float",
    str: "string",
    list: "list",
    dict: "map",
    Node: "node",
    Relationship: "relationship",
    Path: "path",
    Date: "date",
    LocalTime: "localtime",
    Time: "time",
    LocalDateTime: "localdatetime",
    DateTime: "datetime",
    Duration: "duration",
    Point: "point",
}


def kind(value: Any) -> str:
    return _KINDS[type(value)]


def is_number(value: Any) -> bool:
    return type(value) in (int, float)


def is_integer(value: Any) -> bool:
    return type(value) is int


def truncate_float(value: Any) -> Any:
    """Truncate a float where an integer is expected, because some drivers send every number as a float."""
    if type(value) is not float:
        return value
    if not math.isfinite(value):
        return 0 if math.isnan(value) else int(math.copysign(2**63 - 1, value))
    return max(-(2**63), min(2**63 - 1, math.trunc(value)))
