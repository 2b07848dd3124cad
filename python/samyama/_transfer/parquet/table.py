"""Reads a selection as Arrow tables with a fixed schema."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import pyarrow as pa

from samyama._client.session import Transaction
from samyama._transfer.parquet.columns import PROPERTY_TYPES, Column, property_columns
from samyama._transfer.selection import IdRange, Selection

__all__ = ["Table"]

#: The columns that precede the properties.
_STRUCTURE = {
    "nodes": [
        Column(":ID", pa.int64(), "id(e)"),
        Column(":LABEL", pa.list_(pa.string()), "labels(e)"),
    ],
    "relationships": [
        Column(":START_ID", pa.int64(), "id(source)"),
        Column(":END_ID", pa.int64(), "id(target)"),
        Column(":TYPE", pa.string(), "type(e)"),
    ],
    "query": [],
}


@dataclass(frozen=True)
class Table:
    selection: Selection
    columns: Sequence[Column]

    @classmethod
    def infer(cls, transaction: Transaction, selection: Selection) -> Table:
        """Infer the columns from all values. Raises: ValueError: no column type can hold a value."""
        types = selection.run(transaction, PROPERTY_TYPES).values()
        return cls(selection, [*_STRUCTURE[selection.of], *property_columns(types)])

    @property
    def schema(self) -> Any:
        return pa.schema([(column.name, column.type) for column in self.columns])

    @property
    def row_bytes(self) -> str:
        """A Cypher estimate of the size of a row."""
        sizes = [column.size_bytes for column in self.columns]
        fixed = sum(int(size) if size.isdigit() else 8 for size in sizes)
        if variable := ", ".join(size for size in sizes if not size.isdigit()):
            return f"reduce(sum = {fixed}, cell IN [{variable}] | sum + coalesce(cell, 0))"
        return str(fixed)

    def read(self, transaction: Transaction, ids: IdRange) -> Any:
        """Return the rows of a range as an Arrow table."""
        items = ", ".join(f"{column.expression} AS c{i}" for i, column in enumerate(self.columns))
        table = self.selection.run(transaction, f"RETURN {items}", ids).to_arrow()
        schema = self.schema
        for actual, field in zip(table.schema.types, schema, strict=True):
            if not _is_lossless(actual, field.type):
                raise ValueError(
                    f"column `{field.name}`: expected {field.type}, got {actual}; the query is not"
                    " deterministic, or the user's privileges have changed"
                )
        return table.rename_columns(schema.names).cast(schema)


def _is_lossless(actual: Any, expected: Any) -> bool:
    """Return whether a cast preserves all values. Vector coordinates arrive widened to 64 bits."""
    if pa.types.is_list(actual) and pa.types.is_list(expected):
        return _is_lossless(actual.value_type, expected.value_type)
    kinds = (pa.types.is_integer, pa.types.is_floating)
    return actual in (expected, pa.null()) or any(kind(actual) and kind(expected) for kind in kinds)
