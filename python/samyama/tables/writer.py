"""Writes partitions in batches, so that a partition which is written again takes effect once.

Each batch has an idempotency key made of the job, the partition and the batch's number. The database compares the
parameters of a repeated key, so a partition that comes again with other rows, or in another order, is refused.

A task whose input fails in Spark sees an ordinary end, so a later attempt may have more rows. Therefore only full
batches are written. The key of a batch that is not full gets an empty write, which says that the batch is halved, and
each half is treated in the same way. Every attempt then cuts the rows at the same places.

The database forgets its oldest keys first. The job therefore begins by storing a random answer under a key of its own.
As long as that answer comes back, no key of the job has been forgotten. It is asked for around every batch.
"""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from typing import Any, Literal, TypeVar

import pyarrow as pa

from samyama._client.address import Address
from samyama._client.session import Query, Session
from samyama.errors import ClientError
from samyama.tables.server import Server
from samyama.tables.statements import parameter_names, refuse_use

__all__ = ["TableWriter"]

T = TypeVar("T")

BATCH_ROWS = 5_000
_KEY = "samyama.idempotency_key"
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
        ValueError: The statement returns rows, has other parameters than ``$rows``, or has ``USE`` and is not
            idempotent; or ``batch_rows`` is below 1.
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
        if not idempotent:
            refuse_use(statement)
        if batch_rows < 1:
            raise ValueError(f"`batch_rows` is at least 1, not {batch_rows}")
        self._server, self._statement, self._batch_rows = server, statement, batch_rows
        self._job = None if idempotent else f"tables {uuid.uuid4()}"
        with _Connection(server, (server.uri,)) as connection:
            if connection.columns(statement):
                # The database keeps only small answers with a key, so a repeated batch could fail.
                raise ValueError(
                    "nobody would read the rows of the statement: leave out its RETURN"
                )
            self._members = connection.members()
            self._answer = self._job and connection.run(_NOTHING, self._job)

    def write(self, partition: int, batches: Iterable[Any]) -> int:
        """Write one partition, or what is missing of it.

        Args:
            partition: Its number, which no other partition of the job has.
            batches: Its rows, as Arrow record batches of any sizes. They must begin with those of each earlier attempt.

        Returns:
            The number of its rows.

        Raises:
            ValueError: An earlier attempt had other rows, or the database no longer knows what was written.
            SamyamaError: The statement fails.
        """
        count = 0
        with _Connection(self._server, self._members) as connection:
            for number, rows in enumerate(_cut(batches, self._batch_rows)):
                self._require_keys(connection)
                if self._job:
                    self._put(connection, f"{partition} {number} ", rows, self._batch_rows)
                elif len(rows):
                    connection.run(self._statement, None, rows=rows)
                count += len(rows)
            self._require_keys(connection)
        return count

    def _put(self, connection: _Connection, place: str, rows: Any, rows_max: int) -> None:
        """Write the rows of a batch, or of a half of one, which has room for ``rows_max``."""
        key = f"{self._job} {place}"
        if len(rows) == rows_max and connection.offer(self._statement, key, rows=rows):
            return
        if not (halved := connection.offer(_NOTHING, key)):
            raise ValueError(
                f"partition {place.split()[0]} has other rows than in an earlier attempt, so it is only written in"
                f" part. Sort each partition, or {_WAY_OUT}"
            )
        # Without rows, the search only goes on to where an earlier attempt may have written some.
        if len(rows) or halved == "repeated":
            half = (rows_max + 1) // 2
            self._put(connection, f"{place}0", rows.slice(0, half), half)
            if half <= len(rows) and half < rows_max:
                self._put(connection, f"{place}1", rows.slice(half), rows_max - half)

    def _require_keys(self, connection: _Connection) -> None:
        if self._job and connection.run(_NOTHING, self._job) != self._answer:
            raise ValueError(
                "the database does not remember the idempotency keys of this job, so a repeated task could write rows"
                f" twice, and may have done so in its last batch. The user must be allowed to write. Write less in one"
                f" job, or {_WAY_OUT}"
            )


class _Connection(ExitStack):
    """Sends a statement until it is answered. After a failure it connects to the next member."""

    def __init__(self, server: Server, members: tuple[str, ...]) -> None:
        super().__init__()
        self._server = server
        self._client = self.enter_context(server._client())
        if self._client._pool.routed:
            self._client._pool.add_servers(Address.parse(uri).servers[0] for uri in members)

    def run(self, text: str, key: str | None, **parameters: Any) -> list[Any]:
        """Return the rows of a statement."""
        query = Query(text, {_KEY: key} if key else None)
        return self._retried(lambda session: session.run(query, parameters).values())

    def columns(self, text: str) -> list[str]:
        """Compile a statement, and return the names of its columns."""
        return self._retried(lambda session: session.run(f"EXPLAIN {text}", rows=[]).keys())

    def offer(self, text: str, key: str, **parameters: Any) -> Literal["new", "repeated"] | None:
        """Run a statement under a key. Return None if the key stands for something else."""
        query = Query(text, {_KEY: key})
        try:
            summary = self._retried(lambda session: session.run(query, parameters).consume())
        except ClientError as error:
            if error.code.endswith(".ArgumentError") and key in error.message:
                return None
            raise
        return "repeated" if summary._outcome.get("_samyama_repeated") else "new"

    def members(self) -> tuple[str, ...]:
        return self._retried(self._server._members)

    def _retried(self, work: Callable[[Session], T]) -> T:
        with self._client.session(database=self._server.database) as session:
            return self._client._retry.call(lambda: work(session), idempotent=True)


def _cut(batches: Iterable[Any], rows: int) -> Iterator[Any]:
    """Yield tables of exactly so many rows, wherever the given batches end, and then the rest, which may be empty."""
    waiting: list[Any] = []
    count = 0
    for batch in batches:
        waiting.append(batch)
        count += len(batch)
        while count >= rows:
            table = pa.Table.from_batches(waiting)
            yield table.slice(0, rows)
            waiting, count = table.slice(rows).to_batches(), count - rows
    # A slice of a table without columns would have as many rows as were asked for.
    yield pa.Table.from_batches(waiting) if count else pa.table({"nothing": []})
