"""Encodes a table or DataFrame parameter as an Arrow stream, without changing or dropping values."""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from numbers import Real
from typing import Any
from uuid import UUID

from samyama._base.optional import require

__all__ = ["as_table", "encode_table"]


#: The columns of Python objects, by name.
Objects = list[tuple[str, list[Any]]]

#: The engine decodes one batch at a time, which bounds its temporary memory.
_BATCH_ROWS = 4_096
#: The objects that Arrow converts without loss, unless a column mixes them. Subclasses come first.
_FAMILIES = (bool, Real, Decimal, str, bytes | bytearray, UUID, datetime, date, time, timedelta)
_USE_STRINGS = "convert it to strings, and declare its type in the name"


def encode_table(source: object) -> tuple[bytes, Objects]:
    """Return an object with ``__arrow_c_stream__`` as a stream that has only types which the engine reads.

    Columns of objects are returned separately, because pyarrow would coerce them to one type.

    Raises: TypeError: it is not a table, or Cypher has no type for one of its columns.
    """
    name = type(source).__name__
    if not isinstance(source, Sized):
        # A retried transaction would find the stream empty, and write nothing.
        raise TypeError(
            f"a {name} can be read only once; pass pyarrow.table() of it as the parameter"
        )
    arrow = require("pyarrow", "arrow")
    objects: Objects = []
    try:
        table = as_table(arrow, source, objects)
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
        writer.write_table(table, _BATCH_ROWS)
    return bytes(sink.getvalue()), objects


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
        arrow.float32(): [types.is_float16],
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
        types.is_float32,
        types.is_float64,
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


def as_table(
    arrow: Any,
    source: Any,
    objects: Objects | None = None,
    is_ignored: Callable[[str], bool] = lambda _: False,
) -> Any:
    """Return a dictionary of columns, or any object with ``__arrow_c_stream__``, as a table.

    Columns of Python objects are appended to ``objects`` instead. Without that list, Arrow infers their types.

    Raises: ValueError: that would change a value.
    """
    pandas, polars = sys.modules.get("pandas"), sys.modules.get("polars")
    if pandas is not None and isinstance(source, pandas.DataFrame):
        frame = _with_index(source)
        return _from_columns(arrow, frame.items(), len(frame), objects, is_ignored)
    if isinstance(source, Mapping):
        return _from_columns(
            arrow, source.items(), len(next(iter(source.values()), ())), objects, is_ignored
        )
    if (
        polars is not None
        and isinstance(source, polars.DataFrame)
        and polars.Object in source.dtypes
    ):
        raise ValueError("Arrow gets only the addresses of a column with the type Object")
    # Arrow's C interface truncates names at the first NUL.
    return source if isinstance(source, arrow.Table) else arrow.table(source)


def _from_columns(
    arrow: Any,
    columns: Iterable[tuple[Any, Any]],
    row_count: int,
    objects: Objects | None,
    is_ignored: Callable[[str], bool],
) -> Any:
    # A table that is created without columns would have no rows.
    table = arrow.table({"": arrow.nulls(row_count)}).select([])
    for name, given in ((str(name), given) for name, given in columns if not is_ignored(str(name))):
        column = given.sparse.to_dense() if hasattr(given, "sparse") else given
        values = _as_objects(column)
        if values is not None and objects is not None:
            objects.append((name, values))
            continue
        try:
            array = (
                arrow.array(column, from_pandas=True)
                if values is None
                else _from_objects(arrow, values)
            )
            table = table.append_column(name, array)
        except (arrow.ArrowException, OverflowError, ValueError) as error:
            raise ValueError(f"column `{name}`: {error}") from error
    return table


def _as_objects(column: Any) -> list[Any] | None:
    """Return the values of a column, unless it has a type of its own."""
    if isinstance(column, list | tuple):
        return list(column)
    dtype = getattr(column, "dtype", None)
    if (categories := getattr(dtype, "categories", None)) is not None:
        dtype = getattr(categories, "dtype", None)
    if getattr(dtype, "name", None) != "object":
        return None
    return list(column.to_numpy(object, na_value=None) if hasattr(column, "to_numpy") else column)


def _from_objects(arrow: Any, values: Any) -> Any:
    """Arrow would silently coerce the values to the type of the first. Raises: ValueError."""
    # Cells such as those of `groupby().unique()` are pandas arrays, which Arrow rejects.
    values = [
        value.to_numpy(object, na_value=None)
        if hasattr(value, "to_numpy") and hasattr(value, "__len__")
        else value
        for value in values
    ]
    scalars = list(_scalars(values))
    kinds = set(map(type, scalars))
    families = {_family(kind) for kind in kinds}
    if len(families) > 1:
        raise ValueError(f"it mixes the types {', '.join(sorted(kind.__name__ for kind in kinds))}")
    if families & {datetime, time}:
        zones = {str(value.tzinfo) for value in scalars}
        if len(zones) > 1 or (time in families and scalars[0].tzinfo):
            raise ValueError(f"its time zones would be lost; {_USE_STRINGS}")
    if families & {datetime, timedelta} and any(
        getattr(value, "nanosecond", 0) or getattr(value, "nanoseconds", 0) for value in scalars
    ):
        raise ValueError(
            "its nanoseconds would be lost; convert it with pandas.to_datetime or to_timedelta"
        )
    # Without `from_pandas`, NaN in a list stays a number.
    return arrow.array(values)


def _scalars(values: Iterable[Any]) -> Iterator[Any]:
    """Flatten lists, and skip nulls and typed NumPy values. The driver's points and durations subclass ``tuple``."""
    for value in values:
        is_numpy = type(value).__module__ == "numpy"
        if type(value) in (list, tuple, set) or (is_numpy and value.dtype.hasobject):
            yield from _scalars(value)
        elif is_numpy and value.dtype.kind in "biuf":
            yield from value.ravel()[:1].tolist()
        elif value is not None and not is_numpy:
            yield value


def _family(kind: type) -> object:
    for family in _FAMILIES:
        if issubclass(kind, family):
            return family
    raise ValueError(f"Arrow cannot hold a {kind.__name__}; {_USE_STRINGS}")


def _with_index(frame: Any) -> Any:
    """Turn named index levels into columns. pyarrow would decide this from their values."""
    levels = [name for name in frame.index.names if name is not None]
    for name in levels:
        if name in frame.columns and list(frame[name]) != list(frame.index.get_level_values(name)):
            raise ValueError(f"`{name}` is a column, and an index with other values")
    missing = [name for name in levels if name not in frame.columns]
    return frame.reset_index(missing) if missing else frame
