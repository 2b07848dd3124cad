"""Converts between Arrow tables and the streams that the engine reads and writes (``crates/arrow``)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sized
from functools import partial
from typing import TYPE_CHECKING, Any

from samyama._exit import until_exit
from samyama.errors import ResultError
from samyama.export import require
from samyama.export.frame_parameters import as_table

if TYPE_CHECKING:
    import pyarrow

__all__ = ["Batches", "encode_table", "open_reader", "read_table"]


def read_table(stream: bytes) -> pyarrow.Table:
    """Return a table whose columns are views of a whole stream."""
    return require("pyarrow", "arrow").ipc.open_stream(stream).read_all()


def open_reader(parts: Iterator[bytes], interrupt: Callable[[], None]) -> pyarrow.RecordBatchReader:
    """Return a reader of a stream. Each part has whole messages, and the first begins with the schema.

    ``interrupt`` ends the computation of a part when the program exits.
    """
    arrow = require("pyarrow", "arrow")
    first = arrow.ipc.open_stream(next(parts))

    def batches() -> Iterator[Any]:
        yield from first
        for part in parts:
            for message in arrow.ipc.MessageReader.open_stream(part):
                yield arrow.ipc.read_record_batch(message, first.schema)

    return arrow.RecordBatchReader.from_batches(
        first.schema, Batches(until_exit(batches(), interrupt))
    )


class Batches:
    """An iterator of record batches that fails again after it has failed.

    A generator would end instead, and a part of the rows would pass for all.
    """

    def __init__(self, batches: Iterator[Any]) -> None:
        self._batches = batches
        self._has_failed = False

    def __iter__(self) -> Batches:
        return self

    def __next__(self) -> Any:
        if self._has_failed:
            raise ResultError(
                "the reader has failed, and its remaining rows are lost: run the statement again"
            )
        # This is set beforehand, because Ctrl-C can also interrupt an `except` clause.
        self._has_failed = True
        batch = next(self._batches, None)
        self._has_failed = False
        if batch is None:
            raise StopIteration
        return batch


def encode_table(source: object) -> bytes:
    """Return an object with ``__arrow_c_stream__`` as a stream that has only types which the engine reads.

    Raises: TypeError: it is no table, or Cypher has no type for one of its columns.
    """
    name = type(source).__name__
    if not isinstance(source, Sized):
        # A transaction that runs again would find the stream empty, and write nothing.
        raise TypeError(
            f"a {name} can be read only once; pass pyarrow.table() of it as the parameter"
        )
    arrow = require("pyarrow", "arrow")
    try:
        table = as_table(arrow, source)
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


def _plain_type(arrow: Any, own: Any, column: str, *, keeps_dictionaries: bool) -> Any:
    """Return the widest type of the same kind."""
    types = arrow.types
    inner = partial(_plain_type, arrow, column=column, keeps_dictionaries=keeps_dictionaries)
    if types.is_dictionary(own):
        values = inner(own.value_type)
        return arrow.dictionary(own.index_type, values) if keeps_dictionaries else values
    if types.is_list(own) or types.is_large_list(own) or types.is_fixed_size_list(own):
        return arrow.large_list(inner(own.value_type))
    if types.is_struct(own):
        return arrow.struct([(one.name, inner(one.type)) for one in own])
    if types.is_timestamp(own) and own.unit == "s":
        # This cast refuses the years that Cypher does not have.
        return arrow.timestamp("ms", own.tz)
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
        if any(test(own) for test in tests):
            return plain
    kept = (
        types.is_null,
        types.is_boolean,
        types.is_timestamp,
        types.is_duration,
        types.is_interval,
    )
    if any(test(own) for test in kept):
        return own
    raise TypeError(
        f"column `{column}` has the type {own}, which Cypher lacks; cast it, for example to a float or a string"
    )
