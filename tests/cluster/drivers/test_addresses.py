"""A routing driver keeps using the address through which it reached a single node."""

from collections.abc import Iterator
from contextlib import contextmanager

import neo4j
import pytest

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


@contextmanager
def single_node(advertised: str = "") -> Iterator[int]:
    """The Bolt port of a node that listens on every address of this machine."""
    cluster = Cluster(1)
    (node,) = cluster.nodes
    port = int(node.bolt.rpartition(":")[2])
    # Without the list of members, the node knows no address of its own but 0.0.0.0.
    node.config_file.write_text(
        f"""
[node]
data_directory = "{node.directory}/data"
[listen]
bolt = "0.0.0.0:{port}"
peer = "{node.peer}"
http = "{node.http}"
insecure = true
[advertise]
bolt = "{advertised.format(port=port)}"
[security]
authentication = "off"
""",
        "utf-8",
    )
    with cluster:
        yield port


def server_address(uri: str) -> tuple[str, int]:
    """The IP address and port to which the driver sends a query, after it has asked for the routing table."""
    with neo4j.GraphDatabase.driver(uri) as driver:
        server = driver.execute_query("CREATE (:Visit)").summary.server
        return server.address[0], server.address[1]


def test_a_wildcard_listener_advertises_the_address_that_the_client_used() -> None:
    with single_node() as port:
        for host, ip in {"localhost": "127.0.0.1", "127.0.0.2": "127.0.0.2"}.items():
            assert server_address(f"neo4j://{host}:{port}") == (ip, port)


def test_an_advertised_address_wins() -> None:
    with single_node(advertised="127.0.0.3:{port}") as port:
        assert server_address(f"neo4j://localhost:{port}") == ("127.0.0.3", port)
