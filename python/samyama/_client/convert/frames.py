"""Converts results to pandas data frames."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from samyama._base.optional import require
from samyama._client.convert.arrow import read_table
from samyama._client.record import Record
from samyama._core import FrameBuilder
from samyama.types import Node, Relationship

if TYPE_CHECKING:
    import pandas

__all__ = ["build", "expanded", "require_libraries"]


def require_libraries() -> tuple[Any, Any]:
    return require("pandas", "pandas"), require("pyarrow", "pandas")


def build(heads: Mapping[str, list[Any]], builder: FrameBuilder) -> pandas.DataFrame:
    """Return a frame whose columns have the values in ``heads``, followed by those in ``builder``."""
    library, _ = require_libraries()
    columns = (
        library.Series(values, dtype=object) if stream is None else _native_column(stream, values)
        for stream, values in builder.finish(list(heads.values()))
    )
    frame: pandas.DataFrame = library.DataFrame(dict(zip(heads, columns, strict=True)), copy=False)
    return frame


def expanded(keys: Sequence[str], records: Sequence[Record]) -> pandas.DataFrame:
    """Return a frame that spreads nodes, relationships, lists and maps over several columns."""
    rows = [
        dict(pair for item in record.items() for pair in _expand_value(*item)) for record in records
    ]
    names = dict.fromkeys(name for row in rows for name in row) if rows else keys
    heads = {name: [row.get(name) for row in rows] for name in names}
    return build(heads, FrameBuilder(len(heads))).reindex(range(len(rows)))


def _native_column(stream: bytes, sample: Any) -> Any:
    library, arrow = require_libraries()
    column = read_table(stream).column(0)
    dtypes = {arrow.date32(): library.ArrowDtype(arrow.date32())}
    if column.null_count:
        dtypes |= {arrow.int64(): library.Int64Dtype(), arrow.bool_(): library.BooleanDtype()}
    # Arrow's memory is read-only, and users expect to modify a frame.
    series = column.to_pandas(types_mapper=dtypes.get).copy()
    if arrow.types.is_list(column.type):
        return series.map(lambda array: array.copy(), na_action="ignore")
    zone = getattr(sample, "tzinfo", None)
    return series if zone is None else series.dt.tz_convert(zone)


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
