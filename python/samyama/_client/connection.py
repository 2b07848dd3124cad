"""A Bolt connection, and the detection of servers that stop responding without closing it."""

import errno
import os
import socket
import threading
import time
from collections.abc import Callable
from typing import Protocol
from weakref import ref

from samyama import _core
from samyama._base.sockets import socket_address
from samyama._client.retry import Poll

__all__ = ["NETWORK_ERRORS", "Connection", "watch"]


#: The connection is closed when it raises one of these.
NETWORK_ERRORS = (ConnectionError, TimeoutError)
_PROBE_INTERVAL_S = 0.5
_FIRST_PROBE_TIMEOUT_S = 1.0
_LIVENESS_TIMEOUT_S = 15.0


class Connection:
    """Only the process that opened it can use or close it: a forked child shares the socket."""

    def __init__(self, server: str, bolt: _core.Client) -> None:
        self.server, self._bolt, self._pid = server, bolt, os.getpid()
        #: Set if the connection comes from the pool, where the server may have closed it.
        self.idle_since: float | None = None
        #: The database that it was last routed for.
        self.database: str | None = None
        #: When the pending request was sent.
        self.waiting_since = float("inf")
        self._close_reason: str | None = None

    @property
    def may_be_stale(self) -> bool:
        """Whether a failure may only mean that the server closed it while idle, so that reconnecting can help."""
        return self.idle_since is not None and self._close_reason is None

    def _is_inherited(self) -> bool:
        return self._pid != os.getpid()

    def call[T](self, request: Callable[[_core.Client], T]) -> T:
        """Send a request and wait for its reply."""
        if self._is_inherited():
            raise ConnectionError("the connection belongs to the parent process")
        self.waiting_since = time.monotonic()
        try:
            return request(self._bolt)
        except RuntimeError:
            if self._close_reason is None:
                raise
            raise ConnectionError(self._close_reason) from None
        finally:
            self.waiting_since = float("inf")

    def interrupt(self) -> None:
        self._bolt.interrupt()

    def close(self, reason: str = "the client is closed") -> None:
        """Close the socket. A request on another thread fails with ``reason``."""
        if not self._is_inherited():
            self._close_reason = reason
            self._bolt.interrupt()
            self._bolt.close()


class _Pool(Protocol):
    fails_over_early: bool

    def connections(self) -> list[Connection]: ...
    def has_other_leader(self, database: str | None, server: str) -> bool: ...


def watch(source: ref[_Pool], stop: threading.Event) -> None:
    """Close the connections to frozen or unreachable servers, until ``stop`` is set or ``source`` is freed.

    A read timeout cannot do this, because a healthy server is also silent during a long query.
    """
    while not stop.wait(_PROBE_INTERVAL_S) and (pool := source()):
        sent_before = time.monotonic() - _PROBE_INTERVAL_S
        for server in {connection.server for connection in pool.connections()}:
            _check_server(pool, server, sent_before)
        del pool


def _check_server(pool: _Pool, server: str, sent_before: float) -> None:
    """Abandon requests to a silent server once its database has another leader, or after ``_LIVENESS_TIMEOUT_S``."""

    def connections() -> list[Connection]:
        return [connection for connection in pool.connections() if connection.server == server]

    def waiting() -> list[Connection]:
        # A server that accepts no new connections may still serve the existing ones.
        return [
            connection for connection in connections() if connection.waiting_since < sent_before
        ]

    def close(keep: set[str | None]) -> None:
        for connection in connections():
            if connection.database not in keep:
                connection.close(f"no response for {time.monotonic() - sent_before:.1f} s")

    started = time.monotonic()
    for _ in Poll(_LIVENESS_TIMEOUT_S):
        # The timeout grows, so that a slow network is not mistaken for silence.
        timeout_s = _FIRST_PROBE_TIMEOUT_S + (time.monotonic() - started) / 4
        if not waiting() or _responds(server, timeout_s):
            return
        if not pool.fails_over_early:
            continue
        databases = {connection.database for connection in waiting()}
        moved = {name for name in databases if pool.has_other_leader(name, server)}
        if any(connection.database in moved for connection in waiting()):
            close(keep=databases - moved)
    if waiting():
        close(keep=set())


def _responds(server: str, timeout_s: float) -> bool:
    """The kernel accepts connections for a frozen process, but only a running one closes them. Needs no login."""
    try:
        with socket.create_connection(socket_address(server), timeout_s) as probe:
            probe.shutdown(socket.SHUT_WR)
            probe.recv(1)
    except TimeoutError, socket.gaierror:
        return False
    except OSError as error:
        # A server that is shutting down refuses connections, but completes its requests.
        return error.errno not in (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EHOSTDOWN)
    return True
