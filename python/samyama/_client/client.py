"""The client for a server or a cluster."""

from pathlib import Path

from samyama import _core
from samyama._client.address import Address
from samyama._client.base import BaseDatabase
from samyama._client.bolt import BoltBackend
from samyama._client.bookmarks import Bookmarks
from samyama._client.login import Login
from samyama._client.pool import Pool
from samyama._client.retry import DEFAULT_RETRY, RetryPolicy

__all__ = ["Client", "connect"]


def connect(
    uri: str,
    *,
    auth: tuple[str, str] | None = None,
    ca: str | Path | None = None,
    retry_s: float = DEFAULT_RETRY.timeout_s,
) -> Client:
    """Connect to a server or a cluster. The client runs queries just like the result of :func:`open`.

    Args:
        uri: ``neo4j://host:port[,host:port...]`` follows the leader and fails over to other members.
            ``bolt://host:port`` uses only that server. Add ``+s`` to the scheme for TLS.
        auth: User name and password. Defaults to ``SAMYAMA_USER`` and ``SAMYAMA_PASSWORD``, if set.
        ca: A PEM file of CA certificates. Defaults to ``SAMYAMA_CA``, then to the system's trust store.
        retry_s: How long ``execute_query``, ``execute_read`` and ``execute_write`` retry transient errors.

    Returns:
        The client. Close it, or use it as a context manager.

    Raises:
        ValueError: An argument is invalid.
        Unreachable: No server responds.
        AuthError: The login was rejected. It is never retried.

    Examples:
        >>> with samyama.connect(cluster.uri) as db:
        ...     db.execute("RETURN 1 + 1 AS sum").value()
        [2]
    """
    Address.parse(uri).check_ca(ca)
    match auth:
        case None | (str(), str()):
            user, password = auth or (None, None)
        case _:
            raise ValueError("`auth` must be a pair of strings: (user, password)")
    login = Login.resolve(user, password, None if ca is None else str(Path(ca).absolute()))
    client = Client(uri, login, retry=RetryPolicy(retry_s), bookmarks=Bookmarks())
    client.server_address()
    return client


class Client(BaseDatabase):
    """A thread-safe client with a connection pool. Created by :func:`connect`.

    If a connection is lost while a write may be committing, the call raises ``OutcomeUnknown``. At any other
    time it raises ``Unreachable``, which is retryable. Either way, the next statement reconnects.

    Examples:
        >>> client = samyama.connect(cluster.uri)
        >>> client.server_address() in [node.bolt for node in cluster]
        True
        >>> client.close()
    """

    def __init__(
        self,
        uri: str,
        login: Login,
        *,
        retry: RetryPolicy = DEFAULT_RETRY,
        program: str = "samyama",
        bookmarks: Bookmarks | None = None,
        fails_over_early: bool = True,
    ) -> None:
        # The tools pass none: some outlive a restore of the cluster, which invalidates bookmarks.
        self._bookmarks = bookmarks
        self.uri, self._address, self._login, self._retry = uri, Address.parse(uri), login, retry
        self._pool = Pool(self._address, login, f"{program}/{_core.version()}", fails_over_early)

    def close(self) -> None:
        """Close all connections and roll back open transactions. A write in progress may still commit."""
        self._pool.close()

    def server_address(self, database: str | None = None) -> str:
        """Return the server that receives a database's statements, connecting to it if necessary.

        Args:
            database: None means the home database.

        Returns:
            Its Bolt address, as ``host:port``.

        Raises:
            Unreachable: No server responds.
            AuthError: The login was rejected.
        """
        connection = self._pool.acquire(database)
        self._pool.release(connection)
        return connection.server

    def _backend(self) -> BoltBackend:
        self._pool.require_open()
        return BoltBackend(self._pool, self._bookmarks)
