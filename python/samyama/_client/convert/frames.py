"""Converts results to pandas data frames."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from samyama._base.optional import require
from samyama._client.record import Record
from samyama.types import Node, Relationship

if TYPE_CHECKING:
    import pandas

__all__ = ["to_pandas"]

#: A float represents every integer up to this exactly.
_EXACT_INTEGER_MAX = 2**53


def to_pandas(keys: Sequence[str], records: Sequence[Record], *, expand: bool) -> pandas.DataFrame:
    """Return a data frame of all rows, with one column per key.

    Args:
        keys: The names of the columns, in order. They are kept even if there are no rows.
        records: The rows.
        expand: Spread nodes, relationships, lists and maps over several columns, named with dots.
    """
    library = require("pandas", "pandas")
    rows: Sequence[Record | dict[str, Any]] = records
    if not expand:
        frame = library.DataFrame.from_records(
            [tuple(record) for record in records], columns=list(keys)
        )
    else:
        rows = [
            {
                name: plain
                for key, value in record.items()
                for name, plain in _expand_value(key, value)
            }
            for record in records
        ]
        frame = library.DataFrame(rows) if rows else library.DataFrame(columns=list(keys))
    for name, floats in frame.select_dtypes("float").items():
        # pandas converts integers to floats in a column with a null or a float, which would round large ones.
        if (floats.abs() >= _EXACT_INTEGER_MAX).any():
            values = [row.get(name) for row in rows]
            if any(isinstance(value, int) and float(value) != value for value in values):
                frame[name] = library.Series(values, dtype=object)
    result: pandas.DataFrame = frame
    return result


def _expand_value(name: str, value: Any) -> list[tuple[str, Any]]:
    """Return the columns for one value, with the names that Neo4j's driver uses."""
    match value:
        case Node():
            head: list[tuple[str, Any]] = [
                ("element_id", value.element_id),
                ("labels", value.labels),
            ]
            name = f"{name}()"
        case Relationship():
            start, end = value.start_node, value.end_node
            head = [
                ("element_id", value.element_id),
                ("start.element_id", start.element_id if start is not None else None),
                ("end.element_id", end.element_id if end is not None else None),
                ("type", value.type),
            ]
            name = f"{name}->"
        case list():
            return [
                pair
                for i, item in enumerate(value)
                for pair in _expand_value(f"{name}[].{i}", item)
            ]
        case dict():
            return [
                pair for k, item in value.items() for pair in _expand_value(f"{name}{{}}.{k}", item)
            ]
        case _:
            return [(name, value)]
    properties = [(f"prop.{key}", item) for key, item in value.items()]
    return [(f"{name}.{key}", item) for key, item in [*head, *properties]]
