"""The graph scanner: reads a whole database in one read transaction."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Any

from samyama._client.results import Result
from samyama._client.session import Transaction
from samyama._transfer.pipeline import Row, RowSource
from samyama._transfer.schema import SchemaStatement, show_schema
from samyama._transfer.selection import ALL_IDS, Selection
from samyama._transfer.visibility import PartialView, has_full_visibility

if TYPE_CHECKING:
    from samyama._transfer.parquet.table import Table

__all__ = [
    "BATCH_CHARACTERS",
    "BATCH_ROWS_FIRST",
    "COUNT_NODES",
    "GraphSource",
    "LATEST_TRANSACTION",
    "next_batch_rows",
]


COUNT_NODES = "MATCH (n) RETURN count(n)"
LATEST_TRANSACTION = "CALL samyama.history.range() YIELD latest"
#: Batches grow until they take about this many characters when printed.
BATCH_CHARACTERS = 8 << 20
BATCH_ROWS_FIRST = 100
#: The size of a batch is estimated from every nth row.
SAMPLE_STEP_ROWS = 200


def next_batch_rows(previous: int, row_characters: float, rows_max: int) -> int:
    """Return how many rows of this size fill a batch. The count at most doubles, because later rows may be larger."""
    return max(1, min(int(BATCH_CHARACTERS / row_characters), 2 * previous, rows_max))


class GraphSource(RowSource):
    """The graph that a read transaction sees.

    Privileges hide data silently, and can change between statements. Every scan therefore checks them before it yields
    a batch and before it ends, and raises :class:`PartialView` if any statement so far could have missed something.
    """

    batch_rows_max = 1_000

    def __init__(self, transaction: Transaction) -> None:
        self.transaction = transaction
        #: Has the index and term of the log entry that the transaction sees.
        self.summary = transaction.run(COUNT_NODES).consume()
        self._check()

    @cached_property
    def schema(self) -> list[SchemaStatement]:
        rows = show_schema(lambda query: self.transaction.run(query).data())
        return [SchemaStatement(kind, row["createStatement"]) for kind, row in rows]

    @cached_property
    def size(self) -> int:
        queries = (COUNT_NODES, "MATCH ()-[r]->() RETURN count(r)")
        return sum(self.transaction.run(query).value()[0] for query in queries)

    def nodes(self, *extra: str, after: int | None = None) -> Iterator[list[Row]]:
        """Yield batches of nodes.

        Args:
            extra: Expressions on ``e`` to append to each row.
            after: Makes the scan resumable: it returns the ids above this one, in ascending order.
        """
        return self._scan(Selection.of_nodes(), ["labels(e)", "properties(e)", *extra], after)

    def relationships(self, *extra: str, after: int | None = None) -> Iterator[list[Row]]:
        """Like :meth:`nodes`. The expressions may also use ``source`` and ``target``."""
        columns = ["type(e)", "properties(e)", "id(source)", "id(target)", *extra]
        return self._scan(Selection.of_relationships(), columns, after)

    def groups(self) -> Iterator[tuple[list[str], Selection]]:
        """Yield each distinct label set and relationship type, with a selection of exactly its entities."""
        run, groups = self.transaction.run, []
        for labels in sorted(map(sorted, run("MATCH (n) RETURN DISTINCT labels(n)").value())):
            nodes = Selection.of_nodes(*labels).where(f"size(labels(e)) = {len(labels)}")
            groups.append((labels, nodes))
        for type in sorted(run("MATCH ()-[r]->() RETURN DISTINCT type(r)").value()):
            groups.append(([type], Selection.of_relationships(type)))
        return self._checked(groups)

    def arrow_batches(self, table: Table) -> Iterator[Any]:
        """Yield the rows of a table in Arrow format, without converting them to Python values."""
        partitions = table.selection.ranges(self.transaction, table.row_bytes)
        return self._checked(
            table.read(self.transaction, ids) for ranges in partitions for ids in ranges
        )

    def _batches(self) -> Iterator[tuple[bool, list[Row]]]:
        yield from ((True, rows) for rows in self.nodes())
        yield from ((False, rows) for rows in self.relationships())

    def _scan(
        self, selection: Selection, columns: list[str], after: int | None
    ) -> Iterator[list[Row]]:
        clauses, ids = f"RETURN id(e), {', '.join(columns)}", ALL_IDS
        if after is not None:
            clauses, ids = f"WITH * ORDER BY id(e) {clauses}", ids._replace(first=after + 1)
        return self._checked(self._fetch(selection.run(self.transaction, clauses, ids)))

    def _fetch(self, result: Any) -> Iterator[list[Row]]:
        # Plain tuples are cheaper than records, but the change feed may be using Neo4j's driver.
        fetch = result._take_rows if isinstance(result, Result) else result.fetch
        count = BATCH_ROWS_FIRST
        while rows := fetch(count):
            sample = rows[::SAMPLE_STEP_ROWS]
            count = next_batch_rows(len(rows), len(repr(sample)) / len(sample), self.batch_rows_max)
            yield rows

    def _checked[T](self, batches: Iterable[T]) -> Iterator[T]:
        for batch in batches:
            self._check()
            yield batch
        self._check()

    def _check(self) -> None:
        if not has_full_visibility(self.transaction):
            raise PartialView.of("the database")
