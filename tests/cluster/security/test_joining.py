"""A spare node has no users yet, but can join a cluster that requires authentication."""

import http.client
from pathlib import Path

import neo4j
import pytest
from tests.support.command import samyama_command

from samyama.testing import Cluster, Node

pytestmark = pytest.mark.cluster

PASSWORD = "the first password"
NAME = "db2.example:7474"


def code(node: Node, method: str, path: str, host: str = NAME) -> int:
    """Send an unauthenticated request with this host name."""
    connection = http.client.HTTPConnection(node.http, timeout=20)
    try:
        connection.request(method, path, headers={"Host": host, "X-Samyama-Request": "1"})
        return connection.getresponse().status
    finally:
        connection.close()


def test_a_node_joins_a_cluster_with_authentication(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    settings = {"security": {"authentication": "on"}}
    cluster = Cluster(1, spares=1, settings=settings, directory=tmp_path)
    (single,), (new,) = cluster.nodes, cluster.spares
    single.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
    new.environment |= {"SAMYAMA_PASSWORD": PASSWORD, "SAMYAMA_ADVERTISE__HTTP": NAME}
    with cluster:
        cluster.start_spare()
        assert code(new, "GET", "/status") == 200
        assert code(new, "GET", "/status", "evil.example") == 403
        assert code(new, "POST", "/members/add") in (401, 403)

        result = samyama_command("cluster", "add", new.http, single.http, SAMYAMA_PASSWORD=PASSWORD)
        assert result.returncode == 0, result.stdout + result.stderr
        new.wait_ready()
        assert code(new, "GET", "/status") == 401
        with neo4j.GraphDatabase.driver(new.bolt_uri, auth=("neo4j", PASSWORD)) as driver:
            assert driver.execute_query("RETURN 1 AS n").records[0]["n"] == 1
