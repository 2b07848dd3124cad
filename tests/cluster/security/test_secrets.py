"""The cluster secret is enabled and rotated while clients write."""

import pytest
from tests.cluster.security.peer_client import PeerClient, Rejected, Target

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster


def restart_each(cluster: Cluster, **settings: object) -> None:
    """Do a rolling restart with these ``cluster`` settings, writing to each node afterwards."""
    for node in cluster:
        cluster.settings["cluster"] = settings
        cluster.write_config(node)
        node.restart()
        with BoltConnection(node.bolt, timeout_s=20) as connection:
            connection.run("CREATE (:Written)")


@pytest.mark.long
def test_a_secret_is_enabled_node_by_node_and_rotated_without_a_restart() -> None:
    with Cluster(3, settings={"cluster": {"secret_file": ""}}) as cluster:
        file = str(cluster.secret_file)
        restart_each(cluster, secret_file=file, allow_unauthenticated_peers=True)
        restart_each(cluster, secret_file=file)
        node = cluster.nodes[0]
        target = Target(node.peer, node.id, node.status().cluster_id)
        with PeerClient(target, 99) as peer, pytest.raises(Rejected):
            peer.hello(None)

        old = cluster.secret_file.read_bytes().strip()
        cluster.secret_file.write_text("a new secret" * 5)
        wait_until(
            "the new secret to be known to all",
            lambda: all("was reloaded" in member.log_text() for member in cluster),
        )
        with PeerClient(target, 99) as peer, pytest.raises(Rejected):
            peer.hello(old)
        cluster.nodes[1].restart()
        with BoltConnection(cluster.nodes[1].bolt, timeout_s=20) as connection:
            connection.run("CREATE (:Written)")
        assert {status.nodes for status in cluster.wait_converged().values()} == {7}

        cluster.secret_file.chmod(0o644)
        node.stop()
        node.start()
        wait_until("the node to exit", lambda: not node.alive)
        assert "other users can read or change this file" in node.log_text()
