"""Members restart at new addresses. They keep their ids and their data."""

import pytest

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster


def move(node: Node, host: str) -> None:
    """Give a stopped node another IP address. All of 127.0.0.0/8 is this machine."""
    node.bolt, node.peer, node.http = (
        f"{host}:{address.rpartition(':')[2]}" for address in (node.bolt, node.peer, node.http)
    )


def wait_until_known(cluster: Cluster) -> None:
    """Wait until every node lists every node at its current addresses."""
    current = {(node.id, node.bolt, node.peer, node.http) for node in cluster}

    def known() -> bool:
        statuses = [*cluster.statuses().values(), *cluster.statuses("system").values()]
        lists = [{(m.id, m.bolt, m.peer, m.http) for m in s.members} for s in statuses]
        return len(lists) == 2 * len(cluster.nodes) and all(listing == current for listing in lists)

    wait_until("all nodes to know all addresses", known)


def test_one_member_moves_and_then_all_at_once() -> None:
    with Cluster(3) as cluster:
        with BoltConnection(cluster.nodes[0].bolt) as connection:
            connection.run("UNWIND range(1, 100) AS i CREATE (:N {i: i})")
        moved = cluster.followers()[0]
        moved.stop()
        move(moved, "127.0.0.2")
        # The other nodes keep running. Their configurations still have the old address.
        cluster.write_config(moved)
        moved.start()
        moved.wait_ready()
        wait_until_known(cluster)
        cluster.wait_converged()

        for node in cluster:
            node.kill()
        for node in cluster:
            move(node, "127.0.0.3")
        for node in cluster:
            cluster.write_config(node)
        cluster.start()
        wait_until_known(cluster)
        with BoltConnection(cluster.followers()[0].bolt) as connection:
            connection.run("CREATE (:N {i: 101})")
            assert connection.run("MATCH (n:N) RETURN count(n)").value == 101
        cluster.wait_converged()
        assert cluster.panics() == []
