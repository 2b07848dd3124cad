"""A cluster that is known by a Bolt URI: its members, and commands in its database ``system``."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Any

from samyama._client.remote import Address, Remote
from samyama._client.session import Session
from samyama._ops.cluster.client import SYSTEM_DATABASE, UNVERIFIED_SCHEME

__all__ = ["Member", "RemoteCluster"]


@dataclass(frozen=True)
class Member:
    id: int
    #: An address for :mod:`samyama._ops.cluster.client`.
    http: str
    is_voter: bool
    #: ``host:port`` of its Bolt port.
    bolt: str = ""


class RemoteCluster:
    """Each call makes a new connection, because minutes may have passed since the last one.

    ``timeout_s`` is how long its users wait for one step. Raises: ValueError: the URI is wrong.
    """

    def __init__(self, uri: str, program: str, timeout_s: float) -> None:
        self._address, self._uri, self._program = Address.parse(uri), uri, program
        self.timeout_s = timeout_s

    @contextmanager
    def session(self, database: str = SYSTEM_DATABASE) -> Iterator[Session]:
        with closing(Remote(self._uri, self._program)) as remote:
            yield remote.session(database=database)

    def run(self, statement: str, **parameters: Any) -> list[list[Any]]:
        """Run a statement in ``system``, and return its rows."""
        with self.session() as session:
            return session.run(statement, parameters).values()

    def members(self) -> list[Member]:
        """Return the members. Those that the URI names come first."""
        rows = self.run(
            "CALL samyama.cluster() YIELD id, bolt, http, voter RETURN id, bolt, http, voter"
        )
        rows.sort(key=lambda row: self._reachable(row[1]) not in self._address.servers)
        scheme = {None: "", True: "https://", False: UNVERIFIED_SCHEME}[self._address.verify]
        return [
            Member(id, scheme + self._reachable(http), voter, self._reachable(bolt))
            for id, bolt, http, voter in rows
        ]

    def widen_to(self, members: list[Member]) -> None:
        """Connect to any of these members from now on, if those of the URI do not answer."""
        servers = dict.fromkeys([*self._address.servers, *(one.bolt for one in members)])
        encryption = {None: "", True: "+s", False: "+ssc"}[self._address.verify]
        self._uri = f"neo4j{encryption}://{','.join(servers)}"

    def _reachable(self, address: str) -> str:
        """A node that listens everywhere, and advertises nothing else, is where the URI leads."""
        host, _, port = (address or "").rpartition(":")
        if host in ("0.0.0.0", "[::]"):
            host = self._address.servers[0].rpartition(":")[0]
        return f"{host}:{port}"
