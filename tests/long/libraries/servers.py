"""The three servers that each application runs against. Each is new and empty, and its clients have to log in."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial

from tests.embedded.against_neo4j.neo4j import Neo4j

from samyama.testing import Cluster

__all__ = ["PASSWORD", "REFERENCE", "SERVERS", "USER", "Server"]

#: The neo4j-graphrag tests hardcode these credentials.
USER, PASSWORD = "neo4j", "password"
REFERENCE = "Neo4j"


@dataclass(frozen=True)
class Server:
    """Where a client finds a server on loopback."""

    port: int
    password: str

    def fill(self, template: str) -> str:
        """Replace ``{uri}``, ``{port}``, ``{user}`` and ``{password}``."""
        uri = f"neo4j://127.0.0.1:{self.port}"
        return template.format(uri=uri, port=self.port, user=USER, password=self.password)


def _port_of(address: str) -> int:
    return int(address.rsplit(":", 1)[1])


@contextmanager
def _neo4j(port: int | None, password: str) -> Iterator[Server]:
    with Neo4j(port=port, password=password) as neo4j:
        yield Server(_port_of(neo4j.address), password)


@contextmanager
def _samyama(size: int, port: int | None, password: str) -> Iterator[Server]:
    cluster = Cluster(size, settings={"security": {"authentication": "on"}})
    first = cluster.node(1)
    if port is not None:
        first.bolt = f"127.0.0.1:{port}"
    for node in cluster:
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = password
        cluster.write_config(node)
    with cluster:
        yield Server(_port_of(first.bolt), password)
        for node in cluster:
            node.check_alive()
        assert not cluster.panics(), f"a node panicked: {cluster.panics()}"


#: Each takes a port, or None for a free one, and the password.
SERVERS: dict[str, Callable[[int | None, str], AbstractContextManager[Server]]] = {
    REFERENCE: _neo4j,
    "one node": partial(_samyama, 1),
    "three nodes": partial(_samyama, 3),
}
