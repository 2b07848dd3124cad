"""Encodes a table or DataFrame parameter as an Arrow stream, without changing or dropping values."""

from __future__ import annotations

import datetime as dt
import sys
from collections.abc import Sized
from functools import partial
from typing import Any

from samyama._base.optional import require

__all__ = ["encode_table"]


def encode_table(source: object) -> bytes:
    """Return an object with ``__arrow_c_stream__`` as a stream that has only types which the engine reads.

    Raises: TypeError: it is not a table, or Cypher has no type for one of its columns.
    """
    name = type(source).__name__
    if not isinstance(source, Sized):
        # A retried transaction would find the stream empty, and write nothing.
        raise TypeError(
            f"a {name} can be read only once; pass pyarrow.table() of it as the parameter"
        )
    arrow = require("pyarrow", "arrow")
    try:
        table = _as_table(arrow, source)
        columns = []
        for key, column in zip(table.column_names, table.columns, strict=True):
            # pyarrow cannot expand a dictionary of string views, so its values are cast first.
            wide = column.cast(_plain_type(arrow, column.type, key, keeps_dictionaries=True))
            columns.append(
                wide.cast(_plain_type(arrow, column.type, key, keeps_dictionaries=False))
            )
        table = arrow.table(columns, names=table.column_names) if columns else table
        table.validate(full=True)
    except (arrow.ArrowException, ValueError) as error:
        raise TypeError(f"this {name} cannot be a parameter: {error}") from error
    sink = arrow.BufferOutputStream()
    with arrow.ipc.new_stream(sink, table.schema) as writer:
        writer.write_table(table)
    return bytes(sink.getvalue())


def _plain_type(arrow: Any, data_type: Any, column: str, *, keeps_dictionaries: bool) -> Any:
    """Return the widest type of the same kind."""
    types = arrow.types
    inner = partial(_plain_type, arrow, column=column, keeps_dictionaries=keeps_dictionaries)
    if types.is_dictionary(data_type):
        values = inner(data_type.value_type)
        return arrow.dictionary(data_type.index_type, values) if keeps_dictionaries else values
    if (
        types.is_list(data_type)
        or types.is_large_list(data_type)
        or types.is_fixed_size_list(data_type)
    ):
        return arrow.large_list(inner(data_type.value_type))
    if types.is_struct(data_type):
        return arrow.struct([(field.name, inner(field.type)) for field in data_type])
    if types.is_timestamp(data_type) and data_type.unit == "s":
        # This cast rejects years outside Cypher's range.
        return arrow.timestamp("ms", data_type.tz)
    kinds = {
        arrow.int64(): [types.is_integer],
        arrow.float64(): [types.is_floating],
        arrow.large_string(): [types.is_string, types.is_large_string, types.is_string_view],
        arrow.large_binary(): [
            types.is_binary,
            types.is_large_binary,
            types.is_binary_view,
            types.is_fixed_size_binary,
        ],
        arrow.date32(): [types.is_date],
        arrow.time64("ns"): [types.is_time],
    }
    for plain, tests in kinds.items():
        if any(test(data_type) for test in tests):
            return plain
    passthrough_tests = (
        types.is_null,
        types.is_boolean,
        types.is_timestamp,
        types.is_duration,
        types.is_interval,
    )
    if any(test(data_type) for test in passthrough_tests):
        return data_type
    raise TypeError(
        f"column `{column}` has the type {data_type}, which Cypher lacks; cast it, for example to a float or a string"
    )


def _as_table(arrow: Any, source: Any) -> Any:
    """Return any object with ``__arrow_c_stream__`` as a table. Raises: ValueError: that would change a value."""
    pandas, polars = sys.modules.get("pandas"), sys.modules.get("polars")
    if pandas is not None and isinstance(source, pandas.DataFrame):
        frame = _with_index(source)
        for name, column in frame.items():
            if column.dtype.name == "object":
                kinds: dict[tuple[object, ...], str] = {}
                for value in column.dropna():
                    _record_kind(value, (name,), kinds)
        if frame.columns.empty:
            # pyarrow would drop the rows.
            return arrow.table({"": arrow.nulls(len(frame))}).select([])
        return arrow.Table.from_pandas(frame, preserve_index=False)
    if (
        polars is not None
        and isinstance(source, polars.DataFrame)
        and polars.Object in source.dtypes
    ):
        raise ValueError("Arrow gets only the addresses of a column with the type Object")
    # Arrow's C interface truncates names at the first NUL.
    return source if isinstance(source, arrow.Table) else arrow.table(source)


def _with_index(frame: Any) -> Any:
    """Turn named index levels into columns. pyarrow would decide this from their values."""
    levels = [name for name in frame.index.names if name is not None]
    for name in levels:
        if name in frame.columns and list(frame[name]) != list(frame.index.get_level_values(name)):
            raise ValueError(f"`{name}` is a column, and an index with other values")
    missing = [name for name in levels if name not in frame.columns]
    return frame.reset_index(missing) if missing else frame


def _record_kind(
    value: Any, path: tuple[object, ...], kinds: dict[tuple[object, ...], str]
) -> None:
    """pyarrow converts each object to the type of the first one at its path, so all must be of one kind."""
    if hasattr(value, "dtype") and value.dtype.kind != "O":
        # All elements of a NumPy array have the same type.
        value = (value[:1] if value.ndim else value).tolist()
    if value is None:
        return
    kind = type(value).__name__
    if isinstance(value, dict):
        for key, item in value.items():
            _record_kind(item, (*path, key), kinds)
    elif isinstance(value, list | tuple) or kind == "ndarray":
        kind = "list"
        for item in value:
            _record_kind(item, (*path, None), kinds)
    elif kind in ("int", "float"):
        kind = "number"
    elif isinstance(value, dt.time) and value.tzinfo is not None:
        raise ValueError(f"column `{path[0]}` has a time with an offset, which Arrow lacks")
    elif getattr(value, "nanosecond", 0) or getattr(value, "nanoseconds", 0):
        raise ValueError(
            f"column `{path[0]}` has nanoseconds, so it needs a dtype other than object"
        )
    elif isinstance(value, dt.datetime):
        kind = "datetime" if value.tzinfo is None else "datetime with a zone"
    if kinds.setdefault(path, kind) != kind:
        raise ValueError(
            f"column `{path[0]}` has a {kinds[path]} and a {kind}; pass its rows as a list of dictionaries"
        )
