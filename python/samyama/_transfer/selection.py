"""Builds the queries that scan nodes, relationships or query results, and splits them into id ranges."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal, NamedTuple

from samyama._base.escaping import quoted_name
from samyama._client.results import Result
from samyama._client.session import Transaction
from samyama._cypher.parser import parse

__all__ = ["ALL_IDS", "IdRange", "Selection", "name_pattern"]

#: The approximate size limit of a range of more than one row.
RANGE_BYTES_MAX = 16 << 20
#: One query splits a range into at most this many parts.
_PARTS_MAX = 1024
_IN_RANGE = "id(e) >= $first_id AND id(e) < $end_id"


class IdRange(NamedTuple):
    """The ids from ``first`` (inclusive) to ``end`` (exclusive)."""

    first: int
    end: int
    size_bytes: int = 0


ALL_IDS = IdRange(0, 1 << 62)


def name_pattern(names: Iterable[str]) -> str:
    """Return labels or a relationship type as they appear in a pattern."""
    return "".join(f":{quoted_name(name)}" for name in names)


@dataclass(frozen=True)
class Selection:
    """A set of rows. ``text`` is Cypher that binds each row to ``e`` and ends in a WHERE clause."""

    of: Literal["nodes", "relationships", "query"]
    text: str
    parameters: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def of_nodes(cls, *labels: str) -> Selection:
        """Select the nodes that have all of the labels."""
        return cls("nodes", f"MATCH (e{name_pattern(labels)}) WHERE {_IN_RANGE}")

    @classmethod
    def of_relationships(cls, type: str | None = None) -> Selection:
        """Select all relationships, or those of one type. Their nodes are bound to ``source`` and ``target``."""
        pattern = "" if type is None else name_pattern([type])
        return cls("relationships", f"MATCH (source)-[e{pattern}]->(target) WHERE {_IN_RANGE}")

    @classmethod
    def of_query(cls, query: str, keys: Sequence[str], parameters: Mapping[str, Any]) -> Selection:
        """Select the rows of a query whose columns are ``keys``."""
        span = parse(query).body
        # A subquery cannot have a prefix such as `CYPHER 25`, or a semicolon.
        prefix, body = query[: span.start], query[span.start : span.end]
        row = ", ".join(f"{name}: {name}" for name in map(quoted_name, keys))
        text = f"{prefix}CALL () {{ {body} }} WITH {{{row}}} AS e WHERE true"
        return cls("query", text, parameters)

    def where(self, condition: str, **parameters: Any) -> Selection:
        """Select the rows that also satisfy a condition."""
        text = f"{self.text} AND ({condition})"
        return replace(self, text=text, parameters={**self.parameters, **parameters})

    def run(
        self, transaction: Transaction, clauses: str, ids: IdRange = ALL_IDS, **parameters: Any
    ) -> Result:
        """Run ``clauses`` on the rows of a range."""
        parameters = {**self.parameters, "first_id": ids.first, "end_id": ids.end, **parameters}
        return transaction.run(f"{self.text}\n{clauses}", parameters)

    def ranges(
        self, transaction: Transaction, row_bytes: str, partitions: int = 1
    ) -> list[list[IdRange]]:
        """Return ascending ranges that cover all rows, in up to ``partitions`` groups of similar size.

        Ids may be sparse and rows may be large, so the split follows ``row_bytes``, a Cypher estimate of a row's size.
        """
        query = (
            "WITH (id(e) - $first_id) / $width AS part, min(id(e)) AS first, max(id(e)) + 1 AS end,"
            f" sum({row_bytes}) AS bytes RETURN first, end, bytes ORDER BY first"
        )

        def split(ids: IdRange, parts: int) -> list[IdRange]:
            width = -((ids.first - ids.end) // parts)
            return [IdRange(*row) for row in self.run(transaction, query, ids, width=width)]

        def refine(ranges: list[IdRange], bytes_max: int) -> Iterator[IdRange]:
            for ids in ranges:
                if ids.size_bytes <= bytes_max or ids.end - ids.first == 1:
                    yield ids
                else:
                    yield from refine(split(ids, _PARTS_MAX), bytes_max)

        full_range = split(ALL_IDS, 1)
        total_bytes = sum(ids.size_bytes for ids in full_range)
        # With eight pieces each, the partitions differ by about an eighth.
        piece_bytes = total_bytes if partitions == 1 else total_bytes // (8 * partitions)
        return _assign(
            refine(full_range, min(piece_bytes, RANGE_BYTES_MAX)), total_bytes, partitions
        )


def _assign(pieces: Iterator[IdRange], total_bytes: int, count: int) -> list[list[IdRange]]:
    """Assign each piece to a partition, merging adjacent pieces up to the size limit."""
    partitions: dict[int, list[IdRange]] = {}
    offset_bytes = 0
    for piece in pieces:
        ranges = partitions.setdefault(offset_bytes * count // total_bytes, [])
        offset_bytes += piece.size_bytes
        if ranges and (size_bytes := ranges[-1].size_bytes + piece.size_bytes) <= RANGE_BYTES_MAX:
            ranges[-1] = IdRange(ranges[-1].first, piece.end, size_bytes)
        else:
            ranges.append(piece)
    return list(partitions.values())
