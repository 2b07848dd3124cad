"""Translates column predicates to Cypher, with the semantics of Spark SQL."""

import datetime as dt
import math
from typing import Any, NamedTuple

import pyarrow as pa

from samyama._transfer.parquet.columns import Column

__all__ = ["Filter", "condition"]

_COMPARISONS = ("=", "<", "<=", ">", ">=")
_STRING_OPERATORS = ("STARTS WITH", "ENDS WITH", "CONTAINS")
_PYTHON_TYPES = {
    pa.int64(): int,
    pa.float64(): float,
    pa.bool_(): bool,
    pa.string(): str,
    pa.date32(): dt.date,
    pa.timestamp("us"): dt.datetime,
    pa.timestamp("us", "UTC"): dt.datetime,
}


class Filter(NamedTuple):
    """A condition on a column. As in Spark, NaN is greater than all other numbers, and no comparison holds for null.

    Attributes:
        column: The name of the column.
        operator: ``=``, ``<``, ``<=``, ``>``, ``>=``, ``IN``, ``STARTS WITH``, ``ENDS WITH``, ``CONTAINS`` or
            ``IS NULL``.
        value: A value of the column's type, other than NaN. For ``IN``, a list of such values.
        is_negated: Whether to negate the condition.

    Examples:
        >>> Filter("born", "<", 1900).is_negated
        False
    """

    column: str
    operator: str
    value: Any = None
    is_negated: bool = False


def condition(filter: Filter, column: Column, parameter: str) -> str | None:
    """Return a predicate that reads the filter's value from ``parameter``, or None if Cypher has no equivalent."""
    cell, operator = column.expression, filter.operator
    if operator == "IS NULL":
        return f"({cell}) IS {'NOT NULL' if filter.is_negated else 'NULL'}"
    if operator not in (
        *_COMPARISONS,
        "IN",
        *(_STRING_OPERATORS if column.type == pa.string() else ()),
    ):
        return None
    if operator == "IN" and not (isinstance(filter.value, list) and filter.value):
        return None
    if not all(
        _is_comparable(value, column)
        for value in (filter.value if operator == "IN" else [filter.value])
    ):
        return None
    text = f"({cell}) {operator} ${parameter}"
    if column.type == pa.float64() and operator in (">", ">="):
        text = f"{text} OR isNaN({cell})"
    return f"NOT ({text})" if filter.is_negated else text


def _is_comparable(value: Any, column: Column) -> bool:
    if type(value) is not _PYTHON_TYPES.get(column.type):
        return False
    if isinstance(value, dt.datetime):
        # In Cypher, the same instant in a different zone is a different value.
        return value.tzinfo is (dt.UTC if column.type.tz else None)
    return not (isinstance(value, float) and math.isnan(value))
