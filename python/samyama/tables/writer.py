"""Writes partitions in batches, exactly once even if a task is retried.

Each batch has an idempotency key made of the job, partition and batch number. The database compares the parameters
of a repeated key, so a retry with different rows, or a different order, is rejected.

A Spark task whose input fails sees a normal end of input, so a retry may have more rows. Therefore only full batches
are written. A partial batch records a no-op under its key, marking it as split, and each half is handled
recursively. Every attempt then splits the rows at the same positions.

The database evicts its oldest keys first, so the job starts by storing a random result under a sentinel key. While
that result is returned, none of the job's keys has been evicted. It is checked before and after every batch.
"""

import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from typing import Any, Literal

import pyarrow as pa

from samyama._base import codes
from samyama._client.address import Address
from samyama._client.retry import IDEMPOTENCY_KEY
from samyama._client.session import Query, Session
from samyama.errors import ClientError
from samyama.tables.server import Server
from samyama.tables.statements import check_statement

__all__ = ["TableWriter"]


BATCH_ROWS = 5_000
#: A read would not record its key, so this is a write that changes nothing.
_NO_OP = "FOREACH (never IN [] | CREATE ()) RETURN randomUUID()"
_IDEMPOTENT_HINT = "use an idempotent statement (MERGE) and set `idempotent`"


class TableWriter:
    """A write job. It holds no connection, so it can be sent to other processes.

    Each batch is a separate transaction. If the job fails, committed batches are not rolled back.

    Args:
        server: The connection settings.
        statement: Receives each batch as ``$rows``, a list of maps.
        batch_rows: The number of rows per transaction.
        idempotent: Whether the statement is safe to repeat. If so, no idempotency keys are used.

    Raises:
        ValueError: The statement returns rows, has parameters other than ``$rows``, or has ``USE`` and is not
            idempotent; or ``batch_rows`` is below 1.
        SamyamaError: The server rejects the login or the statement.
        ConnectionError: No member is reachable.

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
        if check_statement(statement, allows_use=idempotent) != {"rows"}:
            raise ValueError(
                "the statement must have exactly one parameter, $rows: UNWIND $rows AS row ..."
            )
        if batch_rows < 1:
            raise ValueError(f"`batch_rows` must be at least 1, got {batch_rows}")
        self._server, self._statement, self._batch_rows = server, statement, batch_rows
        self._job = None if idempotent else f"tables {uuid.uuid4()}"
        with _Connection(server, (server.uri,)) as connection:
            if connection.explain(statement)[0]:
                # The database stores only small results with a key, so a repeated batch could fail.
                raise ValueError("the statement must not return rows: remove its RETURN clause")
            self._members = connection.members()
            if idempotent:
                # An alias may be retargeted during the job. With keys, the sentinel detects that.
                self._server = replace(server, database=connection.explain("RETURN 1")[1])
            self._sentinel = self._job and connection.run(_NO_OP, self._job)

    def write(self, partition: int, batches: Iterable[Any]) -> int:
        """Write one partition, skipping the rows that an earlier attempt committed.

        Args:
            partition: The partition number, unique within the job.
            batches: Arrow record batches of any size. The rows of every earlier attempt must be a prefix.

        Returns:
            The number of rows in the partition.

        Raises:
            ValueError: An earlier attempt had different rows, or the job's idempotency keys were evicted.
            SamyamaError: The statement fails.
        """
        count = 0
        with _Connection(self._server, self._members) as connection:
            for number, rows in enumerate(_rebatch(batches, self._batch_rows)):
                self._require_keys(connection)
                if self._job:
                    self._put(connection, f"{partition} {number} ", rows, self._batch_rows)
                elif len(rows):
                    connection.run(self._statement, None, rows=rows)
                count += len(rows)
            self._require_keys(connection)
        return count

    def _put(self, connection: _Connection, position: str, rows: Any, rows_max: int) -> None:
        """Write a batch, or part of a split batch, whose capacity is ``rows_max``."""
        key = f"{self._job} {position}"
        if len(rows) == rows_max and connection.run_with_key(self._statement, key, rows=rows):
            return
        if not (halved := connection.run_with_key(_NO_OP, key)):
            raise ValueError(
                f"partition {position.split()[0]} differs from an earlier attempt, so it was written only in"
                f" part. Sort each partition, or {_IDEMPOTENT_HINT}"
            )
        # With no rows left, descend only where an earlier attempt may have written some.
        if len(rows) or halved == "repeated":
            half = (rows_max + 1) // 2
            self._put(connection, f"{position}0", rows.slice(0, half), half)
            if half <= len(rows) and half < rows_max:
                self._put(connection, f"{position}1", rows.slice(half), rows_max - half)

    def _require_keys(self, connection: _Connection) -> None:
        if self._job and connection.run(_NO_OP, self._job) != self._sentinel:
            raise ValueError(
                "the database no longer has the idempotency keys of this job, so a retried task could write rows"
                f" twice, and may have done so in its last batch. The user must be allowed to write. Write less in one"
                f" job, or {_IDEMPOTENT_HINT}"
            )


class _Connection(ExitStack):
    """Sends a statement until it gets a response. After a failure it connects to the next member."""

    def __init__(self, server: Server, members: tuple[str, ...]) -> None:
        super().__init__()
        self._server = server
        self._client = self.enter_context(server._client())
        if self._client._pool.routed:
            self._client._pool.add_servers(Address.parse(uri).servers[0] for uri in members)

    def run(self, text: str, key: str | None, **parameters: Any) -> list[Any]:
        """Return the rows of a statement."""
        query = Query(text, {IDEMPOTENCY_KEY: key} if key else None)
        return self._with_retries(lambda session: session.run(query, parameters).values())

    def explain(self, text: str) -> tuple[list[str], str | None]:
        """Compile a statement. Return the names of its columns, and that of its database."""

        def attempt(session: Session) -> tuple[list[str], str | None]:
            result = session.run(f"EXPLAIN {text}", rows=[])
            return result.keys(), result.consume().database

        return self._with_retries(attempt)

    def run_with_key(
        self, text: str, key: str, **parameters: Any
    ) -> Literal["new", "repeated"] | None:
        """Run a statement under a key. Return None if the key was used for a different request."""

        def attempt(session: Session) -> Literal["new", "repeated"] | None:
            try:
                summary = session.run(Query(text, {IDEMPOTENCY_KEY: key}), parameters).consume()
            except ClientError as error:
                if error.code == codes.ARGUMENT_ERROR and key in error.message:
                    return None
                raise
            return "repeated" if summary._outcome.get("_samyama_repeated") else "new"

        return self._with_retries(attempt)

    def members(self) -> tuple[str, ...]:
        return self._with_retries(self._server._members)

    def _with_retries[T](self, work: Callable[[Session], T]) -> T:
        with self._client.session(database=self._server.database) as session:
            # The sentinel detects evicted keys.
            return self._client._retry.call(lambda: work(session), idempotent_for_s=float("inf"))


def _rebatch(batches: Iterable[Any], rows: int) -> Iterator[Any]:
    """Yield tables of exactly ``rows`` rows, then the remainder, which may be empty."""
    pending: list[Any] = []
    count = 0
    for batch in batches:
        pending.append(batch)
        count += len(batch)
        while count >= rows:
            table = pa.Table.from_batches(pending)
            yield table.slice(0, rows)
            pending, count = table.slice(rows).to_batches(), count - rows
    # A slice of a table without columns would have as many rows as were asked for.
    yield pa.Table.from_batches(pending) if count else pa.table({"nothing": []})
