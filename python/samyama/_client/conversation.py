"""The protocol between a session and an engine, which runs in this process or behind a socket.

Both kinds of engine have the same calls (``_core.Session`` and ``BoltBackend``).
:class:`Conversation` adds the order of calls that Bolt demands:

- The rows of an auto-commit statement are fetched before the next statement begins.
- The results of a transaction are discarded before it is committed or rolled back.
- After any failure, also an exception raised by a signal handler, the engine is reset, so that the
  session can be used again.
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Any, Protocol

from samyama._client.parameters import refuse_driver_values
from samyama._client.results import Result

if TYPE_CHECKING:
    from samyama._core import ArrowEncoder

__all__ = ["Conversation", "Backend"]


class Backend(Protocol):
    """Runs statements: a session of the engine in this process, or a connection to a server."""

    def begin(self, options: dict[str, Any] | None) -> None: ...
    def run(
        self, query: str, parameters: dict[str, Any], options: dict[str, Any] | None
    ) -> tuple[list[str], int]: ...
    def pull(
        self, qid: int, n: int | None, discard: bool, into: ArrowEncoder | None
    ) -> tuple[list[tuple[Any, ...]], dict[str, Any] | None]: ...
    def commit(self) -> str: ...
    def rollback(self) -> None: ...
    def interrupt(self) -> None: ...
    def abandon(self, qid: int) -> None: ...
    def reset(self) -> None: ...
    def close(self) -> None: ...


class Conversation:
    """One session's open results and transaction, and the engine that runs its statements.

    ``transaction`` identifies the explicit transaction from its start until it ends or fails, and is None otherwise.
    """

    def __init__(self, backend: Backend, fetch_rows: int | None) -> None:
        self._backend = backend
        self._fetch_rows = fetch_rows
        #: Results for which the engine may still hold rows. Weak references: nobody can read the
        #: rows of a result that no caller holds.
        self._results: set[weakref.ref[Result]] = set()
        self.transaction: object | None = None

    def _streaming(self) -> list[Result]:
        if not self._results:
            return []
        held = [reference() for reference in tuple(self._results)]
        return [result for result in held if result is not None and result._is_streaming]

    def begin(self, options: dict[str, Any]) -> None:
        self._make_room()
        try:
            self._backend.begin(options)
        except BaseException:
            self._fail()
            raise
        self.transaction = object()

    def run(self, query: str, parameters: dict[str, Any], options: dict[str, Any] | None) -> Result:
        """Start a statement and fetch its first rows.

        ``options`` are those of an auto-commit statement; None for a statement of the open
        transaction.
        """
        if options is not None:
            self._make_room()
        try:
            refuse_driver_values(parameters)
            keys, qid = self._backend.run(query, parameters, options)
        except BaseException:
            self._fail()
            raise
        result = Result(self, query, keys, qid, self._fetch_rows)
        # The engine executes a statement at its first pull. With the pull here, a write is done
        # when `run` returns, and errors are raised by `run`.
        result._fetch(self._fetch_rows)
        if result._is_streaming:
            self._results.add(weakref.ref(result, self._results.discard))
        return result

    def pull(
        self, qid: int, n: int | None, discard: bool, into: ArrowEncoder | None
    ) -> tuple[list[tuple[Any, ...]], dict[str, Any] | None]:
        try:
            return self._backend.pull(qid, n, discard, into)
        except BaseException:
            self._fail()
            raise

    def abandon(self, qid: int) -> None:
        """Tell the engine that nobody will read the remaining rows of a result. Never waits."""
        self._backend.abandon(qid)

    def commit(self) -> str:
        """Commit the transaction and return its bookmark."""
        for result in self._streaming():
            result._discard("the transaction has ended")
        self.transaction = None
        try:
            return self._backend.commit()
        except BaseException:
            self._fail()
            raise

    def rollback(self) -> None:
        """Undo the transaction, if it is still open."""
        if self.transaction is None:
            return
        self.transaction = None
        is_streaming = bool(self._streaming())
        self._end_results("the transaction was rolled back")
        if is_streaming:
            self._backend.reset()
        else:
            self._backend.rollback()

    def interrupt(self) -> None:
        """Tell the call that runs on another thread to end soon. That call fails, unless it has succeeded already."""
        self._backend.interrupt()

    def reset(self) -> None:
        """Discard all open results and roll back the open transaction."""
        self.transaction = None
        self._end_results("the session was reset")
        self._backend.reset()

    def close(self) -> None:
        self.transaction = None
        self._end_results("the session is closed")
        self._backend.close()

    def _make_room(self) -> None:
        """Fetch the remaining rows of earlier results: the engine serves only one auto-commit result at a time."""
        if self.transaction is not None:
            raise RuntimeError("a transaction is open in this session: end it first")
        for result in self._streaming():
            result._buffer_all()

    def _end_results(self, why: str) -> None:
        for result in self._streaming():
            result._end(why)

    def _fail(self) -> None:
        """End all results and reset the engine, which refuses every call after a failure until it is reset.

        After an exception of a signal handler the reset also reads the answer that is still on its
        way.
        """
        self.transaction = None
        self._end_results("a statement of the session has failed since")
        self._backend.reset()
