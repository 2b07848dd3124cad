"""A Bolt connection, and the detection of servers that stop responding without closing it."""

from __future__ import annotations

import errno
import os
import socket
import threading
import time
from collections.abc import Callable
from typing import TypeVar
from weakref import WeakMethod

from samyama import _core
from samyama._client.retry import Poll

__all__ = ["NETWORK_ERRORS", "Connection", "watch"]

T = TypeVar("T")

#: The connection is closed when it raises one of these.
NETWORK_ERRORS = (ConnectionError, TimeoutError)
_PROBE_INTERVAL_S = 2.0
_SILENCE_MAX_S = 15.0


class Connection:
    """Only the process that opened it can use or close it: a forked child shares the socket."""

    def __init__(self, server: str, bolt: _core.Client) -> None:
        self.server, self._bolt, self._pid = server, bolt, os.getpid()
        #: Set if the connection comes from the pool, where the server may have closed it.
        self.idle_since: float | None = None
        #: When the pending request was sent.
        self.waiting_since = float("inf")
        self._close_reason: str | None = None

    def _is_inherited(self) -> bool:
        return self._pid != os.getpid()

    def call(self, request: Callable[[_core.Client], T]) -> T:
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


def watch(source: WeakMethod[Callable[[], list[Connection]]], stop: threading.Event) -> None:
    """Close the connections to frozen or unreachable servers, until ``stop`` is set or ``source`` is freed.

    A read timeout cannot do this, because a healthy server is also silent during a long query.
    """

    def connections() -> list[Connection]:
        return method() if (method := source()) else []

    while not stop.wait(_PROBE_INTERVAL_S) and source():
        sent_before = time.monotonic() - _PROBE_INTERVAL_S
        for server in _servers_owing_reply(connections(), sent_before):
            if any(_responds(server) for _ in Poll(_SILENCE_MAX_S)):
                continue
            # A server that accepts no new connections may still have served the existing ones.
            if server in _servers_owing_reply(connections(), sent_before):
                _disconnect(connections(), server)


def _disconnect(connections: list[Connection], server: str) -> None:
    for connection in connections:
        if connection.server == server:
            connection.close(f"no response for {_SILENCE_MAX_S:g} s")


def _servers_owing_reply(connections: list[Connection], sent_before: float) -> set[str]:
    return {
        connection.server for connection in connections if connection.waiting_since < sent_before
    }


def _responds(server: str) -> bool:
    """The kernel accepts connections for a frozen process, but only a running one closes them. Needs no login."""
    host, _, port = server.rpartition(":")
    try:
        with socket.create_connection((host.strip("[]"), int(port)), _SILENCE_MAX_S) as probe:
            probe.shutdown(socket.SHUT_WR)
            probe.recv(1)
    except (TimeoutError, socket.gaierror):
        return False
    except OSError as error:
        # A server that is shutting down refuses connections, but completes its requests.
        return error.errno not in (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EHOSTDOWN)
    return True
