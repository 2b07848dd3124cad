"""Aggregating functions (openCypher 9, "Aggregating functions"; Neo4j Cypher manual; TCK expressions/aggregation).

Each takes the non-null values of a group.
"""

import math
from collections.abc import Callable
from typing import Any

from tests.support.reference.arithmetic import OPERATORS
from tests.support.reference.errors import fail
from tests.support.reference.kinds import is_number, kind
from tests.support.reference.order import sort_key
from tests.support.reference.temporal.arithmetic import add_durations
from tests.support.reference.temporal.fractional import divide
from tests.support.reference.temporal.values import Duration

__all__ = ["AGGREGATES"]


def _numbers(name: str, values: list[Any]) -> list[Any]:
    for value in values:
        if not is_number(value):
            fail("TypeError", "InvalidArgumentType", f"{name}() of a {kind(value)}")
    return values


def _are_durations(values: list[Any]) -> bool:
    return bool(values) and all(isinstance(value, Duration) for value in values)


def count(values: list[Any]) -> int:
    return len(values)


def collect(values: list[Any]) -> list[Any]:
    return values


def total(values: list[Any]) -> Any:
    if _are_durations(values):
        result = Duration()
        for value in values:
            result = add_durations(result, value)
        return result
    result = 0
    for value in _numbers("sum", values):
        result = OPERATORS["+"](result, value)
    return result


def average(values: list[Any]) -> Any:
    if not values:
        return None
    if _are_durations(values):
        return divide(total(values), len(values))
    numbers = _numbers("avg", values)
    if not all(map(math.isfinite, numbers)):
        return float(sum(numbers)) / len(numbers)
    return math.fsum(numbers) / len(numbers)


def minimum(values: list[Any]) -> Any:
    return min(values, key=sort_key, default=None)


def maximum(values: list[Any]) -> Any:
    return max(values, key=sort_key, default=None)


def _fraction(value: Any) -> float:
    if not is_number(value):
        fail("TypeError", "InvalidArgumentType", f"a percentile of {kind(value)}")
    if not 0 <= value <= 1:
        fail("ArgumentError", "NumberOutOfRange", f"the percentile {value} is not in 0..1")
    return float(value)


def percentile_disc(values: list[Any], percentile: Any) -> Any:
    """Return the smallest value with at least this fraction of the values at or below it."""
    ordered = sorted(_numbers("percentileDisc", values), key=sort_key)
    if not ordered:
        return None
    fraction = _fraction(percentile)
    return ordered[max(0, math.ceil(fraction * len(ordered)) - 1)]


def percentile_cont(values: list[Any], percentile: Any) -> Any:
    """Interpolate linearly between the two nearest values."""
    ordered = sorted(_numbers("percentileCont", values), key=sort_key)
    if not ordered:
        return None
    fraction = _fraction(percentile)
    position = fraction * (len(ordered) - 1)
    low = math.floor(position)
    high = math.ceil(position)
    if low == high:
        return ordered[low]
    return ordered[low] * (high - position) + ordered[high] * (position - low)


def _deviation(values: list[Any], correction: int, name: str) -> float | None:
    numbers = [float(value) for value in _numbers(name, values)]
    if not numbers:
        return None
    if len(numbers) == 1:
        return 0.0
    mean = sum(numbers) / len(numbers)
    return math.sqrt(sum((x - mean) ** 2 for x in numbers) / (len(numbers) - correction))


AGGREGATES: dict[str, Callable[..., Any]] = {
    "count": count,
    "collect": collect,
    "sum": total,
    "avg": average,
    "min": minimum,
    "max": maximum,
    "percentiledisc": percentile_disc,
    "percentilecont": percentile_cont,
    "stdev": lambda values: _deviation(values, 1, "stDev"),
    "stdevp": lambda values: _deviation(values, 0, "stDevP"),
}
