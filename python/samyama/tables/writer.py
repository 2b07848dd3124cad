"""Writes partitions in batches, so that a partition which is written again takes effect once.

Each batch has an idempotency key made of the job, the partition and the batch's number. The database compares the
parameters of a repeated key, so a partition that comes again with other rows, or in another order, is refused.

The database forgets its oldest keys first. The job therefore begins by storing a random answer under a key of its own.
As long as that answer comes back, no key of the job has been forgotten.
"""

from __future__ import annotations

import itertools
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from typing import Any, TypeVar

import pyarrow as pa

from samyama._session import Query, Session
from samyama.errors import ClientError
from samyama.tables.parameters import parameter_names
from samyama.tables.server import PASSING, Server

__all__ = ["TableWriter"]

T = TypeVar("T")

BATCH_ROWS = 5_000
#: A read would not use up its key, so this is a write that changes nothing.
_NOTHING = "FOREACH (never IN [] | CREATE ()) RETURN randomUUID()"
_WAY_OUT = (
    "use a statement that does no harm when it is repeated (MERGE), and say so with `idempotent`"
)


class TableWriter:
    """One job that writes rows. It holds no connection, so it can be sent to other processes.

    Each batch is a transaction of its own. If the job fails, the batches that were committed stay.

    Args:
        server: Where the database is.
        statement: It gets each batch as the list of maps ``$rows``.
        batch_rows: The rows in one transaction.
        idempotent: Whether the statement does no harm when it is repeated. It then gets no idempotency keys.

    Raises:
        ValueError: The statement has other parameters than ``$rows``, or ``batch_rows`` is below 1.
        SamyamaError: The server refuses the user or the statement.
        ConnectionError: No member answers.

    Examples:
        >>> import pyarrow
        >>> writer = TableWriter(Server(cluster.uri), "UNWIND $rows AS row MATCH (p:Part) SET p.n = row.n")
        >>> writer.write(0, [pyarrow.record_batch({"n": [1, 2]})])
        2
    """

    def __init__(
        self,
        server: Server,
        statement: str,
        *,
        batch_rows: int = BATCH_ROWS,
        idempotent: bool = False,
    ) -> None:
        if parameter_names(statement) != {"rows"}:
            raise ValueError("the statement has the one parameter $rows: UNWIND $rows AS row ...")
        if batch_rows < 1:
            raise ValueError(f"`batch_rows` is at least 1, not {batch_rows}")
        self._server, self._statement, self._batch_rows = server, statement, batch_rows
        self._job = None if idempotent else f"tables {uuid.uuid4()}"
        with _Connection(server, (server.uri,)) as connection:
            connection.run(f"EXPLAIN {statement}", None, rows=[])
            self._members = connection.members()
            self._answer = self._job and connection.run(_NOTHING, self._job)

    def write(self, partition: int, batches: Iterable[Any]) -> int:
        """Write one partition, or what is missing of it.

        Args:
            partition: Its number, which no other partition of the job has.
            batches: Its rows, as Arrow record batches of any sizes. They must be the same each time, in the same order.

        Returns:
            The number of its rows.

        Raises:
            ValueError: An earlier attempt had other rows, or the database no longer knows what was written.
            SamyamaError: The statement fails.
        """
        count = number = 0
        with _Connection(self._server, self._members) as connection:
            self._require_keys(connection)
            for rows in _cut(batches, self._batch_rows):
                self._send(connection, partition, number, self._statement, rows=rows.to_pylist())
                count, number = count + len(rows), number + 1
            if self._job:
                # The end has a key too, so that an attempt with more or fewer batches is noticed.
                self._send(connection, partition, number, _NOTHING)
            self._require_keys(connection)
        return count

    def _send(
        self, connection: _Connection, partition: int, number: int, text: str, **parameters: Any
    ) -> None:
        try:
            connection.run(text, self._job and f"{self._job} {partition} {number}", **parameters)
        except ClientError as error:
            if self._job is None or self._job not in error.message:
                raise
            raise ValueError(
                f"batch {number} of partition {partition} has other rows than in an earlier attempt, so the partition"
                f" is only written in part. Sort each partition, or {_WAY_OUT}"
            ) from None

    def _require_keys(self, connection: _Connection) -> None:
        if self._job and connection.run(_NOTHING, self._job) != self._answer:
            raise ValueError(
                "the database does not remember the idempotency keys of this job, so a repeated task could write rows"
                f" twice. The user must be allowed to write. Write less in one job, or {_WAY_OUT}"
            )


class _Connection(ExitStack):
    """Sends a statement until it is answered. After a failure it connects to the next member."""

    def __init__(self, server: Server, members: tuple[str, ...]) -> None:
        super().__init__()
        self._server = server
        self._uris = itertools.cycle([server.uri, *members])
        self._session: Session | None = None

    def run(self, text: str, key: str | None, **parameters: Any) -> list[Any]:
        """Return the rows of a statement."""
        query = Query(text, {"samyama.idempotency_key": key} if key else None)
        return self._retried(lambda session: session.run(query, parameters).values())

    def members(self) -> tuple[str, ...]:
        return self._retried(self._server._members)

    def _retried(self, work: Callable[[Session], T]) -> T:
        def attempt() -> T:
            try:
                self._session = self._session or self.enter_context(
                    self._server._session("WRITE", next(self._uris))
                )
                return work(self._session)
            except PASSING:
                self._session = None
                self.close()
                raise

        return self._server._retried(attempt)


def _cut(batches: Iterable[Any], rows: int) -> Iterator[Any]:
    """Yield tables of exactly so many rows, and the rest, wherever the given batches end."""
    waiting: list[Any] = []
    count = 0
    for batch in batches:
        waiting.append(batch)
        count += len(batch)
        while count >= rows:
            table = pa.Table.from_batches(waiting)
            yield table.slice(0, rows)
            waiting, count = table.slice(rows).to_batches(), count - rows
    if count:
        yield pa.Table.from_batches(waiting)
