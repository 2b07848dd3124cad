"""Results for ``asyncio``, and the worker that runs blocking calls on a thread."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, overload

from samyama._client.eager_result import EagerResult
from samyama._client.record import Record
from samyama._client.results import Result
from samyama._client.session import Session
from samyama._client.summary import Summary

if TYPE_CHECKING:
    import networkx
    import pandas
    import pyarrow

__all__ = ["AsyncResult", "Worker"]


async def _wait_shielded[T](future: asyncio.Future[T]) -> None:
    """Shield a session's reset from a second cancellation, which could otherwise allow a partial commit."""
    while not future.done():
        with suppress(asyncio.CancelledError):
            await asyncio.wait([future])
    # Retrieve the exception so that asyncio does not log it. The caller raises CancelledError.
    with suppress(asyncio.CancelledError):
        future.exception()


class Worker:
    """Runs the calls of one session, one at a time, on threads of the pool that ``threads`` returns."""

    def __init__(self, threads: Callable[[], ThreadPoolExecutor | None], session: Session) -> None:
        self._threads = threads
        self._session = session
        #: Without it, statements that ``asyncio.gather`` starts together could get each other's rows.
        self._lock = asyncio.Lock()
        #: A waiting call was cancelled, so the next call must end the transaction first.
        self._is_reset_due = False

    async def do[T](self, work: Callable[[], T]) -> T:
        """Run ``work`` on a thread. If the waiting task is cancelled, tell the engine to stop and wait for it."""
        await self._acquire()
        try:
            while self._is_reset_due:
                self._is_reset_due = False
                await self._run(self._session._reset)
            return await self._run(work)
        finally:
            self._lock.release()

    async def _run[T](self, work: Callable[[], T]) -> T:
        loop = asyncio.get_running_loop()
        future = loop.run_in_executor(self._threads(), work)
        try:
            # The thread may have finished already. Every call must still let other tasks run, and be cancellable.
            await asyncio.sleep(0)
            # Unlike `asyncio.shield`, this does not log the error of an interrupted call.
            await asyncio.wait([future])
            return future.result()
        except asyncio.CancelledError:
            self._session._interrupt()
            await _wait_shielded(future)
            # If the call ended before the interruption reached it, the next call would fail instead.
            await _wait_shielded(loop.run_in_executor(self._threads(), self._session._reset))
            raise

    async def _acquire(self) -> None:
        try:
            await self._lock.acquire()
        except asyncio.CancelledError:
            # The transaction must not be committed without the cancelled statement, even by an already queued call.
            if self._session._is_in_transaction:
                self._session._interrupt()
                self._is_reset_due = True
                await _wait_shielded(asyncio.ensure_future(self.do(lambda: None)))
            raise


