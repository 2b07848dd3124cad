"""A connection to a server over Bolt, with the sessions of the embedded API. For the project's own commands.

Applications use Neo4j's driver instead. With ``bolt://`` the connection goes to exactly the named
server. With ``neo4j://`` it goes to the leader of the cluster, and :meth:`Remote.reconnect` finds
the new leader when a connection is lost. Each :class:`Remote` is one connection; there is no pool.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from samyama import _core
from samyama._client import credentials as _credentials
from samyama._client.authority import authority_file
from samyama._client.results import FETCH_ROWS, Result
from samyama._client.session import AccessMode, Query, Session
from samyama.errors import SamyamaError

__all__ = ["Address", "Logon", "Remote", "Unreachable"]

PORT = 7687
CONNECT_TIMEOUT_S = 5.0

#: What stands behind ``bolt`` or ``neo4j`` in a URI, and whether the server's certificate is checked.
#: None stands for a connection without TLS.
ENCRYPTION = {"": None, "+s": True, "+ssc": False}


class Unreachable(ConnectionError):
    """No member of the cluster answers. The message gives the error of each."""


@dataclass(frozen=True)
class Logon:
    """How to log on to a server, and the PEM file with its authority. None means as nobody, and the system's."""

    credentials: _credentials.Credentials | None = field(repr=False)
    authority_file: str | None = None


@dataclass(frozen=True)
class Address:
    """The servers that a URI names, as ``host:port``. ``routed`` is true if they may name the leader to connect to.

    ``verify`` says whether the server's certificate is checked; None stands for no TLS.
    """

    servers: tuple[str, ...]
    routed: bool
    verify: bool | None = None

    @classmethod
    def parse(cls, uri: str) -> Address:
        """Parse a URI: ``bolt://host:port``, ``host:port``, or ``neo4j://`` with one or several hosts.

        As for Neo4j's drivers, ``+s`` behind the scheme means TLS, and ``+ssc`` TLS with any certificate.

        Raises: ValueError: the URI has another form; the message says what is wrong.

        Example:
            >>> Address.parse("neo4j+s://10.0.0.1,10.0.0.2:7697")
            Address(servers=('10.0.0.1:7687', '10.0.0.2:7697'), routed=True, verify=True)
        """
        scheme, separator, rest = uri.partition("://")
        if not separator:
            scheme, rest = "bolt", uri
        if "@" in rest:
            # The message does not repeat the URI, which may contain a password.
            raise ValueError(
                "a URI holds no user and password: leave them out; --help says how to give them"
            )
        protocol, plus, encryption = scheme.partition("+")
        if protocol not in ("bolt", "neo4j") or plus + encryption not in ENCRYPTION:
            raise ValueError(
                f"{uri}: a URI begins with neo4j:// or bolt://, for TLS with neo4j+s:// or bolt+s://"
            )
        servers = tuple(_server(uri, text) for text in rest.removesuffix("/").split(","))
        if protocol == "bolt" and len(servers) > 1:
            raise ValueError(f"{uri}: bolt:// is one server; neo4j:// takes several of a cluster")
        return cls(servers, protocol == "neo4j", ENCRYPTION[plus + encryption])


def _server(uri: str, text: str) -> str:
    """Return ``text`` as ``host:port``, with the default port if it has none. An IPv6 host stands in brackets."""
    parts = urlsplit(f"//{text}")
    if parts.path or parts.query or parts.fragment:
        raise ValueError(f"{uri}: a URI is a scheme, a host and a port, nothing more")
    try:
        port = parts.port
    except ValueError as error:
        raise ValueError(f"{uri}: {error}") from None
    if not parts.hostname:
        raise ValueError(f"{uri}: the host is missing")
    host = f"[{parts.hostname}]" if ":" in parts.hostname else parts.hostname
    return f"{host}:{port or PORT}"


