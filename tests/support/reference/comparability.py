"""Comparability, as in ``<``, ``<=``, ``>``, ``>=`` (CIP2016-06-14, "Comparability"; TCK Comparison2).

Values of different types cannot be compared (null), except integers with floats. NaN compares false with every
number. Lists compare element by element; a missing element is less than any. As in Neo4j, maps compare by size, keys
and values, and entities by id. Durations and points have no order: the result is null, except that a value is ``<=``
itself.
"""

import math
from typing import Any

from tests.support.reference.equality import equals
from tests.support.reference.kinds import is_number, kind
from tests.support.reference.order import compare
from tests.support.reference.truth import Truth

__all__ = ["less_or_equal", "less"]


def less(left: Any, right: Any) -> Truth:
    if is_number(left) and is_number(right):
        return bool(left < right)
    order = _compare(left, right)
    return None if order is None else order < 0


def less_or_equal(left: Any, right: Any) -> Truth:
    if is_number(left) and is_number(right):
        return bool(left <= right)
    order = _compare(left, right)
    if order is None:
        return equals(left, right) or None
    return order <= 0


def _compare(left: Any, right: Any) -> int | None:
    """-1, 0, 1; None if the two cannot be compared."""
    if is_number(left) and is_number(right):
        return None if math.isnan(left) or math.isnan(right) else compare(left, right)
    if kind(left) != kind(right) or kind(left) in ("null", "duration", "point"):
        return None
    if isinstance(left, dict):
        return _compare(_as_list(left), _as_list(right))
    if isinstance(left, list):
        for a, b in zip(left, right, strict=False):
            if not equals(a, b):
                return _compare(a, b)
    return compare(left, right)


def _as_list(entries: dict[str, Any]) -> list[Any]:
    keys = sorted(entries)
    return [len(keys), keys, [entries[key] for key in keys]]
