"""Reads a label, a type or a query in partitions, all at one transaction, from any member."""

from __future__ import annotations

import copy
from collections import deque
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple, TypeVar

import pyarrow as pa

from samyama._client.address import Address
from samyama._client.convert.arrow import Batches
from samyama._client.retry import Backoff, RetryPolicy
from samyama._client.session import Session, Transaction
from samyama.errors import ClientError, TransientError
from samyama.tables.columns import Column, structural_column
from samyama.tables.filters import Filter, condition
from samyama.tables.selection import ALL_IDS, IdRange, Selection, schema_of
from samyama.tables.server import Server
from samyama.tables.statements import parameter_names, refuse_use

__all__ = ["Partition", "TableReader"]

T = TypeVar("T")

_BOUNDS = {"first_id", "end_id"}
_DATABASE_ID = "CALL db.info() YIELD id"
_READ_SCOPE = "CALL samyama.seesEverything() YIELD readScope"
#: Another member may still have the database, or a longer history.
_OF_ONE_MEMBER = ("HistoryNotKept", "DatabaseNotFound")


class Partition(NamedTuple):
    """A part of the rows. :meth:`TableReader.partitions` makes them.

    Attributes:
        number: Decides which member is asked first.
        ranges: The ranges of ids, each of which is one query.

    Examples:
        >>> Partition(0, []).ranges
        []
    """

    number: int
    ranges: list[IdRange]


