"""A thread-safe pool of Bolt connections that routes each database to its leader."""

import os
import threading
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from weakref import WeakSet, ref

from samyama import _core
from samyama._base import codes
from samyama._client.address import Address
from samyama._client.connection import NETWORK_ERRORS, Connection, watch
from samyama._client.login import Login
from samyama.errors import AuthError, SamyamaError, TransientError, Unreachable

__all__ = ["Pool"]

_CONNECT_TIMEOUT_S = 5.0
_MAX_IDLE_PER_SERVER = 32
_DEMOTION_S = 2.0
#: A firewall may silently drop an idle connection, and only RESET has a timeout to detect that.
_PING_AFTER_IDLE_S = 30.0
#: Each failed login counts toward a lockout, which would also affect clients that have the new password.
_LOGIN_PAUSE_S = 60.0


class Pool:
    """Opens connections on demand. The lock is never held during network I/O."""

    def __init__(
        self, address: Address, login: Login, user_agent: str, fails_over_early: bool
    ) -> None:
        self._address, self._login, self._user_agent = address, login, user_agent
        self.routed = address.routed
        #: Whether to abandon a silent server as soon as there is another leader. A scan cannot resume there.
        self.fails_over_early = fails_over_early
        self._lock = threading.Lock()
        #: Known servers, in the order in which to try them.
        self._servers = list(address.servers)
        #: Each database's server, and when that route expires.
        self._routes: dict[str | None, tuple[str, float]] = {}
        #: The server that failed last, and until when routes avoid it.
        self._demoted = "", 0.0
        self._idle: defaultdict[str, list[Connection]] = defaultdict(list)
        self._open: WeakSet[Connection] = WeakSet()
        #: Each server's last rejection of the login, and when that cached error expires.
        self._rejections: dict[str, tuple[AuthError, float]] = {}
        self._closed = threading.Event()
        self._pid = os.getpid()
        # A strong reference would keep an unclosed client alive.
        arguments = ref(self), self._closed
        threading.Thread(target=watch, args=arguments, name="samyama-watchdog", daemon=True).start()

    def acquire(self, database: str | None) -> Connection:
        """Return a connection for a database. Tries each server once, and stops at a rejected login."""
        self.require_open()
        with self._lock:
            routed_to, expiry = self._routes.get(database, ("", 0.0))
            cached = [routed_to] if time.monotonic() < expiry else []
            # The server in use refreshes its own route, because it is known to respond.
            candidates = dict.fromkeys(
                filter(None, [routed_to, *self._servers, *self._address.servers])
            )
        failures: list[Exception] = []
        for server in candidates:
            try:
                if not self.routed or server in cached:
                    return self._checkout(server, database)
                return self._route(server, database)
            except (OSError, TransientError) as error:
                self.demote(server)
                failures.append(error)
        busy = (error for error in failures if isinstance(error, TransientError))
        raise next(busy, Unreachable("; ".join(map(str, failures))))

    def release(self, connection: Connection) -> None:
        """Release a connection that has no open result or transaction."""
        connection.idle_since = time.monotonic()
        with self._lock:
            idle = self._idle[connection.server]
            if len(idle) < _MAX_IDLE_PER_SERVER:
                idle.append(connection)
                return
        connection.close()

    def demote(self, server: str) -> None:
        """Drop the routes to a server, and try it last: it may be partitioned from the others."""
        with self._lock:
            self._routes = {
                name: route for name, route in self._routes.items() if route[0] != server
            }
            self._servers.sort(key=lambda known: known == server)
            self._demoted = server, time.monotonic() + _DEMOTION_S

    def has_other_leader(self, database: str | None, server: str) -> bool:
        """Return whether the first other member that responds routes a database's writes away from ``server``."""
        with self._lock:
            routers = [router for router in self._servers if router != server]
        for router in routers:
            # RuntimeError means that the client was closed.
            with suppress(OSError, SamyamaError, RuntimeError):
                connection = self._checkout(router, database)
                # The watchdog is the caller, so it cannot end this request.
                timeout = threading.Timer(_CONNECT_TIMEOUT_S, connection.close)
                timeout.start()
                try:
                    roles, _ = _routing_table(connection)
                finally:
                    timeout.cancel()
                    timeout.join()
                self.release(connection)
                return roles["WRITE"][:1] not in ([], [server])
        return False

    def add_servers(self, servers: Iterable[str]) -> None:
        """Allow failover to these members, even if the URI named a single server."""
        with self._lock:
            self._servers = list(dict.fromkeys([*self._servers, *servers]))
            self.routed = True

    def require_open(self) -> None:
        if self._closed.is_set():
            raise RuntimeError("the client is closed")
        if self._pid != os.getpid():
            # Two processes on one socket would read each other's results.
            raise RuntimeError("a client cannot be used after fork(): connect in the child process")

    def close(self) -> None:
        """Close all connections, including those in use."""
        if self._pid != os.getpid():
            return
        self._closed.set()
        for connection in self.connections():
            connection.close()
        with self._lock:
            self._idle.clear()

    def connections(self) -> list[Connection]:
        with self._lock:
            return list(self._open)

    def _checkout(self, server: str, database: str | None) -> Connection:
        with self._lock:
            idle = self._idle[server].pop() if self._idle[server] else None
        if idle is not None:
            idle.database = database
            try:
                if time.monotonic() - (idle.idle_since or 0) > _PING_AFTER_IDLE_S:
                    idle.call(_core.Client.reset)
                return idle
            except (*NETWORK_ERRORS, SamyamaError):
                with self._lock:
                    # The others have been idle for even longer.
                    self._idle[server].clear()
        connection = self._connect(server)
        connection.database = database
        return connection

    def _connect(self, server: str) -> Connection:
        rejection, expiry = self._rejections.get(server, (None, 0.0))
        if rejection is not None and time.monotonic() < expiry:
            raise rejection.with_traceback(None)
        login, verify = self._login, self._address.verify
        try:
            bolt = _core.Client.connect(
                server, self._user_agent, _CONNECT_TIMEOUT_S, login.auth, verify, login.ca
            )
        except AuthError as error:
            if error.code != codes.AUTHENTICATION_RATE_LIMIT:
                self._rejections[server] = error, time.monotonic() + _LOGIN_PAUSE_S
            raise
        connection = Connection(server, bolt)
        with self._lock:
            self.require_open()
            self._open.add(connection)
        return connection

    def _route(self, router: str, database: str | None) -> Connection:
        """Connect to the database's leader, or else to another replica, according to ``router``.

        Falls back to the router itself, which explains why if it cannot run a statement.
        """
        connection = self._checkout(router, database)
        try:
            roles, ttl_s = _routing_table(connection)
        except NETWORK_ERRORS:
            if not connection.may_be_stale:
                raise
            return self._route(router, database)
        except SamyamaError:
            # The database is missing, stopped or forbidden.
            connection.call(_core.Client.reset)
            return connection
        connection.idle_since = None
        with self._lock:
            # Keep the order, so that a demoted server stays last.
            members = [router, *roles["WRITE"], *roles["ROUTE"]]
            known = [server for server in self._servers if server in members]
            self._servers = list(dict.fromkeys([*known, *members]))
        expiry = time.monotonic() + ttl_s
        hosts = list(dict.fromkeys([*roles["WRITE"], *roles["READ"]]))
        demoted, until = self._demoted
        # A stopping leader rejects clients, but still commits the writes that other members forward.
        if hosts[:1] == [demoted] and time.monotonic() < until:
            hosts, expiry = [*hosts[1:], demoted], until
        for server in hosts:
            if server == router:
                break
            try:
                connection, unused = self._checkout(server, database), connection
                self.release(unused)
            except OSError, TransientError:
                continue
            except AuthError:
                # The password has changed since the router accepted it. Stay there, and do not send it again.
                expiry = float("inf")
            break
        with self._lock:
            self._routes[database] = (connection.server, expiry)
        return connection


def _routing_table(connection: Connection) -> tuple[dict[str, list[str]], float]:
    """Return the servers of the connection's database by role, and their TTL. The first writer is the leader."""
    table = connection.call(lambda bolt: bolt.route(connection.server, connection.database))
    roles = {entry["role"]: entry["addresses"] for entry in table["servers"]}
    return defaultdict(list, roles), table["ttl"]
