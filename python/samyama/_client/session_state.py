"""Enforces Bolt's ordering rules on an embedded or remote backend.

- An auto-commit result is buffered before the next statement begins.
- A transaction's results are discarded before it commits or rolls back.
- After any failure, including an exception from a signal handler, the backend is reset.
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Any, Protocol

from samyama._client.results import Result

if TYPE_CHECKING:
    from samyama._core import ArrowEncoder, FrameBuilder

__all__ = ["SessionState", "Backend"]


_FAILED = "a later statement in the session failed"


class Backend(Protocol):
    """Runs statements: ``_core.Session`` in this process, or ``BoltBackend`` on a server."""

    def begin(self, options: dict[str, Any] | None) -> None: ...
    def run(
        self, query: str, parameters: dict[str, Any], options: dict[str, Any] | None
    ) -> tuple[list[str], int]: ...
    def pull(
        self, qid: int, n: int | None, discard: bool, into: ArrowEncoder | FrameBuilder | None
    ) -> tuple[list[tuple[Any, ...]], dict[str, Any] | None]: ...
    def commit(self) -> str: ...
    def rollback(self) -> None: ...
    def interrupt(self) -> None: ...
    def abandon(self, qid: int) -> None: ...
    def reset(self) -> None: ...
    def close(self) -> None: ...


class SessionState:
    """One session's open results and transaction, and the engine that runs its statements.

    ``transaction`` identifies the explicit transaction from its start until it ends or fails, and is None otherwise.
    """

    def __init__(self, backend: Backend, fetch_rows: int | None) -> None:
        self._backend = backend
        self._fetch_rows = fetch_rows
        #: Results that may have unfetched rows. Weak, because an unreferenced result needs no buffering.
        self._results: set[weakref.ref[Result]] = set()
        self.transaction: object | None = None

    def _streaming(self) -> list[Result]:
        if not self._results:
            return []
        results = [reference() for reference in tuple(self._results)]
        return [result for result in results if result is not None and result._is_streaming]

    def begin(self, options: dict[str, Any]) -> None:
        self._buffer_open_results()
        try:
            self._backend.begin(options)
        except BaseException:
            self.reset(_FAILED)
            raise
        self.transaction = object()

    def run(self, query: str, parameters: dict[str, Any], options: dict[str, Any] | None) -> Result:
        """Start a statement and fetch its first rows.

        ``options`` applies to auto-commit statements, and is None inside a transaction.
        """
        if options is not None:
            self._buffer_open_results()
        try:
            keys, qid = self._backend.run(query, parameters, options)
        except BaseException:
            self.reset(_FAILED)
            raise
        result = Result(self, query, keys, qid, self._fetch_rows)
        # A statement executes at its first pull. Pull now, so that `run` commits or raises.
        result._fetch(self._fetch_rows)
        if result._is_streaming:
            self._results.add(weakref.ref(result, self._results.discard))
        return result

    def pull(
        self, qid: int, n: int | None, discard: bool, into: ArrowEncoder | FrameBuilder | None
    ) -> tuple[list[tuple[Any, ...]], dict[str, Any] | None]:
        try:
            return self._backend.pull(qid, n, discard, into)
        except BaseException:
            self.reset(_FAILED)
            raise

    def abandon(self, qid: int) -> None:
        """Cancel a result's unread rows without blocking."""
        self._backend.abandon(qid)

    def commit(self) -> str:
        """Commit the transaction and return its bookmark."""
        for result in self._streaming():
            result._discard("the transaction has ended")
        self.transaction = None
        try:
            return self._backend.commit()
        except BaseException:
            self.reset(_FAILED)
            raise

    def rollback(self) -> None:
        """Roll back the transaction, if it is still open."""
        if self.transaction is None:
            return
        self.transaction = None
        self._end_results("the transaction was rolled back")
        self._backend.rollback()

    def interrupt(self) -> None:
        """Interrupt the call that is running on another thread. It fails unless it has already succeeded."""
        self._backend.interrupt()

    def reset(self, reason: str = "the session was reset") -> None:
        """Discard all open results, roll back the open transaction, and drain any reply still in flight."""
        self.transaction = None
        self._end_results(reason)
        self._backend.reset()

    def close(self) -> None:
        self.transaction = None
        self._end_results("the session is closed")
        self._backend.close()

    def _buffer_open_results(self) -> None:
        """Fetch the remaining rows of earlier results: the engine serves only one auto-commit result at a time."""
        if self.transaction is not None:
            raise RuntimeError("a transaction is open in this session: end it first")
        for result in self._streaming():
            result._buffer_all()

    def _end_results(self, reason: str) -> None:
        for result in self._streaming():
            result._end(reason)
