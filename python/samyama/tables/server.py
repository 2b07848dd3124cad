"""Where a database is, and which errors are worth another attempt."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import TypeVar

from samyama._client import credentials as _credentials
from samyama._client.authority import authority_file
from samyama._client.remote import Address, Logon, Remote
from samyama._client.session import AccessMode, Session
from samyama.errors import ClientError, OutcomeUnknown, TransientError

__all__ = ["PASSING", "Server", "pause"]

T = TypeVar("T")

#: After these errors, a read or a write with an idempotency key can be sent again.
PASSING = (ConnectionError, TimeoutError, TransientError, OutcomeUnknown)
_AGENT = "samyama tables"
_PAUSE_S = 0.2


@dataclass(frozen=True)
class Server:
    """A database on a server or a cluster. It holds no connection, so it can be sent to other processes.

    Attributes:
        uri: With ``neo4j://`` all members are used, and with ``bolt://`` only the named one. ``+s`` means TLS.
        database: The default is the user's home database.
        user: The default is ``SAMYAMA_USER``, or else ``neo4j``.
        password: The default is ``SAMYAMA_PASSWORD`` of the process that connects.
        ca: The PEM file with the authority of the certificates. The default is ``SAMYAMA_CA``, or the system's.
        retry_s: For how long a request is repeated while members are down or have no leader.

    Raises:
        ValueError: The URI is wrong, or there is a ``ca`` without TLS.

    Examples:
        >>> Server("neo4j://127.0.0.1:7687", password="secret").database is None
        True
    """

    uri: str
    database: str | None = None
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    ca: str | None = None
    retry_s: float = 60.0

    def __post_init__(self) -> None:
        if not Address.parse(self.uri).verify and self.ca is not None:
            raise ValueError("`ca` needs a URI that begins with neo4j+s:// or bolt+s://")
        if not self.retry_s >= 0:
            raise ValueError(f"`retry_s` is at least 0, not {self.retry_s}")

    @contextmanager
    def _session(self, mode: AccessMode, uri: str | None = None) -> Iterator[Session]:
        logon = Logon(self._credentials(), self.ca or authority_file())
        with closing(Remote(uri or self.uri, _AGENT, logon=logon)) as remote:
            yield remote.session(default_access_mode=mode, database=self.database)

    def _credentials(self) -> _credentials.Credentials | None:
        default = _credentials.current()
        password = default.password if default and self.password is None else self.password
        if password is None:
            if self.user is not None:
                raise ValueError(
                    f"{self.user} has no password: give `password`, or set {_credentials.PASSWORD_VARIABLE}"
                )
            return None
        return _credentials.Credentials(self.user or _credentials.default_user(), password)

    def _members(self, session: Session) -> tuple[str, ...]:
        """Return a URI for each member that keeps the database, or only the given one if that is not routed."""
        if not Address.parse(self.uri).routed:
            return (self.uri,)
        scheme = self.uri.partition("://")[0].replace("neo4j", "bolt")
        addresses = session.run("CALL samyama.cluster() YIELD id, bolt RETURN bolt ORDER BY id")
        # Others cannot connect to the address of a member that listens everywhere and advertises nothing.
        return tuple(
            self.uri if address.startswith(("0.0.0.0:", "[::]:")) else f"{scheme}://{address}"
            for address in addresses.value()
        )

    def _has_moved(self, error: Exception) -> bool:
        """Return True if a member no longer keeps the database, and another member may be asked."""
        is_elsewhere = isinstance(error, ClientError) and error.code.endswith(".NotALeader")
        return is_elsewhere and Address.parse(self.uri).routed

    def _is_passing(self, error: Exception) -> bool:
        return isinstance(error, PASSING) or self._has_moved(error)

    def _retried(self, work: Callable[[], T]) -> T:
        deadline = time.monotonic() + self.retry_s
        while True:
            try:
                return work()
            except Exception as error:
                if not self._is_passing(error):
                    raise
                pause(error, deadline)


def pause(error: Exception, deadline: float) -> None:
    """Wait before the next attempt. Raise ``error`` if the monotonic clock is past the deadline."""
    if time.monotonic() >= deadline:
        raise error
    time.sleep(_PAUSE_S)
