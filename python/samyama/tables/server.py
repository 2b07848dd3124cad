"""Connection settings that can be sent to other processes."""

from dataclasses import dataclass, field

from samyama._client.address import Address
from samyama._client.client import Client
from samyama._client.login import Login
from samyama._client.retry import RetryPolicy
from samyama._client.session import Session

__all__ = ["Server"]


@dataclass(frozen=True)
class Server:
    """A database on a server or a cluster. It holds no connection, so it can be sent to other processes.

    Attributes:
        uri: With ``neo4j://`` all members are used, and with ``bolt://`` only the named one. ``+s`` means TLS.
        database: The default is the user's home database.
        user: The default is ``SAMYAMA_USER``, or else ``neo4j``.
        password: The default is ``SAMYAMA_PASSWORD`` of the process that connects.
        ca: A PEM file of CA certificates. The default is ``SAMYAMA_CA``, or the system's.
        retry_s: How long to retry while members are down or have no leader.

    Raises:
        ValueError: The URI is invalid, or there is a ``ca`` without TLS.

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
        Address.parse(self.uri).check_ca(self.ca)
        RetryPolicy(self.retry_s)

    def _client(self, uri: str | None = None) -> Client:
        login = Login.resolve(self.user, self.password, self.ca)
        return Client(
            uri or self.uri, login, retry=RetryPolicy(self.retry_s), program="samyama-tables"
        )

    def _members(self, session: Session) -> tuple[str, ...]:
        """Return a URI for each member that hosts the database, or only the given one if that is not routed."""
        address = Address.parse(self.uri)
        if not address.routed:
            return (self.uri,)
        scheme = self.uri.partition("://")[0].replace("neo4j", "bolt")
        members = session.run("CALL samyama.cluster() YIELD id, bolt RETURN bolt ORDER BY id")
        return tuple(f"{scheme}://{address.reachable(bolt)}" for bolt in members.value())
