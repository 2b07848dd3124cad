"""Runs a session's statements over pooled connections, and classifies connection failures."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any, TypeVar

from samyama import _core
from samyama._base import codes
from samyama._client.connection import NETWORK_ERRORS, Connection
from samyama._client.pool import Pool
from samyama.errors import AuthError, OutcomeUnknown, SamyamaError, Unavailable, Unreachable

__all__ = ["BoltBackend"]

T = TypeVar("T")


class BoltBackend:
    """Holds a connection only while a transaction or a result is open, so a session survives a failover."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._connection: Connection | None = None
        self._auto_commit = self._may_write = self._interrupted = self._closed = False
        #: Keeps an interrupt from reaching a connection that another session has since acquired.
        self._lock = threading.Lock()

    def begin(self, options: dict[str, Any] | None) -> None:
        self._auto_commit = False
        self._start(options or {}, lambda bolt: bolt.begin(options))

    def run(
        self, query: str, parameters: dict[str, Any], options: dict[str, Any] | None
    ) -> tuple[list[str], int]:
        if options is None:
            return self._send(lambda bolt: bolt.run(query, parameters, None))
        self._auto_commit = True
        return self._start(options, lambda bolt: bolt.run(query, parameters, options))

    def pull(
        self, qid: int, n: int | None, discard: bool, into: _core.ArrowEncoder | None
    ) -> tuple[list[tuple[Any, ...]], dict[str, Any] | None]:
        rows, summary = self._send(
            lambda bolt: bolt.pull(qid, n, discard, into), commits=self._auto_commit
        )
        if summary is not None and self._auto_commit:
            self._release()
        return rows, summary

    def commit(self) -> str:
        bookmark = self._send(_core.Client.commit, commits=True)
        self._release()
        return bookmark

    def rollback(self) -> None:
        self.reset()

    def interrupt(self) -> None:
        with self._lock:
            if self._connection is not None:
                self._interrupted = True
                self._connection.interrupt()

    def abandon(self, qid: int) -> None:
        """A server sends no rows unless asked, and the next statement resets the connection."""

    def reset(self) -> None:
        if self._connection is None:
            return
        try:
            self._connection.call(_core.Client.reset)
        except (*NETWORK_ERRORS, SamyamaError):
            # The server rolls back when the connection closes.
            self._connection = None
        self._release()

    def close(self) -> None:
        self._closed = True
        self.reset()

    def _start(self, options: dict[str, Any], request: Callable[[_core.Client], T]) -> T:
        """Send BEGIN or RUN. Both are safe to resend, because a statement executes at its first PULL."""
        if self._closed:
            raise RuntimeError("the session is closed")
        self.reset()
        self._may_write = not options.get("read_only")
        while True:
            connection = self._connection = self._pool.acquire(options.get("database"))
            try:
                return self._send(request)
            except Unreachable:
                if connection.idle_since is None:
                    raise

    def _send(self, request: Callable[[_core.Client], T], *, commits: bool = False) -> T:
        self._pool.require_open()
        connection = self._connection
        assert connection is not None, "a transaction or a result is open"
        try:
            return connection.call(request)
        except NETWORK_ERRORS as error:
            self._connection = None
            self._pool.demote(connection.server)
            kind = OutcomeUnknown if commits and self._may_write else Unreachable
            raise kind(f"{connection.server}: {error}") from None
        except AuthError:
            # The user was dropped or suspended, which invalidates this connection for good.
            self._connection = None
            raise
        except SamyamaError as error:
            if error.code == codes.NOT_A_LEADER or isinstance(error, Unavailable | OutcomeUnknown):
                self._pool.demote(connection.server)
            if error.code == codes.NOT_A_LEADER and self._pool.routed:
                raise Unavailable(error.message, error.code, error.gql_status) from None
            raise

    def _release(self) -> None:
        with self._lock:
            connection, self._connection = self._connection, None
            interrupted, self._interrupted = self._interrupted, False
        # A late interrupt would cancel the next request on this connection.
        if connection is not None and not interrupted:
            self._pool.release(connection)
