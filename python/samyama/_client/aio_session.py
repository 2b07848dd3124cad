"""Sessions and transactions for asyncio."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from types import TracebackType
from typing import Any, Concatenate

from samyama._client.aio_results import AsyncResult, Worker
from samyama._client.retry import DEFAULT_RETRY, Backoff
from samyama._client.session import Query, Session, Transaction
from samyama.errors import TransientError

__all__ = ["AsyncSession", "AsyncTransaction", "call_with_retries"]


class AsyncSession:
    """Runs one statement or transaction at a time. Created by :meth:`AsyncDatabase.session`.

    Examples:
        >>> import asyncio
        >>> async def column(tx, query):
        ...     return await (await tx.run(query)).value()
        >>> async def main():
        ...     async with samyama.AsyncDatabase() as db:
        ...         session = db.session()
        ...         await session.run("CREATE (:Counter {n: 1})")
        ...         async with await session.begin_transaction() as tx:
        ...             await tx.run("MATCH (c:Counter) SET c.n = c.n + 1")
        ...         await session.execute_write(column, "MATCH (c:Counter) SET c.n = c.n + 1")
        ...         print(await session.execute_read(column, "MATCH (c:Counter) RETURN c.n"))
        ...         await session.close()
        >>> asyncio.run(main())
        [3]
    """

    def __init__(self, worker: Worker, session: Session) -> None:
        self._worker = worker
        self._session = session

    async def __aenter__(self) -> AsyncSession:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Roll back the open transaction, if any. Unfetched rows are discarded."""
        await self._worker.do(self._session.close)

    async def run(
        self, query: str | Query, /, parameters: Mapping[str, Any] | None = None, **named: Any
    ) -> AsyncResult:
        """Run an auto-commit statement. A write is committed when this returns.

        Args:
            query: The Cypher statement, as a string or a :class:`Query` with options.
            parameters: Its parameters. Those whose names end in ``_`` must be passed here.
            **named: Keyword parameters, which take precedence.

        Returns:
            The result, whose rows are fetched as they are read.

        Raises:
            QueryError: The statement fails to compile or run.
            ConstraintError: The statement would violate a constraint.
            TypeError: A parameter has an unsupported type, or an unknown keyword ends in ``_``.
            RuntimeError: A transaction is open in this session.
        """
        result = await self._worker.do(lambda: self._session.run(query, parameters, **named))
        return AsyncResult(self._worker, result)

    async def begin_transaction(
        self, metadata: Mapping[str, Any] | None = None, timeout: float | None = None
    ) -> AsyncTransaction:
        """Begin an explicit transaction; see :meth:`Session.begin_transaction`.

        Args:
            metadata: Shown by SHOW TRANSACTIONS, as in :class:`Query`.
            timeout: The transaction timeout in seconds, as in :class:`Query`.

        Returns:
            The transaction. As a context manager it commits, or rolls back on an exception.

        Raises:
            RuntimeError: A transaction is open in this session.
            ClientError: The database of the session does not exist.
        """
        transaction = await self._worker.do(
            lambda: self._session.begin_transaction(metadata, timeout)
        )
        return AsyncTransaction(self._worker, transaction)

    async def execute_read[**P, T](
        self,
        work: Callable[Concatenate[AsyncTransaction, P], Awaitable[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Await ``work`` in a read-only transaction.

        Args:
            work: A coroutine function that takes the transaction. It may be called more than once.
            *args: Additional positional arguments of ``work``.
            **kwargs: Keyword arguments of ``work``.

        Returns:
            The value that ``work`` returns.

        Raises:
            TransientError: The transaction still fails when retries time out (by default after 30 seconds).
            RuntimeError: A transaction is open in this session.
            ClientError: A statement is invalid, or tries to write.
        """
        return await self._run_managed(True, work, *args, **kwargs)

    async def execute_write[**P, T](
        self,
        work: Callable[Concatenate[AsyncTransaction, P], Awaitable[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Await ``work`` in a transaction and commit it, retrying on transient errors.

        Args:
            work: A coroutine function that takes the transaction. It may be called more than once.
            *args: Additional positional arguments of ``work``.
            **kwargs: Keyword arguments of ``work``.

        Returns:
            The value that ``work`` returns.

        Raises:
            TransientError: The transaction still fails when retries time out (by default after 30 seconds).
            RuntimeError: A transaction is open in this session.
            ClientError: A statement is invalid, or violates a constraint.
        """
        return await self._run_managed(False, work, *args, **kwargs)

    async def _run_managed[**P, T](
        self,
        read_only: bool,
        work: Callable[Concatenate[AsyncTransaction, P], Awaitable[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        async def attempt() -> T:
            begun = await self._worker.do(lambda: self._session._begin(read_only))
            async with AsyncTransaction(self._worker, begun) as transaction:
                return await work(transaction, *args, **kwargs)

        return await call_with_retries(attempt)


class AsyncTransaction:
    """An open transaction. ``async with`` commits it at the end, or rolls it back if an exception is raised.

    Examples:
        >>> import asyncio
        >>> async def main():
        ...     async with samyama.AsyncDatabase() as db:
        ...         tx = await db.begin()
        ...         try:
        ...             result = await tx.run("CREATE (a:Account {balance: 10}) RETURN a.balance >= 0")
        ...             if all(await result.value()):
        ...                 await tx.commit()
        ...             else:
        ...                 await tx.rollback()
        ...         finally:
        ...             await tx.close()
        ...         return tx.closed()
        >>> asyncio.run(main())
        True
    """

    def __init__(self, worker: Worker, transaction: Transaction) -> None:
        self._worker = worker
        self._transaction = transaction

    async def __aenter__(self) -> AsyncTransaction:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self._worker.do(lambda: self._transaction.__exit__(kind, error, trace))

    async def run(
        self, query: str, /, parameters: Mapping[str, Any] | None = None, **named: Any
    ) -> AsyncResult:
        """Run a statement, which sees the changes of earlier ones. If it fails, the transaction is rolled back.

        Args:
            query: The Cypher statement.
            parameters: Its parameters. Those whose names end in ``_`` must be passed here.
            **named: Keyword parameters, which take precedence.

        Returns:
            The result, whose rows are fetched as they are read.

        Raises:
            QueryError: The statement fails to compile or run.
            ConstraintError: The statement would violate a constraint.
            TypeError: A parameter has an unsupported type, or an unknown keyword ends in ``_``.
            TransientError: The transaction conflicts with another one. Retry it.
            RuntimeError: The transaction has ended or failed.
        """
        result = await self._worker.do(lambda: self._transaction.run(query, parameters, **named))
        return AsyncResult(self._worker, result)

    def closed(self) -> bool:
        """Return True if the transaction was committed or rolled back, or has failed."""
        return self._transaction.closed()

    async def commit(self) -> str:
        """Commit the transaction and return its bookmark.

        Returns:
            The bookmark, which identifies the state of the database after the commit.

        Raises:
            TransientError: The transaction conflicts with another one. Retry it.
            RuntimeError: The transaction has ended or failed.
        """
        return await self._worker.do(self._transaction.commit)

    async def rollback(self) -> None:
        """Roll back the transaction. Does nothing if it has already ended or failed."""
        await self._worker.do(self._transaction.rollback)

    async def close(self) -> None:
        """Roll the transaction back, unless it has ended."""
        await self._worker.do(self._transaction.close)


async def call_with_retries[T](work: Callable[[], Awaitable[T]]) -> T:
    """The asynchronous equivalent of ``RetryPolicy.call``."""
    backoff = Backoff(DEFAULT_RETRY)
    while True:
        try:
            return await work()
        except TransientError as error:
            await asyncio.sleep(backoff.pause_s(error))
