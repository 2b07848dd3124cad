"""Reads a label, a type or a partitioned query, all at one transaction, from any member."""

import copy
from collections import deque
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import pyarrow as pa

from samyama._base import codes
from samyama._client.address import Address
from samyama._client.convert.arrow import Batches
from samyama._client.retry import Backoff, RetryPolicy
from samyama._client.session import Session, Transaction
from samyama._transfer.graph_source import LATEST_TRANSACTION
from samyama._transfer.parquet.columns import Column
from samyama._transfer.parquet.table import Table
from samyama._transfer.selection import ALL_IDS, IdRange, Selection
from samyama.errors import ClientError, TransientError
from samyama.tables.filters import Filter, condition
from samyama.tables.server import Server
from samyama.tables.statements import check_statement

__all__ = ["Partition", "TableReader"]


_BOUNDS = {"first_id", "end_id"}
_DATABASE_ID = "CALL db.info() YIELD id"
_READ_SCOPE = "CALL samyama.seesEverything() YIELD readScope"
#: Another member may still have the database, or a longer history.
_MEMBER_SPECIFIC = (codes.HISTORY_NOT_RETAINED, codes.DATABASE_NOT_FOUND)


class Partition(NamedTuple):
    """A subset of the rows, returned by :meth:`TableReader.partitions`.

    Attributes:
        number: Determines which member is tried first.
        ranges: Id ranges, each read by one query.

    Examples:
        >>> Partition(0, []).ranges
        []
    """

    number: int
    ranges: list[IdRange]


class TableReader:
    """A label, a type or a query at one transaction. It holds no connection, so it can be sent to other processes.

    The constructor pins the transaction, and scans all values to infer the schema.

    Args:
        server: The connection settings.
        label: Read the nodes with this label.
        type: Read the relationships of this type.
        query: Read the rows of this query. With ``label`` or ``type``, it is run once for each range of their ids, and
            must restrict itself to ids from ``$first_id`` (inclusive) to ``$end_id`` (exclusive).
        parameters: The other parameters of the query.
        as_of: The transaction number. The default is the latest.

    Raises:
        ValueError: The arguments conflict, or no column can hold a value.
        SamyamaError: The server rejects the login, the query or the transaction.
        ConnectionError: No member is reachable.

    Examples:
        >>> reader = TableReader(Server(cluster.uri), query="UNWIND [1, 2] AS a RETURN a, -a AS b")
        >>> reader = reader.where(Filter("a", ">", 1)).select(["b"])
        >>> [partition] = reader.partitions(1)
        >>> reader.read(partition).to_pylist(), len(list(reader.batches(partition)))
        ([{'b': -2}], 1)
    """

    def __init__(
        self,
        server: Server,
        *,
        label: str | None = None,
        type: str | None = None,
        query: str | None = None,
        parameters: Mapping[str, Any] | None = None,
        as_of: int | None = None,
    ) -> None:
        self._server, self._retry = server, RetryPolicy(server.retry_s)
        #: The entities whose ids are split into ranges. None for a query that is not partitioned.
        self._entities = _entities(label, type, query, parameters or {})
        self._is_query = query is not None
        self._members, self._database_id, self._scope, latest = self._retry.call(self._locate)
        #: The number of the transaction that all partitions see.
        self.as_of: int = latest if as_of is None else as_of
        if query is None:
            assert self._entities is not None, "without a query there is a label or a type"
            self._table = self._run_step(partial(Table.infer, selection=self._entities))
        else:
            self._table = self._run_step(
                lambda transaction: _infer_query_table(transaction, query, parameters or {})
            )

    @property
    def schema(self) -> Any:
        """The Arrow schema of the rows."""
        return self._table.schema

    def select(self, names: Sequence[str]) -> TableReader:
        """Return a reader of only these columns.

        Args:
            names: Names in :attr:`schema`.

        Raises:
            ValueError: There is no such column.
        """
        if not names:
            raise ValueError("select at least one column")
        narrower = copy.copy(self)
        narrower._table = replace(self._table, columns=[self._column(name) for name in names])
        return narrower

    def where(self, filter: Filter) -> TableReader:
        """Return a reader of only the rows that meet a condition. The members evaluate it.

        Args:
            filter: The condition.

        Raises:
            ValueError: There is no such column, or the operator or value is invalid for its type.
        """
        selection = self._table.selection
        column, name = self._column(filter.column), f"filter_{len(selection.parameters)}_"
        if (text := condition(filter, column, name)) is None:
            raise ValueError(f"{filter} is not valid for a column of type {column.type}")
        narrower = copy.copy(self)
        narrower._table = Table(selection.where(text, **{name: filter.value}), self._table.columns)
        return narrower

    def partitions(self, count: int) -> list[Partition]:
        """Return partitions of about the same size, which cover each row exactly once.

        Args:
            count: The number of partitions. A small table gets fewer, but at least one.

        Raises:
            ValueError: The count is below 1, or above 1 for a query without a label or a type.
        """
        if count < 1:
            raise ValueError(f"the partition count must be at least 1, got {count}")
        if self._entities is None:
            if count > 1:
                raise ValueError(
                    "a partitioned query needs `label` or `type`, and $first_id and $end_id"
                )
            return [Partition(0, [ALL_IDS])]
        selection, row_bytes = self._table.selection, self._table.row_bytes
        if self._is_query:
            # The sizes of a query's cells are not known before it runs.
            selection, row_bytes = self._entities, str(64 * len(self._table.columns))
        parts = self._run_step(lambda transaction: selection.ranges(transaction, row_bytes, count))
        return [Partition(number, ranges) for number, ranges in enumerate(parts or [[]])]

    def batches(self, partition: Partition) -> Iterator[Any]:
        """Return the rows of a partition as Arrow record batches. Fails over to another member if necessary.

        Args:
            partition: One of :meth:`partitions`.
        """
        steps = [partial(self._table.read, ids=ids) for ids in partition.ranges]
        tables = self._results(steps, partition.number)
        return Batches(batch for table in tables for batch in table.to_batches())

    def read(self, partition: Partition) -> Any:
        """Return the rows of a partition as one Arrow table.

        Args:
            partition: One of :meth:`partitions`.
        """
        return pa.Table.from_batches(self.batches(partition), self.schema)

    def _column(self, name: str) -> Column:
        for column in self._table.columns:
            if column.name == name:
                return column
        raise ValueError(f"unknown column `{name}`; expected one of {self.schema.names}")

    @contextmanager
    def _session(self, uri: str | None = None) -> Iterator[Session]:
        with self._server._client(uri) as client:
            yield client.session(default_access_mode="READ", database=self._server.database)

    def _locate(self) -> tuple[tuple[str, ...], str, str, int]:
        with self._session() as session:
            members = self._server._members(session)
            with session.begin_transaction({"samyama.read": "linearizable"}) as transaction:
                [scope] = transaction.run(_READ_SCOPE).value()
                latest = transaction.run(LATEST_TRANSACTION).value()[0]
                return members, transaction.run(_DATABASE_ID).value()[0], scope, latest

    def _run_step[T](self, step: Callable[[Transaction], T]) -> T:
        [result] = self._results([step], 0)
        return result

    def _results[T](self, steps: Sequence[Callable[[Transaction], T]], member: int) -> Generator[T]:
        """Yield the result of each step once. A step is complete before it is yielded, so it can be repeated.

        The steps share a transaction while that lasts, because a member rebuilds the historical view for each.
        """
        pending, rejected_by = deque(steps), set()
        backoff = Backoff(self._retry)
        while pending:
            uri, has_advanced = self._members[member % len(self._members)], False
            try:
                with self._session(uri) as session:
                    transaction = session.begin_transaction({"samyama.as_of": self.as_of})
                    if transaction.run(_DATABASE_ID).value() != [self._database_id]:
                        raise ValueError(
                            "the name now refers to another database; create a new reader"
                        )
                    while pending:
                        result = pending[0](transaction)
                        if transaction.run(_READ_SCOPE).value() != [self._scope]:
                            raise ValueError(
                                "the user's privileges have changed; read the table again"
                            )
                        pending.popleft()
                        has_advanced = True
                        backoff.reset()
                        yield result
            except TransientError as error:
                backoff.wait(error)
            except ClientError as error:
                if error.code == codes.NOT_A_LEADER and Address.parse(self._server.uri).routed:
                    backoff.wait(error)
                    self._members = self._retry.call(self._locate)[0]
                elif error.code in _MEMBER_SPECIFIC:
                    rejected_by.add(uri)
                    if rejected_by >= {*self._members}:
                        raise
                    backoff.wait(error)
                elif not has_advanced:
                    # Otherwise the transaction may only have timed out while the caller was busy.
                    raise
            member += 1