class AsyncResult:
    """The rows of one statement. Read them with ``async for``, which fetches them in batches, or all at once.

    Examples:
        >>> import asyncio
        >>> async def main():
        ...     async with samyama.AsyncDatabase() as db:
        ...         result = await db.execute("UNWIND [1, 2] AS x RETURN x")
        ...         print(result.keys(), await result.peek())
        ...         print(await result.fetch(1), await result.fetch_all())
        ...         print((await result.consume()).query_type, result.closed())
        >>> asyncio.run(main())
        ['x'] <Record x=1>
        [<Record x=1>] [<Record x=2>]
        r True

        Each of the other methods reads all remaining rows, like the :class:`Result` method of the same name.

        >>> async def main():
        ...     async with samyama.AsyncDatabase() as db:
        ...         run = lambda: db.execute("RETURN 1 AS x")
        ...         print(await (await run()).single(), await (await run()).value())
        ...         print(await (await run()).values(), await (await run()).data())
        ...         print((await (await run()).to_eager_result()).records)
        ...         print((await (await run()).to_df()).shape, (await (await run()).to_arrow()).to_pydict())
        ...         reader = await (await run()).to_arrow_reader()
        ...         print((await asyncio.to_thread(reader.read_all)).to_pydict())
        ...         result = await db.execute("CREATE (p:Person) RETURN p")
        ...         print((await result.to_networkx()).number_of_nodes())
        >>> asyncio.run(main())
        <Record x=1> [1]
        [[1]] [{'x': 1}]
        [<Record x=1>]
        (1, 1) {'x': [1]}
        {'x': [1]}
        1
    """

    def __init__(self, worker: Worker, result: Result) -> None:
        self._worker = worker
        self._result = result

    def __aiter__(self) -> AsyncIterator[Record]:
        return self

    async def __anext__(self) -> Record:
        # Rows that are already fetched need no thread.
        while (record := self._result._take_buffered()) is None:
            if not await self._worker.do(self._result._has_row):
                raise StopAsyncIteration
        return record

    def keys(self) -> list[str]:
        """Return the column names."""
        return self._result.keys()

    def closed(self) -> bool:
        """Return True if no more rows can be read."""
        return self._result.closed()

    async def peek(self) -> Record | None:
        """Return the next row without consuming it, or None if there is none.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._worker.do(self._result.peek)

    async def fetch(self, n: int) -> list[Record]:
        """Return the next ``n`` rows, or fewer if fewer remain.

        Args:
            n: The maximum number of rows to return.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(lambda: self._result.fetch(n))

    async def fetch_all(self) -> list[Record]:
        """Return all remaining rows.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(self._result.fetch_all)

    @overload
    async def single(self, strict: Literal[False] = False) -> Record | None: ...

    @overload
    async def single(self, strict: Literal[True]) -> Record: ...

    async def single(self, strict: bool = False) -> Record | None:
        """Return the only row, or None if there is none; see :meth:`Result.single`.

        Args:
            strict: True makes a result without rows an error.

        Raises:
            ResultError: There is more than one row, or there is none and ``strict`` is true.
        """
        if strict:
            return await self._take(lambda: self._result.single(strict=True))
        return await self._take(self._result.single)

    async def value(self, key: int | str = 0, default: Any = None) -> list[Any]:
        """Return one column of all remaining rows.

        Args:
            key: A column name or zero-based index.
            default: The value to use if the column does not exist.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(lambda: self._result.value(key, default))

    async def values(self, *keys: int | str) -> list[list[Any]]:
        """Return the values of all remaining rows, one list per row.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(lambda: self._result.values(*keys))

    async def data(self, *keys: int | str) -> list[dict[str, Any]]:
        """Return all remaining rows as plain Python values; see :meth:`Record.data`.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(lambda: self._result.data(*keys))

    async def to_eager_result(self) -> EagerResult:
        """Return all remaining rows, the summary and the column names.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(self._result.to_eager_result)

    async def consume(self) -> Summary:
        """Discard the remaining rows and return the summary.

        Returns:
            The summary of the statement.

        Raises:
            ResultError: The transaction ended before the rows were fetched.
        """
        return await self._worker.do(self._result.consume)

    async def to_df(self, expand: bool = False) -> pandas.DataFrame:
        """Return all remaining rows as a pandas data frame; see :meth:`Result.to_df`.

        Args:
            expand: Spread nodes, relationships, lists and maps over several columns, with names such as
                ``n().labels``, ``n().prop.x`` and ``r->.type``.

        Returns:
            A frame of shape (rows, columns).

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(lambda: self._result.to_df(expand))

    async def to_arrow(self, column_types: Mapping[str, str] | None = None) -> pyarrow.Table:
        """Return all remaining rows as an Arrow table; see :meth:`Result.to_arrow`.

        Args:
            column_types: The types of some columns.

        Returns:
            A table of shape (rows, columns).

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
            TypeError: A column holds nodes, relationships or paths, or values of different types.
        """
        return await self._take(lambda: self._result.to_arrow(column_types))

    async def to_arrow_reader(
        self, column_types: Mapping[str, str] | None = None
    ) -> pyarrow.RecordBatchReader:
        """Return the remaining rows as Arrow batches; see :meth:`Result.to_arrow_reader`.

        Args:
            column_types: The types of some columns.

        Returns:
            The reader. Reading it blocks, so do that on a thread, and do not use the session meanwhile.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
            TypeError: A column holds nodes, relationships or paths, or values of different types.
        """
        return await self._take(lambda: self._result.to_arrow_reader(column_types))

    async def to_networkx(self) -> networkx.MultiDiGraph[str]:
        """Return the nodes and relationships of all remaining rows as a graph; see :meth:`Result.to_networkx`.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return await self._take(self._result.to_networkx)

    async def _take[T](self, read: Callable[[], T]) -> T:
        """Run a call that consumes rows. Cancellation loses them, so it also invalidates the result."""
        try:
            return await self._worker.do(read)
        except asyncio.CancelledError:
            self._result._mark_consumed()
            raise
