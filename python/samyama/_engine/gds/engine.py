"""Runs the operations of ``crates/algorithms`` in the calling statement."""

import os
from collections.abc import Iterable

from msgspec.structs import astuple

from samyama._core import EngineArray as Array
from samyama._core import ProgressGauge, ReadScope
from samyama._engine.gds import operations as ops
from samyama._engine.gds.requests import (
    Compute,
    EmitTable,
    IsYielded,
    Operation,
    TakeBatch,
)
from samyama._engine.gds.undo import UndoLog
from samyama._engine.procedures import Context, ProcedureError

__all__ = ["Array", "Engine", "ProgressGauge", "ReadScope"]

#: An operation that only rearranges its operands needs at most this many times their memory.
_REARRANGING_FACTOR = 3
_BYTES_MAX = 1 << 60


class Engine:
    def __init__(self, context: Context, undo_log: UndoLog) -> None:
        self.context, self.undo_log = context, undo_log
        self.threads = os.cpu_count() or 1
        self.gauge = ProgressGauge()

    def compute[T](self, operation: Operation[T], memory_bytes: int | None = None) -> T:
        """Reserves the memory of an operation, and runs it."""
        if memory_bytes is None:
            memory_bytes = _REARRANGING_FACTOR * _bytes_of(astuple(operation))
        return self.context.send(
            Compute(operation, min(memory_bytes, _BYTES_MAX), self.threads, self.gauge)
        )

    def gather(self, values: Array, positions: Array | None) -> Array:
        """Returns the values at the given positions. None means all."""
        if positions is None:
            return values
        memory_bytes = values.memory_bytes * positions.count // max(values.count, 1)
        return self.compute(ops.Gather(values=values, positions=positions), memory_bytes)

    def array(self, numbers: Iterable[float]) -> Array:
        return self.compute(ops.FromNumbers(numbers=tuple(numbers)))

    def is_yielded(self, column: str) -> bool:
        """Returns whether the statement uses a column."""
        return self.context.send(IsYielded(column))

    def emit(self, *columns: object, first: int = 0, end: int | None = None) -> None:
        """Emits one row per array index. Columns that are not arrays are constant."""
        self.context.send(EmitTable(columns, first, end))

    def commit(self, query: str, *columns: Array) -> int:
        """Runs a query for batches of rows, each in its own transaction, and returns the sum of its results.

        The query gets ``$rows``, each with a value of every column, and returns one count.
        """
        first = written = 0
        while first < columns[0].count:
            rows, count = self.context.send(TakeBatch(columns, first))
            outcome = self.context.commit(query, rows=rows)
            if outcome.error is not None:
                raise ProcedureError(f"{outcome.error} ({written} were written before.)")
            first, written = first + count, written + (outcome.first_column_sum or 0)
        return written


def _bytes_of(operand: object) -> int:
    if isinstance(operand, tuple):
        return sum(map(_bytes_of, operand))
    return operand.memory_bytes if isinstance(operand, Array) else 0
