"""Reads nodes, relationships or the rows of a query as Arrow tables, one range of ids at a time.

Ids may be huge and sparse, and rows may be large. So the ranges are cut by the sizes that the engine finds in them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import pyarrow as pa

from samyama._base.escaping import quoted_name
from samyama._client.session import Transaction
from samyama._cypher.parser import parse
from samyama.tables.columns import SURVEY, Column, property_columns, structural_column

__all__ = ["ALL_IDS", "IdRange", "Selection", "schema_of"]

#: A range is read at once. It has about this size at most, unless it is a single row.
RANGE_BYTES_MAX = 16 << 20
#: One query cuts a range into at most this many parts.
_PARTS_MAX = 1024
_IN_RANGE = "id(e) >= $first_id AND id(e) < $end_id"


class IdRange(NamedTuple):
    """The ids from ``first`` up to, but without, ``end``."""

    first: int
    end: int
    size_bytes: int = 0


ALL_IDS = IdRange(0, 1 << 62)


def schema_of(columns: Sequence[Column]) -> Any:
    """Return the Arrow schema of the columns."""
    return pa.schema([(column.name, column.type) for column in columns])


@dataclass(frozen=True)
class Selection:
    """Some rows. ``text`` is Cypher that binds each to ``e``, and that ends in a WHERE."""

    text: str
    #: The columns that come before those of the properties.
    structure: tuple[Column, ...] = ()
    parameters: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def of_nodes(cls, labels: Sequence[str]) -> Selection:
        """Select the nodes that have all of the labels."""
        pattern = "".join(f":{quoted_name(label)}" for label in labels)
        structure = (
            structural_column(":ID", "id(e)"),
            structural_column(":LABEL", "labels(e)", pa.list_(pa.string())),
        )
        return cls(f"MATCH (e{pattern}) WHERE {_IN_RANGE}", structure)

    @classmethod
    def of_relationships(cls, type: str) -> Selection:
        """Select the relationships of a type."""
        structure = (
            structural_column(":START_ID", "id(source)"),
            structural_column(":END_ID", "id(target)"),
            structural_column(":TYPE", "type(e)", pa.string()),
        )
        return cls(f"MATCH (source)-[e:{quoted_name(type)}]->(target) WHERE {_IN_RANGE}", structure)

    @classmethod
    def of_query(cls, query: str, keys: Sequence[str], parameters: Mapping[str, Any]) -> Selection:
        """Select the rows of a query whose columns are ``keys``."""
        statement = parse(query)
        # A subquery cannot have a prefix such as `CYPHER 25`, or a semicolon.
        prefix, body = (
            query[: statement.body.start],
            query[statement.body.start : statement.body.end],
        )
        row = ", ".join(f"{name}: {name}" for name in map(quoted_name, keys))
        return cls(f"{prefix}CALL () {{ {body} }} WITH {{{row}}} AS e WHERE true", (), parameters)

    def where(self, condition: str, parameters: Mapping[str, Any]) -> Selection:
        """Select those of the rows that meet a condition."""
        text = f"{self.text} AND ({condition})"
        return replace(self, text=text, parameters={**self.parameters, **parameters})

    def columns(self, transaction: Transaction) -> list[Column]:
        """Look at all values, and return the columns. Raises: ValueError: no column can hold a value."""
        survey = self._run(transaction, SURVEY, ALL_IDS).values()
        return [*self.structure, *property_columns(survey)]

    def read(self, transaction: Transaction, columns: Sequence[Column], ids: IdRange) -> Any:
        """Return the rows of a range as an Arrow table."""
        items = ", ".join(f"{one.expression} AS c{at}" for at, one in enumerate(columns))
        schema = schema_of(columns)
        table = self._run(transaction, f"RETURN {items}", ids).to_arrow()
        for found, wanted in zip(table.schema.types, schema, strict=True):
            if not _fits(found, wanted.type):
                raise ValueError(
                    f"the column `{wanted.name}` had the type {wanted.type}, and now has {found}: the query gives other"
                    " rows each time, or the user's privileges have changed"
                )
        return table.rename_columns(schema.names).cast(schema)

    def ranges(
        self, transaction: Transaction, columns: Sequence[Column], partitions: int = 1
    ) -> list[list[IdRange]]:
        """Return ascending ranges that cover all rows, in at most so many partitions of about the same size."""
        sizes = [column.size_bytes for column in columns if not column.size_bytes.isdigit()]
        fixed = sum(int(one.size_bytes) if one.size_bytes.isdigit() else 8 for one in columns)
        size = f"reduce(sum = {fixed}, cell IN [{', '.join(sizes)}] | sum + coalesce(cell, 0))"
        query = (
            "WITH (id(e) - $first_id) / $width AS part, min(id(e)) AS first, max(id(e)) + 1 AS end,"
            f" sum({size if sizes else fixed}) AS bytes RETURN first, end, bytes ORDER BY first"
        )

        def cut(ids: IdRange, parts: int) -> list[IdRange]:
            width = -((ids.first - ids.end) // parts)
            return [IdRange(*row) for row in self._run(transaction, query, ids, width=width)]

        def small(ranges: list[IdRange], bytes_max: int) -> Iterator[IdRange]:
            for ids in ranges:
                if ids.size_bytes <= bytes_max or ids.end - ids.first == 1:
                    yield ids
                else:
                    yield from small(cut(ids, _PARTS_MAX), bytes_max)

        whole = cut(ALL_IDS, 1)
        total_bytes = sum(ids.size_bytes for ids in whole)
        # With eight pieces for each, the partitions differ by about an eighth.
        piece_bytes = total_bytes if partitions == 1 else total_bytes // (8 * partitions)
        return _joined(small(whole, min(piece_bytes, RANGE_BYTES_MAX)), total_bytes, partitions)

    def _run(self, transaction: Transaction, rest: str, ids: IdRange, **more: int) -> Any:
        parameters = {**self.parameters, "first_id": ids.first, "end_id": ids.end, **more}
        return transaction.run(f"{self.text}\n{rest}", parameters)


def _fits(found: Any, wanted: Any) -> bool:
    """Return whether a cast changes no value. The coordinates of vectors arrive with 64 bits."""
    if pa.types.is_list(found) and pa.types.is_list(wanted):
        return _fits(found.value_type, wanted.value_type)
    kinds = (pa.types.is_integer, pa.types.is_floating)
    return found in (wanted, pa.null()) or any(kind(found) and kind(wanted) for kind in kinds)


def _joined(pieces: Iterator[IdRange], total_bytes: int, count: int) -> list[list[IdRange]]:
    """Give each piece to a partition, and join the neighbours in a partition while they are small."""
    partitions: dict[int, list[IdRange]] = {}
    before_bytes = 0
    for piece in pieces:
        ranges = partitions.setdefault(before_bytes * count // total_bytes, [])
        before_bytes += piece.size_bytes
        if ranges and (size_bytes := ranges[-1].size_bytes + piece.size_bytes) <= RANGE_BYTES_MAX:
            ranges[-1] = IdRange(ranges[-1].first, piece.end, size_bytes)
        else:
            ranges.append(piece)
    return list(partitions.values())