class Remote:
    """One connection to a server, or to the leader of a cluster.

    Args:
        uri: See :meth:`Address.parse`.
        user_agent: Shown by ``dbms.listConnections``.
        connect_timeout_s: Limit for each member that is tried.
        logon: Takes the place of the credentials and the authority of the process.

    Raises:
        ValueError: the URI is wrong.
        Unreachable: no server answers.
        SamyamaError: the server refuses the user or the password (``samyama._client.credentials``).
    """

    def __init__(
        self,
        uri: str,
        user_agent: str,
        connect_timeout_s: float = CONNECT_TIMEOUT_S,
        logon: Logon | None = None,
    ) -> None:
        self._logon = logon
        self._given = Address.parse(uri)
        self.uri = uri
        self._user_agent = user_agent
        self._timeout_s = connect_timeout_s
        #: ``host:port`` of the known members, the leader first.
        self.members: list[str] = list(self._given.servers)
        #: ``host:port`` of the server that this is connected to.
        self.address = ""
        #: The database whose leader is wanted. None is the user's home database.
        self._database: str | None = None
        self._client = self._connect()

    def session(
        self,
        *,
        default_access_mode: AccessMode = "WRITE",
        database: str | None = None,
        impersonated_user: str | None = None,
        fetch_size: int = FETCH_ROWS,
    ) -> Session:
        """Make a session. Use only the session that was made last.

        With ``neo4j://``, the connection first moves to a member that keeps the database.
        """
        if self._given.routed and database not in (None, self._database):
            self._database = database
            self._client = self._go_to_the_leader(self._client)
        return Session(
            self._client,
            default_access_mode=default_access_mode,
            database=database,
            impersonated_user=impersonated_user,
            fetch_size=fetch_size,
        )

    def leader(self, database: str | None = None) -> str | None:
        """Return ``host:port`` of a database's leader as the connected member knows it, or None.

        May be called only while no result or transaction is open on the connection.
        """
        query = "CALL samyama.cluster() YIELD bolt, role WITH * WHERE role = 'leader' RETURN bolt"
        record = self._read(query, database).single()
        return None if record is None else str(record["bolt"])

    def console(self) -> str:
        """Return the address of the console, a web page that every member serves.

        May be called only while no result or transaction is open on the connection.
        """
        query = "CALL samyama.cluster() YIELD http, role RETURN http ORDER BY role = 'leader' DESC LIMIT 1"
        record = self._read(query, "system").single(strict=True)
        host, _, port = str(record["http"]).rpartition(":")
        if host in ("0.0.0.0", "[::]"):
            # The member listens everywhere, so it is where this connection leads.
            host = self.address.rpartition(":")[0]
        return f"{'http' if self._given.verify is None else 'https'}://{host}:{port}/console/"

    def reconnect(self) -> None:
        """Connect again; with ``neo4j://`` to the current leader.

        Raises: Unreachable: no server answers.
        """
        self._client.close()
        self._client = self._connect()

    def close(self) -> None:
        """Close the connection."""
        self._client.close()

    def _read(self, text: str, database: str | None) -> Result:
        """Ask the connected member, which answers without the others."""
        session = Session(self._client, default_access_mode="READ", database=database)
        return session.run(Query(text, metadata={"samyama.read": "stale"}))

    def _open(self, address: str) -> _core.Client:
        logon = self._logon or Logon(_credentials.current(), authority_file())
        return _core.Client.connect(
            address,
            self._user_agent,
            self._timeout_s,
            logon.credentials,
            self._given.verify,
            logon.authority_file,
        )

    def _connect(self) -> _core.Client:
        failures: list[str] = []
        for address in dict.fromkeys([*self.members, *self._given.servers]):
            try:
                client = self._open(address)
            except OSError as error:
                failures.append(str(error))
                continue
            self.address = address
            return self._go_to_the_leader(client) if self._given.routed else client
        raise Unreachable("; ".join(failures))

    def _go_to_the_leader(self, client: _core.Client) -> _core.Client:
        """Return a connection to the leader, or ``client`` if the leader is unknown or cannot be reached.

        The next best is any other member that keeps the database. Staying with ``client`` is no error: if it cannot
        run a statement, it says why.
        """
        try:
            servers = client.route(self.address, self._database)["servers"]
        except SamyamaError:
            # The database is missing, stopped or forbidden. The connection accepts nothing after a failure.
            client.close()
            return self._open(self.address)
        roles = {server["role"]: server["addresses"] for server in servers}
        writers, routers = roles.get("WRITE", []), roles.get("ROUTE", [])
        self.members = list(dict.fromkeys([*writers, *routers]))
        for address in [*writers, *roles.get("READ", [])]:
            if address == self.address:
                break
            with suppress(OSError):
                nearer = self._open(address)
                client.close()
                self.address = address
                return nearer
        return client
