"""The embedded database for ``asyncio``.

Each call runs on its own thread: in a small pool, a commit could queue behind statements that are waiting
for it. Cancelling a task interrupts its call, waits for it to stop, and resets the session.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Literal, overload

from samyama._client.aio_results import AsyncResult, Worker
from samyama._client.aio_session import AsyncSession, AsyncTransaction, call_with_retries
from samyama._client.database import Database
from samyama._client.eager_result import EagerResult
from samyama._client.embedded.engine import Endpoints
from samyama._client.embedded.settings import LogLevel, Options, Overrides
from samyama._client.parameters import merge_parameters
from samyama._client.results import FETCH_ROWS
from samyama._client.session import AccessMode, Query, access_mode_of
from samyama._engine.procedures.user_code import UserCode

__all__ = ["AsyncDatabase", "AsyncResult", "AsyncSession", "AsyncTransaction"]


#: The maximum number of concurrent calls, which exceeds the engine's default admission limit.
_CALLS_MAX = 2_048


class AsyncDatabase:
    """:class:`Database` for ``asyncio``. Open it with ``async with`` or with :meth:`open`.

    Args:
        path: The data directory, or None for an in-memory database.
        read_only: As in :func:`samyama.open`.
        settings: Overrides of the default settings, as in :func:`samyama.open`.
        log_level: The level of the engine's log on stderr.

    Examples:
        >>> import asyncio
        >>> async def main():
        ...     async with samyama.AsyncDatabase() as db:
        ...         await db.define_procedure("people() :: (n :: INTEGER)", "MATCH (p) RETURN count(p) AS n")
        ...         await db.execute_query("CREATE (:Person {name: $name})", name="Ada")
        ...         async with await db.begin() as tx:
        ...             await tx.run("CREATE (:Person {name: 'Charles'})")
        ...         async with db.session() as session:
        ...             await session.run("CREATE (:Person {name: 'Mary'})")
        ...         return [record["n"] async for record in await db.execute("CALL people()")]
        >>> asyncio.run(main())
        [3]
    """

    def __init__(
        self,
        path: str | Path | None = None,
        *,
        read_only: bool = False,
        settings: Overrides = None,
        log_level: LogLevel = "off",
    ) -> None:
        # The database opens later, perhaps in another working directory.
        options = Options(path, settings, read_only, log_level)
        self._make = lambda: Database.__new__(Database)._open(options)
        #: None after closing, which selects the event loop's default executor.
        self._threads: ThreadPoolExecutor | None = ThreadPoolExecutor(
            _CALLS_MAX, thread_name_prefix="samyama-async"
        )
        self._database: Database | None = None

    async def open(self) -> AsyncDatabase:
        """Open the database on a thread, because reading a long log takes time.

        Returns:
            This database.

        Raises:
            OSError: The directory is in use, or cannot be read.

        Examples:
            >>> import asyncio
            >>> async def main():
            ...     db = await samyama.AsyncDatabase().open()
            ...     await db.close()
            >>> asyncio.run(main())
        """
        if self._database is None:
            loop = asyncio.get_running_loop()
            self._database = await loop.run_in_executor(self._threads, self._make)
        return self

    def _require_open(self) -> Database:
        if self._database is None:
            raise RuntimeError("the database is not open: use `async with`, or `await db.open()`")
        return self._database

    async def __aenter__(self) -> AsyncDatabase:
        return await self.open()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close this handle; see :meth:`Database.close`.

        A statement that another task is running raises RuntimeError. If it is a write, it may have been committed.

        Examples:
            >>> import asyncio
            >>> async def main():
            ...     db = await samyama.AsyncDatabase().open()
            ...     await db.close()
            >>> asyncio.run(main())
        """
        if self._database is not None:
            # Use another thread: the pool may be full of calls that this one terminates.
            await asyncio.to_thread(self._database.close)
            if (threads := self._threads) is not None:
                self._threads = None
                threads.shutdown(wait=False)

    async def serve(self, *, bolt_port: int = 0, http_port: int = 0) -> Endpoints:
        """Accept Bolt and HTTP connections on loopback; see :meth:`Database.serve`.

        Args:
            bolt_port: The port for drivers. 0 selects a free one.
            http_port: The port for the console. 0 selects a free one.

        Returns:
            The addresses.

        Raises:
            OSError: A port is in use.
            ValueError: The database is already served on other ports.

        Examples:
            >>> import asyncio
            >>> async def main():
            ...     async with samyama.AsyncDatabase() as db:
            ...         return (await db.serve()).uri.startswith("bolt://")
            >>> asyncio.run(main())
            True
        """
        return await asyncio.to_thread(
            self._require_open().serve, bolt_port=bolt_port, http_port=http_port
        )

    async def define_procedure(
        self,
        signature: str,
        body: str | None = None,
        *,
        rows: Sequence[Sequence[Any]] | None = None,
        mode: Literal["READ", "WRITE"] = "READ",
        description: str = "",
    ) -> None:
        """Define a procedure that queries of this database may CALL; see :meth:`Database.define_procedure`.

        Args:
            signature: ``name(argument :: TYPE, ...) :: (column :: TYPE, ...)``.
            body: A query that sees the arguments as variables and returns the columns.
            rows: Constant rows instead of a body. Each row holds values for the arguments, then for the
                columns. A call returns the columns of the rows whose argument values equal those of the
                call.
            mode: ``WRITE`` if the body may write.
            description: The text that SHOW PROCEDURES shows.

        Raises:
            ValueError: The signature, the rows or the body is invalid.
            RuntimeError: The database has not been opened.
        """
        database = self._require_open()
        await asyncio.get_running_loop().run_in_executor(
            self._threads,
            lambda: database.define_procedure(
                signature, body, rows=rows, mode=mode, description=description
            ),
        )

    async def register(self, code: UserCode) -> None:
        """Let queries of this database call Python code; see :meth:`Database.register`.

        Args:
            code: A function with the decorator :func:`samyama.procedure` or :func:`samyama.function`. It is not async.

        Raises:
            TypeError: It has no such decorator.
            ValueError: Its name has no namespace, or conflicts with a built-in.
            RuntimeError: The database has not been opened.

        Examples:
            >>> import asyncio
            >>> @samyama.function("math.double")
            ... def double(number: int) -> int:
            ...     return 2 * number
            >>> async def main():
            ...     async with samyama.AsyncDatabase() as db:
            ...         await db.register(double)
            ...         return await (await db.execute("RETURN math.double(2)")).value()
            >>> asyncio.run(main())
            [4]
        """
        await asyncio.get_running_loop().run_in_executor(
            self._threads, self._require_open().register, code
        )

    def session(
        self,
        *,
        default_access_mode: AccessMode = "WRITE",
        database: str | None = None,
        impersonated_user: str | None = None,
        fetch_size: int = FETCH_ROWS,
    ) -> AsyncSession:
        """Open a session; see :meth:`BaseDatabase.session`.

        Args:
            default_access_mode: ``READ`` forbids writes in this session.
            database: A name or alias, checked at the first statement. None means the home database.
            impersonated_user: Run statements with this user's privileges.
            fetch_size: How many rows a result fetches at a time; -1 fetches all at once.

        Returns:
            The session, for one thread at a time. Close it, or use it as a context manager.

        Raises:
            ValueError: ``default_access_mode`` or ``fetch_size`` is invalid.
            RuntimeError: The database has not been opened.
        """
        session = self._require_open().session(
            default_access_mode=default_access_mode,
            database=database,
            impersonated_user=impersonated_user,
            fetch_size=fetch_size,
        )
        return AsyncSession(Worker(lambda: self._threads, session), session)

    async def execute(
        self, query: str | Query, /, parameters: Mapping[str, Any] | None = None, **named: Any
    ) -> AsyncResult:
        """Run one auto-commit statement; its rows are fetched as they are read.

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
            RuntimeError: The database has not been opened.
        """
        return await self.session().run(query, parameters, **named)

    @overload
    async def execute_query[T](
        self,
        query_: str,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        *,
        result_transformer_: Callable[[AsyncResult], Awaitable[T]],
        **named: Any,
    ) -> T: ...

    @overload
    async def execute_query(
        self,
        query_: str,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        **named: Any,
    ) -> EagerResult: ...

    async def execute_query(
        self,
        query_: str,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        *,
        result_transformer_: Callable[[AsyncResult], Awaitable[Any]] | None = None,
        **named: Any,
    ) -> Any:
        """Run one statement, retry transient errors, and return all rows.

        Args:
            query_: The statement.
            parameters_: Its parameters. Those passed by name take precedence. Parameters whose names end in
                ``_`` must be passed here.
            routing_: ``r`` forbids writes, and ``w`` allows them.
            database_: As in :meth:`session`.
            result_transformer_: A coroutine function that is called with the :class:`AsyncResult`. A write is
                committed first, even if this raises.
            **named: Parameters by name.

        Returns:
            The records, the summary and the column names, or the value of ``result_transformer_``.

        Raises:
            QueryError: The statement fails to compile or run.
            ConstraintError: The statement would violate a constraint.
            TypeError: A parameter has an unsupported type, or an unknown keyword ends in ``_``.
            ValueError: ``routing_`` is neither ``r`` nor ``w``.
            TransientError: The transaction still fails when retries time out (by default after 30 seconds).
            RuntimeError: The database has not been opened.
        """
        transform = result_transformer_ or AsyncResult.to_eager_result
        parameters = merge_parameters(parameters_, named)
        mode = access_mode_of(routing_)
        async with self.session(default_access_mode=mode, database=database_) as session:
            return await transform(await call_with_retries(lambda: session.run(query_, parameters)))

    async def begin(self, *, read_only: bool = False) -> AsyncTransaction:
        """Begin an explicit transaction: ``async with await db.begin() as transaction``.

        Args:
            read_only: True forbids writes.

        Returns:
            The transaction. As a context manager it commits, or rolls back on an exception.

        Raises:
            RuntimeError: The database has not been opened.
        """
        session = self.session(default_access_mode="READ" if read_only else "WRITE")
        return await session.begin_transaction()