class TableReader:
    """A label, a type or a query at one transaction. It holds no connection, so it can be sent to other processes.

    The constructor fixes the transaction, and looks at all values to find the columns.

    Args:
        server: Where the database is.
        label: Read the nodes with this label.
        type: Read the relationships of this type.
        query: Read the rows of this query. With ``label`` or ``type``, it is run once for each range of their ids, and
            must keep to the ids from ``$first_id`` up to, but without, ``$end_id``.
        parameters: The other parameters of the query.
        as_of: The number of the transaction. The default is the latest.

    Raises:
        ValueError: The arguments do not fit together, or no column can hold a value.
        SamyamaError: The server refuses the user, the query or the transaction.
        ConnectionError: No member answers.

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
        #: The entities whose ids are cut into ranges. None for a query that is read at once.
        self._entities = _entities(label, type, query, parameters or {})
        self._is_query = query is not None
        self._members, self._database_id, self._scope, latest = self._retry.call(self._locate)
        #: The number of the transaction that all partitions see.
        self.as_of: int = latest if as_of is None else as_of
        if query is None:
            assert self._entities is not None, "without a query there is a label or a type"
            self._selection = self._entities
            self._columns = self._ask(self._selection.columns)
        else:
            self._selection, self._columns = self._ask(
                lambda transaction: _of_query(transaction, query, parameters or {})
            )

    @property
    def schema(self) -> Any:
        """The Arrow schema of the rows."""
        return schema_of(self._columns)

    def select(self, names: Sequence[str]) -> TableReader:
        """Return a reader of only these columns.

        Args:
            names: Names in :attr:`schema`.

        Raises:
            ValueError: There is no such column.
        """
        if not names:
            raise ValueError("name at least one column")
        narrower = copy.copy(self)
        narrower._columns = [self._column(name) for name in names]
        return narrower

    def where(self, filter: Filter) -> TableReader:
        """Return a reader of only the rows that meet a condition. The members evaluate it.

        Args:
            filter: The condition.

        Raises:
            ValueError: There is no such column, or the operator and the value do not fit its type.
        """
        column, name = self._column(filter.column), f"filter_{len(self._selection.parameters)}_"
        if (text := condition(filter, column, name)) is None:
            raise ValueError(f"{filter} does not fit a column of the type {column.type}")
        narrower = copy.copy(self)
        narrower._selection = self._selection.where(text, {name: filter.value})
        return narrower

    def partitions(self, count: int) -> list[Partition]:
        """Return partitions of about the same size, which together have each row once.

        Args:
            count: Their number. There are fewer if there are few rows, but at least one.

        Raises:
            ValueError: The count is below 1, or above 1 for a query without a label or a type.
        """
        if count < 1:
            raise ValueError(f"there is at least 1 partition, not {count}")
        if self._entities is None:
            if count > 1:
                raise ValueError(
                    "a query in partitions needs `label` or `type`, and $first_id and $end_id"
                )
            return [Partition(0, [ALL_IDS])]
        selection, columns = self._selection, self._columns
        if self._is_query:
            # The sizes of a query's cells are not known before it runs.
            selection = self._entities
            columns = [replace(column, size_bytes="64") for column in columns]
        parts = self._ask(lambda transaction: selection.ranges(transaction, columns, count))
        return [Partition(number, ranges) for number, ranges in enumerate(parts or [[]])]

    def batches(self, partition: Partition) -> Iterator[Any]:
        """Return the rows of a partition as Arrow record batches. If a member fails, another one goes on.

        Args:
            partition: One of :meth:`partitions`.
        """
        read = partial(self._selection.read, columns=self._columns)
        steps = [partial(read, ids=ids) for ids in partition.ranges]
        tables = self._results(steps, partition.number)
        return Batches(batch for table in tables for batch in table.to_batches())

    def read(self, partition: Partition) -> Any:
        """Return the rows of a partition as one Arrow table.

        Args:
            partition: One of :meth:`partitions`.
        """
        return pa.Table.from_batches(self.batches(partition), self.schema)

    def _column(self, name: str) -> Column:
        for column in self._columns:
            if column.name == name:
                return column
        raise ValueError(f"there is no column `{name}`; there are {self.schema.names}")

    @contextmanager
    def _session(self, uri: str | None = None) -> Iterator[Session]:
        with self._server._client(uri) as client:
            yield client.session(default_access_mode="READ", database=self._server.database)

    def _locate(self) -> tuple[tuple[str, ...], str, str, int]:
        with self._session() as session:
            members = self._server._members(session)
            with session.begin_transaction({"samyama.read": "linearizable"}) as transaction:
                [scope] = transaction.run(_READ_SCOPE).value()
                latest = transaction.run("CALL samyama.history.range() YIELD latest").value()[0]
                return members, transaction.run(_DATABASE_ID).value()[0], scope, latest

    def _ask(self, step: Callable[[Transaction], T]) -> T:
        [result] = self._results([step], 0)
        return result

    def _results(
        self, steps: Sequence[Callable[[Transaction], T]], member: int
    ) -> Generator[T, None, None]:
        """Yield the result of each step once. A step is complete before it is yielded, so it can be repeated.

        The steps share a transaction while that lasts, because a member builds the past anew for each.
        """
        waiting, refusals = deque(steps), set()
        backoff = Backoff(self._retry)
        while waiting:
            uri, has_advanced = self._members[member % len(self._members)], False
            try:
                with self._session(uri) as session:
                    transaction = session.begin_transaction({"samyama.as_of": self.as_of})
                    if transaction.run(_DATABASE_ID).value() != [self._database_id]:
                        raise ValueError("the name now stands for another database; read it anew")
                    while waiting:
                        result = waiting[0](transaction)
                        if transaction.run(_READ_SCOPE).value() != [self._scope]:
                            raise ValueError(
                                "the user's privileges have changed; read the table again"
                            )
                        waiting.popleft()
                        has_advanced = True
                        backoff.reset()
                        yield result
            except TransientError as error:
                backoff.wait(error)
            except ClientError as error:
                if error.code.endswith(".NotALeader") and Address.parse(self._server.uri).routed:
                    backoff.wait(error)
                    self._members = self._retry.call(self._locate)[0]
                elif error.code.endswith(_OF_ONE_MEMBER):
                    refusals.add(uri)
                    if refusals >= {*self._members}:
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
        raise ValueError("give one of `label` and `type`, or `query`, or `query` with one of them")
    if _BOUNDS & parameters.keys() or (parameters and query is None):
        raise ValueError("`parameters` are those of `query`, other than $first_id and $end_id")
    if query is not None:
        refuse_use(query)
    is_cut = (label, type) != (None, None)
    if query is not None and _BOUNDS & parameter_names(query) != (_BOUNDS if is_cut else set()):
        raise ValueError(
            "a query has $first_id and $end_id if, and only if, `label` or `type` says whose ids they are:"
            " MATCH (p:Person) WHERE id(p) >= $first_id AND id(p) < $end_id RETURN ..."
        )
    if label is not None:
        return Selection.of_nodes([label])
    return None if type is None else Selection.of_relationships(type)


def _of_query(
    transaction: Transaction, query: str, parameters: Mapping[str, Any]
) -> tuple[Selection, list[Column]]:
    """Return the rows of a query, and their columns in its order. One that is always null has strings."""
    bounds = dict.fromkeys(_BOUNDS, 0)
    keys = transaction.run(f"EXPLAIN {query}", {**parameters, **bounds}).keys()
    selection = Selection.of_query(query, keys, parameters)
    found = selection.columns(transaction)
    columns: list[Column] = []
    for key in keys:
        own = [column for column in found if column.key == key]
        columns += own or [structural_column(key, "null", pa.string())]
    return selection, columns
