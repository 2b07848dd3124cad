"""Turns a data frame that is a parameter into an Arrow table, where pyarrow alone would change or drop values."""

from __future__ import annotations

import datetime as dt
import sys
from typing import Any

__all__ = ["as_table"]


def as_table(arrow: Any, source: Any) -> Any:
    """Return any object with ``__arrow_c_stream__`` as a table. Raises: ValueError: that would change a value."""
    pandas, polars = sys.modules.get("pandas"), sys.modules.get("polars")
    if pandas is not None and isinstance(source, pandas.DataFrame):
        frame = _with_index(source)
        for name, column in frame.items():
            if column.dtype.name == "object":
                kinds: dict[tuple[object, ...], str] = {}
                for value in column.dropna():
                    _note_kind(value, (name,), kinds)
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
    # The C interface of Arrow ends a name at its first NUL.
    return source if isinstance(source, arrow.Table) else arrow.table(source)


def _with_index(frame: Any) -> Any:
    """The levels of the index that have names become columns. pyarrow would decide that by their values."""
    levels = [name for name in frame.index.names if name is not None]
    for name in levels:
        if name in frame.columns and list(frame[name]) != list(frame.index.get_level_values(name)):
            raise ValueError(f"`{name}` is a column, and an index with other values")
    missing = [name for name in levels if name not in frame.columns]
    return frame.reset_index(missing) if missing else frame


def _note_kind(value: Any, place: tuple[object, ...], kinds: dict[tuple[object, ...], str]) -> None:
    """pyarrow converts each object to the type of the first one at its place, so all must be of one kind."""
    if hasattr(value, "dtype") and value.dtype.kind != "O":
        # The items of an array of NumPy all have the type of the first.
        value = (value[:1] if value.ndim else value).tolist()
    if value is None:
        return
    kind = type(value).__name__
    if isinstance(value, dict):
        for key, item in value.items():
            _note_kind(item, (*place, key), kinds)
    elif isinstance(value, list | tuple) or kind == "ndarray":
        kind = "list"
        for item in value:
            _note_kind(item, (*place, None), kinds)
    elif kind in ("int", "float"):
        kind = "number"
    elif isinstance(value, dt.time) and value.tzinfo is not None:
        raise ValueError(f"column `{place[0]}` has a time with an offset, which Arrow lacks")
    elif getattr(value, "nanosecond", 0) or getattr(value, "nanoseconds", 0):
        raise ValueError(
            f"column `{place[0]}` has nanoseconds, so it needs a dtype other than object"
        )
    elif isinstance(value, dt.datetime):
        kind = "datetime" if value.tzinfo is None else "datetime with a zone"
    if kinds.setdefault(place, kind) != kind:
        raise ValueError(
            f"column `{place[0]}` has a {kinds[place]} and a {kind}; pass its rows as a list of dictionaries"
        )
