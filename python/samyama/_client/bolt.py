"""Runs a session's statements over pooled connections, and classifies connection failures."""

import threading
from collections.abc import Callable
from functools import lru_cache
from typing import Any

from samyama import _core
from samyama._base import codes
from samyama._client.bookmarks import Bookmarks
from samyama._client.connection import NETWORK_ERRORS, Connection
from samyama._client.pool import Pool
from samyama._cypher import CypherError
from samyama._cypher.parser import parse
from samyama.errors import (
    AuthError,
    ClientError,
    OutcomeUnknown,
    QueryError,
    SamyamaError,
    Unavailable,
    Unreachable,
)

__all__ = ["BoltBackend"]


class _HostedElsewhere(Exception):
    """The server does not host the database that a statement selects with USE. Nothing was executed."""


class BoltBackend:
    """Holds a connection only while a transaction or a result is open, so a session survives a failover."""

    def __init__(self, pool: Pool, bookmarks: Bookmarks | None) -> None:
        self._pool, self._bookmarks, self._sent_bookmark = pool, bookmarks, ""
        #: The options of the current transaction.
        self._options: dict[str, Any] = {}
        self._is_first_statement = self._rerouted = False
        self._connection: Connection | None = None
        self._auto_commit = self._interrupted = self._closed = False
        #: Keeps an interrupt from reaching a connection that another session has since acquired.
        self._lock = threading.Lock()

    def begin(self, options: dict[str, Any] | None) -> None:
        self._auto_commit = False
        self._start(options or {}, lambda bolt: bolt.begin(self._options))

    def run(
        self, query: str, parameters: dict[str, Any], options: dict[str, Any] | None
    ) -> tuple[list[str], int]:
        if options is not None:
            self._auto_commit = True
        elif self._rerouted and _used_database(query) is None:
            # The statement targets the session's database, which the new server does not know.
            message = "Accessing more than one database per transaction is not allowed: repeat the USE clause."
            raise QueryError(message, codes.ACCESS_MODE, codes.GQL_MULTIPLE_GRAPHS)

        def request(bolt: _core.Client) -> tuple[list[str], int]:
            may_reroute, self._is_first_statement = self._is_first_statement, False
            try:
                return bolt.run(query, parameters, self._options if self._auto_commit else None)
            except ClientError as error:
                if (
                    may_reroute
                    and self._pool.routed
                    and error.code == codes.NOT_A_LEADER
                    and _used_database(query) not in (None, self._options.get("database"))
                ):
                    raise _HostedElsewhere from None
                raise

        try:
            return self._send(request) if options is None else self._start(options, request)
        except _HostedElsewhere:
            options = self._options | {"database": _used_database(query)}
        if self._auto_commit:
            return self._start(options, request)
        self.begin(options)
        self._rerouted = True
        return self._send(request)

    def pull(
        self,
        qid: int,
        n: int | None,
        discard: bool,
        into: _core.ArrowEncoder | _core.FrameBuilder | None,
    ) -> tuple[list[tuple[Any, ...]], dict[str, Any] | None]:
        rows, summary = self._send(
            lambda bolt: bolt.pull(qid, n, discard, into), commits=self._auto_commit
        )
        if summary is not None and self._auto_commit:
            self._finish(summary.get("bookmark", ""))
        return rows, summary

    def commit(self) -> str:
        bookmark = self._send(_core.Client.commit, commits=True)
        self._finish(bookmark)
        return bookmark

    def rollback(self) -> None:
        """Unlike a reset, this tells the server that the transaction is not about to be retried."""
        if self._connection is None:
            return
        try:
            self._connection.call(_core.Client.rollback)
        except (*NETWORK_ERRORS, SamyamaError):
            self.reset()
        else:
            self._release()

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

    def _start[T](self, options: dict[str, Any], request: Callable[[_core.Client], T]) -> T:
        """Send BEGIN or RUN. Both are safe to resend, because a statement executes at its first PULL."""
        if self._closed:
            raise RuntimeError("the session is closed")
        self.reset()
        self._sent_bookmark = self._bookmarks.merged if self._bookmarks else ""
        if self._sent_bookmark:
            options = options | {"bookmarks": [self._sent_bookmark]}
        self._options, self._rerouted = options, False
        while True:
            self._is_first_statement = True
            connection = self._connection = self._pool.acquire(options.get("database"))
            try:
                return self._send(request)
            except Unreachable:
                if connection.idle_since is None:
                    raise

    def _send[T](self, request: Callable[[_core.Client], T], *, commits: bool = False) -> T:
        self._pool.require_open()
        connection = self._connection
        assert connection is not None, "a transaction or a result is open"
        try:
            return connection.call(request)
        except NETWORK_ERRORS as error:
            self._connection = None
            self._pool.demote(connection.server)
            kind = OutcomeUnknown if commits and not self._options.get("read_only") else Unreachable
            raise kind(f"{connection.server}: {error}") from None
        except AuthError:
            # The user was dropped or suspended, which invalidates this connection permanently.
            self._connection = None
            raise
        except SamyamaError as error:
            if error.code == codes.INVALID_BOOKMARK and self._bookmarks:
                self._bookmarks.discard(error.message)
            if error.code == codes.NOT_A_LEADER or isinstance(error, Unavailable | OutcomeUnknown):
                self._pool.demote(connection.server)
            if error.code == codes.NOT_A_LEADER and self._pool.routed:
                raise Unavailable(error.message, error.code, error.gql_status) from None
            raise

    def _finish(self, bookmark: str) -> None:
        if self._bookmarks:
            self._bookmarks.add(bookmark, self._sent_bookmark)
        self._release()

    def _release(self) -> None:
        with self._lock:
            connection, self._connection = self._connection, None
            interrupted, self._interrupted = self._interrupted, False
        # A late interrupt would cancel the next request on this connection.
        if connection is not None and not interrupted:
            self._pool.release(connection)


@lru_cache(256)
def _used_database(query: str) -> str | None:
    try:
        return parse(query).database
    except CypherError as error:
        raise QueryError(str(error), codes.SYNTAX_ERROR, codes.GQL_INVALID_SYNTAX) from None
