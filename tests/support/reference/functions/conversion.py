"""Conversions between types (openCypher 9, "Scalar functions"; Neo4j Cypher manual; TCK expressions/typeConversion)."""

import math
import re
from collections.abc import Callable
from fractions import Fraction
from typing import Any, NoReturn

from tests.support.reference.errors import CypherFailure, fail
from tests.support.reference.formatting import format_float
from tests.support.reference.kinds import is_integer, is_number, kind, truncate_float
from tests.support.reference.points import NAMES, Point
from tests.support.reference.temporal.format import format_temporal
from tests.support.reference.temporal.values import (
    Date,
    DateTime,
    Duration,
    LocalDateTime,
    LocalTime,
    Time,
)

__all__ = ["FUNCTIONS", "to_string"]

_FLOAT = re.compile(r"\s*([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)[dDfF]?\s*$", re.ASCII)
_INTEGER = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?", re.ASCII)


def _type_error(name: str, value: Any) -> NoReturn:
    fail("TypeError", "InvalidArgumentValue", f"{name}({kind(value)})")


def to_boolean(value: Any) -> bool | None:
    if isinstance(value, bool):
        return value
    if isinstance(value, str):
        return {"true": True, "false": False}.get(value.strip().lower())
    if is_integer(value):
        return bool(value != 0)
    _type_error("toBoolean", value)


def to_integer(value: Any) -> int | None:
    if isinstance(value, bool):
        return int(value)
    if isinstance(value, int):
        return value
    if isinstance(value, float):
        return int(truncate_float(value))
    if isinstance(value, str):
        if _INTEGER.fullmatch(value) is None:
            return None
        # Parse the digits, because a float cannot represent every integer. A four-digit exponent alone decides the
        # result.
        mantissa, _, exponent = value.lower().partition("e")
        if abs(int(exponent or 0)) > 999 and Fraction(mantissa) != 0:
            value = "0" if int(exponent) < 0 else "1e999"
        number = math.trunc(Fraction(mantissa if Fraction(mantissa) == 0 else value))
        if not -(2**63) <= number < 2**63:
            fail("TypeError", "InvalidArgumentValue", f"'{value}' does not fit into 64 bits")
        return number
    _type_error("toInteger", value)


def to_float(value: Any) -> float | None:
    if is_number(value):
        return float(value)
    if isinstance(value, str):
        match = _FLOAT.match(value)
        return None if match is None else float(match[1])
    _type_error("toFloat", value)


def _coordinate(value: float) -> str:
    return format_float(value)


def to_string(value: Any) -> str:
    match value:
        case bool():
            return "true" if value else "false"
        case str():
            return value
        case int():
            return str(value)
        case float():
            return format_float(value)
        case Date() | LocalTime() | Time() | LocalDateTime() | DateTime() | Duration():
            return format_temporal(value)
        case Point():
            axes = {"x": value.x, "y": value.y} | ({} if value.z is None else {"z": value.z})
            fields = ", ".join(f"{name}: {_coordinate(number)}" for name, number in axes.items())
            return f"point({{{fields}, crs: '{NAMES[value.srid]}'}})"
    _type_error("toString", value)


def _or_null(function: Callable[[Any], Any]) -> Callable[[Any], Any]:
    def apply(value: Any) -> Any:
        try:
            return function(value)
        except CypherFailure:
            return None

    return apply


def _elementwise(name: str, function: Callable[[Any], Any]) -> Callable[[Any], Any]:
    def apply(values: Any) -> list[Any]:
        if not isinstance(values, list):
            _type_error(name, values)
        return [None if value is None else _or_null(function)(value) for value in values]

    return apply


_ALL = {
    "toboolean": to_boolean,
    "tointeger": to_integer,
    "tofloat": to_float,
    "tostring": to_string,
}

#: All of these propagate null.
FUNCTIONS: dict[str, Callable[..., Any]] = {
    **_ALL,
    **{f"{name}ornull": _or_null(function) for name, function in _ALL.items()},
    **{f"{name}list": _elementwise(f"{name}list", function) for name, function in _ALL.items()},
}
