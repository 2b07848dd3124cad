"""Reads the Arrow streams that the engine writes (``crates/arrow``)."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from samyama._base.optional import require
from samyama._base.shutdown import until_exit
from samyama.errors import ResultError

if TYPE_CHECKING:
    import pyarrow

__all__ = ["Batches", "open_reader", "read_table"]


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
    """An iterator of record batches that keeps raising after an error.

    A generator would simply end, making a partial result look complete.
    """

    def __init__(self, batches: Iterator[Any]) -> None:
        self._batches = batches
        self._has_failed = False

    def __iter__(self) -> Batches:
        return self

    def __next__(self) -> Any:
        if self._has_failed:
            raise ResultError(
                "the reader failed, and its remaining rows are lost: run the statement again"
            )
        # This is set beforehand, because Ctrl-C can also interrupt an `except` clause.
        self._has_failed = True
        batch = next(self._batches, None)
        self._has_failed = False
        if batch is None:
            raise StopIteration
        return batch