def _entities(
    label: str | None, type: str | None, query: str | None, parameters: Mapping[str, Any]
) -> Selection | None:
    """Check the arguments of a reader, and return the nodes or the relationships that they name."""
    if None not in (label, type) or (label, type, query) == (None, None, None):
        raise ValueError(
            "specify one of `label` and `type`, or `query`, or `query` with one of them"
        )
    if _BOUNDS & parameters.keys() or (parameters and query is None):
        raise ValueError("`parameters` requires `query`, and cannot set $first_id or $end_id")
    is_partitioned = (label, type) != (None, None)
    if query is not None and _BOUNDS & check_statement(query) != (
        _BOUNDS if is_partitioned else set()
    ):
        raise ValueError(
            "a query must use $first_id and $end_id if, and only if, `label` or `type` is set:"
            " MATCH (p:Person) WHERE id(p) >= $first_id AND id(p) < $end_id RETURN ..."
        )
    if label is not None:
        return Selection.of_nodes(label)
    return None if type is None else Selection.of_relationships(type)


def _infer_query_table(
    transaction: Transaction, query: str, parameters: Mapping[str, Any]
) -> Table:
    """Infer a query's columns, in RETURN order. A column that is always null gets the type string."""
    bounds = dict.fromkeys(_BOUNDS, 0)
    keys = transaction.run(f"EXPLAIN {query}", {**parameters, **bounds}).keys()
    selection = Selection.of_query(query, keys, parameters)
    found = Table.infer(transaction, selection).columns
    columns: list[Column] = []
    for key in keys:
        matching = [column for column in found if column.key == key]
        columns += matching or [Column(key, pa.string(), "null")]
    return Table(selection, columns)
