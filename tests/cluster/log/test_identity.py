"""Node and cluster identity: a node with the wrong data directory is rejected with a clear error."""

import re
import shutil
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from tests.cluster.security.peer_client import PeerClient, Target
from tests.support.command import samyama_command

import samyama
from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama._ops.inspect import read_identity, verify
from samyama._ops.salvage import salvage
from samyama.errors import Rejected
from samyama.testing import Cluster, Node, StartFailed, Timeout, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import ROUTE

pytestmark = pytest.mark.cluster


def startup_error(node: Node) -> str:
    """Return the error with which the node fails to start."""
    node.log_file.write_bytes(b"")
    node.start()
    with pytest.raises(StartFailed):
        node.wait_ready(20)
    assert node.exit_code == Exit.REJECTED
    return node.log_tail()


def routing_addresses(node: Node) -> set[str]:
    """Return all addresses in the routing table of a node."""
    with BoltConnection(node.bolt) as connection:
        connection.send((ROUTE, {}, [], {}))
        return {
            address
            for role in connection.summary()["rt"]["servers"]
            for address in role["addresses"]
        }


def test_two_processes_on_one_directory(tmp_path: Path) -> None:
    with (
        Cluster(1, directory=tmp_path / "first") as cluster,
        Cluster(1, directory=tmp_path / "second") as other,
    ):
        other.nodes[0].stop()
        text = other.nodes[0].config_file.read_text("utf-8")
        path = str(cluster.nodes[0].directory / "data")
        other.nodes[0].config_file.write_text(
            text.replace(str(other.nodes[0].directory / "data"), path), "utf-8"
        )
        output = startup_error(other.nodes[0])
        assert f"{path} is locked by another process" in output
        assert "still open in this one: close that first" in output
        with cluster.driver() as driver:
            driver.execute_query("CREATE (:N)")


def test_another_nodes_directory(tmp_path: Path) -> None:
    with Cluster(3, directory=tmp_path) as cluster:
        first, second = cluster.nodes[0], cluster.nodes[1]
        first.stop()
        second.stop()
        shutil.rmtree(first.directory / "data")
        shutil.copytree(second.directory / "data", first.directory / "data")
        output = startup_error(first)
        assert (
            "belongs to node 2, but this is node 1 (node.id): give the node its own directory"
            in output
        )


def test_a_new_cluster_has_no_database_until_all_its_members_have_connected(tmp_path: Path) -> None:
    with closing(
        Cluster(3, directory=tmp_path, settings={"reads": {"timeout_ms": 1000}})
    ) as cluster:
        first, wiped, late = cluster.nodes
        first.start()
        for other in (wiped, late):
            other.start()
            leader = cluster.leader(database="system")
            with (
                BoltConnection(leader.bolt) as connection,
                pytest.raises(BoltFailure, match="not initialized yet"),
            ):
                connection.run("CREATE ()")
            other.kill()
        cluster.start()
        first.kill()
        wiped.kill()
        shutil.rmtree(wiped.directory / "data")
        late.kill()
        late.start()
        wiped.start()
        wait_until(
            "a rejection",
            lambda: "previously connected with a different disk" in wiped.log_text(),
            60,
        )
        # A node can be rejected before it has started.
        assert wait_until("its status", lambda: wiped.try_status("system"), 60).applied_index == 0
        late.kill()
        (late.directory / "data/PEERS").unlink()
        assert "PEERS: missing" in startup_error(late)
        assert not (late.directory / "data/PEERS").exists()
        assert "PEERS" in samyama_command("log", "verify", str(late.directory / "data")).stdout


def test_a_new_cluster_has_no_database_while_its_members_know_different_disks() -> None:
    with closing(Cluster(3)) as cluster:
        wiped, late, witness = cluster.nodes
        wiped.start()
        witness.start()
        cluster.leader(database="system")
        wiped.kill()
        witness.kill()
        shutil.rmtree(wiped.directory / "data")
        wiped.start()
        late.start()
        cluster.leader(database="system")
        witness.start()
        wait_until("a rejection", lambda: "with a different disk" in witness.log_text(), 60)
        with pytest.raises(Timeout):
            wait_until("a database", lambda: any("is open" in n.log_text() for n in cluster), 1)
        # A node stops if the two leaders have committed different entries.
        assert {node.exit_code for node in cluster} <= {None, Exit.DISK_FAILED}


def test_a_running_node_writes_a_deleted_peers_file_again() -> None:
    with Cluster(3, settings={"storage": {"scrub_interval_ms": 100}}) as cluster:
        (file := cluster.node(1).directory / "data/PEERS").unlink()
        wait_until("the file", file.exists, 60)
        cluster.node(1).restart()


def test_the_first_node_of_a_grown_cluster_does_not_bootstrap_again() -> None:
    with Cluster(1, spares=1) as cluster:
        first, second = cluster.nodes[0], cluster.join()
        first.kill()
        flagged = samyama_command("server", "--config", str(first.config_file), "--bootstrap")
        assert "remove --bootstrap" in flagged.stderr
        first.environment["SAMYAMA_CLUSTER__JOIN"] = f'["{second.http}"]'
        cluster.start()
        first.kill()
        shutil.rmtree(first.directory / "data")
        assert "ids cannot be reused" in startup_error(first)
        del first.environment["SAMYAMA_CLUSTER__JOIN"]
        assert "has no database. To create a new cluster" in startup_error(first)
        # If the operator insists, it runs until a member contacts it.
        first.bootstraps = True
        first.start()
        wait_until("the node to stop", lambda: not first.alive, 60)
        assert "previously connected with a different disk" in first.log_text()
        second.kill()
        assert "data/REFUSED: a member of a cluster" in startup_error(first)
        (first.directory / "data/REFUSED").unlink()
        first.start()
        first.wait_ready()


def test_only_a_cluster_with_a_quorum_stops_the_node_that_has_replaced_it() -> None:
    with Cluster(1, spares=2) as cluster:
        first, second, third = cluster.nodes[0], cluster.join(), cluster.join()
        cluster.wait_converged()
        for node in cluster:
            node.kill()
        shutil.rmtree(first.directory / "data")
        first.bootstraps = True
        first.start()
        first.wait_ready()
        first.restart()
        second.start()
        wait_until("a rejection", lambda: "in place of a member" in first.log_text(), 60)
        with BoltConnection(first.bolt) as connection:
            connection.run("CREATE ()")
        status = partial(samyama_command, "cluster", "status", second.http)
        wait_until("a finding", lambda: "node 1 serves a new cluster" in status().stdout, 60)
        third.start()
        wait_until("the node to stop", lambda: not first.alive, 60)
        assert "previously connected with a different disk" in first.log_text()


def test_wiped_initial_members_do_not_serve_beside_the_quorum_of_later_ones() -> None:
    with Cluster(3, spares=2) as cluster:
        # The cluster never calls the former members 2 and 3, and node 3 wins the first election.
        initial, later = list(cluster.nodes), [cluster.join(replaces=id) for id in (2, 3)]
        cluster.wait_converged()
        for node in initial:
            node.kill()
            shutil.rmtree(node.directory / "data")
        for node in initial:
            node.start()
        # One that starts after the others have stopped is never told, and cannot form a quorum.
        wait_until("node 1 to stop", lambda: not initial[0].alive, 60)
        wait_until("their majority to stop", lambda: sum(node.alive for node in initial) <= 1, 60)
        assert all(node.alive or (node.directory / "data/REFUSED").exists() for node in initial)
        assert all(node.alive for node in later)


def test_a_wiped_member_cannot_bootstrap_beside_a_cluster_that_has_never_changed() -> None:
    with Cluster(3) as cluster:
        first, *others = cluster.nodes
        first.kill()
        shutil.rmtree(first.directory / "data")
        first.config_file.write_text(first.config_file.read_text().split("[[cluster.members]]")[0])
        first.bootstraps = True
        first.start()
        wait_until("the node to stop", lambda: not first.alive, 60)
        assert "previously connected with a different disk" in first.log_text()
        assert all(node.alive for node in others)


def test_only_a_caller_with_the_secret_can_notify_a_node_that_it_was_wiped() -> None:
    with Cluster(1, settings={"cluster": {"allow_unauthenticated_peers": True}}) as cluster:
        node, secret = cluster.nodes[0], cluster.secret_file.read_bytes().strip()
        incarnation = read_identity(node.directory / "data").incarnation

        def call(key: bytes | None, expected: int, destination: int = node.id) -> None:
            # The id of the cluster differs if the node has had another address before.
            target = Target(node.peer, destination, "07" * 16)
            with PeerClient(target, 5, expected=expected) as peer, pytest.raises(ConnectionError):
                peer.hello(key)

        for key, expected in ((None, 2), (b"wrong", 2), (secret, 0), (secret, incarnation)):
            call(key, expected)
        call(secret, 2, destination=3)
        with BoltConnection(node.bolt) as connection:
            connection.run("CREATE ()")
        call(secret, 2)
        wait_until("the node to stop", lambda: not node.alive, 60)
        assert node.exit_code == Exit.DISK_FAILED


def test_a_password_is_not_reported_as_wrong_before_the_cluster_has_users() -> None:
    with closing(Cluster(3, settings={"security": {"authentication": "on"}})) as cluster:
        (node := cluster.nodes[0]).start()
        wait_until("the node to listen", lambda: "node started" in node.log_text(), 60)
        auth = {"scheme": "basic", "principal": "neo4j", "credentials": "a long password"}
        with pytest.raises(BoltFailure, match="not initialized yet"):
            BoltConnection(node.bolt, auth=auth)
        assert not Admin(node.http).status().is_initialized


def test_a_reused_id_with_a_wiped_disk(tmp_path: Path) -> None:
    with Cluster(3, directory=tmp_path) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("CREATE (:N {i: 1})")
        cluster.wait_converged()
        node = cluster.followers()[0]
        node.stop()
        before = read_identity(node.directory / "data")
        shutil.move(node.directory / "data", tmp_path / "disk")
        node.log_file.write_bytes(b"")
        node.start()
        wait_until(
            "the others to reject it",
            lambda: (
                f"node {node.id} previously connected with a different disk" in node.log_tail(200)
            ),
            20,
        )
        assert "an empty directory and a new id, and replace the old member" in node.log_tail(200)
        after = read_identity(node.directory / "data")
        assert (after.node, after.cluster) == (before.node, before.cluster)
        assert after.incarnation != before.incarnation
        # It does not participate, and the others continue without it.
        with cluster.driver(cluster.leader()) as driver:
            driver.execute_query("CREATE (:N {i: 2})")
        status = node.try_status()
        assert status is None or status.nodes == 0, "it was given the log under its old id"
        others = [other for other in cluster if other is not node]
        wait_until(
            "no route to it", lambda: all(node.bolt not in routing_addresses(o) for o in others), 60
        )
        report = samyama_command("cluster", "status", others[0].http).stdout
        assert f"node {node.id} runs on another data directory" in report
        # The disk was merely unmounted.
        node.kill()
        shutil.rmtree(node.directory / "data")
        shutil.move(tmp_path / "disk", node.directory / "data")
        node.start()
        wait_until(
            "routes to it", lambda: all(node.bolt in routing_addresses(o) for o in others), 60
        )


def test_another_clusters_data(tmp_path: Path) -> None:
    with (
        Cluster(3, directory=tmp_path / "a") as ours,
        Cluster(1, directory=tmp_path / "b") as other,
    ):
        for cluster, name in ((ours, "ours"), (other, "other")):
            with cluster.driver() as driver:
                driver.execute_query("CREATE (:Of {cluster: $name})", name=name)
        node, foreign_node = ours.followers()[0], other.nodes[0]
        node.stop()
        foreign_node.stop()
        saved = node.directory / "kept"
        shutil.move(node.directory / "data", saved)
        # The whole directory of another cluster, with the identity edited to match.
        shutil.copytree(foreign_node.directory / "data", node.directory / "data")
        if node.id != 1:
            assert "belongs to node 1" in startup_error(node)
        # The other cluster's log in our directory. Every segment records its owner.
        for part, message in (("log", "it belongs to another cluster or node"),):
            shutil.rmtree(node.directory / "data")
            shutil.copytree(saved, node.directory / "data")
            shutil.rmtree(node.directory / "data" / part)
            shutil.copytree(foreign_node.directory / "data" / part, node.directory / "data" / part)
            output = startup_error(node)
            assert message in output
            assert str(node.directory / "data" / part) in output
            assert "remove this one from the cluster and add a new node" in output, (
                "the message suggests a fix"
            )
        shutil.rmtree(node.directory / "data")
        shutil.move(saved, node.directory / "data")
        ours.start()
        ours.wait_converged()


@pytest.mark.parametrize("missing", ["IDENTITY", "log"])
def test_a_partially_missing_directory(tmp_path: Path, missing: str) -> None:
    with Cluster(3, directory=tmp_path) as cluster:
        cluster.wait_converged()
        node = cluster.followers()[0]
        node.stop()
        path = node.directory / "data" / missing
        moved = node.directory / missing
        shutil.move(path, moved)
        output = startup_error(node)
        assert str(path) in output
        # The rejected start has made an empty directory for the log.
        assert path in [corruption.file for corruption in verify(path.parent).corruptions]
        assert {"IDENTITY": "partially copied or removed", "log": "has lost its vote"}[
            missing
        ] in output
        if path.is_dir():
            shutil.rmtree(path)  # created empty at startup
        shutil.move(moved, path)
        cluster.start()
        cluster.wait_converged()


def test_a_corrupt_identity_is_reported(tmp_path: Path) -> None:
    with Cluster(1, directory=tmp_path) as cluster:
        node = cluster.nodes[0]
        node.stop()
        file = node.directory / "data/IDENTITY"
        original = file.read_bytes()
        file.write_bytes(original[:20] + bytes([original[20] ^ 4]) + original[21:])
        output = startup_error(node)
        assert str(file) in output
        assert "checksum mismatch" in output
        file.write_bytes(original)
        cluster.start()


def test_a_directory_of_an_earlier_format_is_rejected_untouched(tmp_path: Path) -> None:
    """``format_2.zip`` is a directory that a node wrote when Raft group 0 still held ``neo4j``."""
    with closing(Cluster(1, directory=tmp_path)) as cluster:
        node = cluster.nodes[0]
        data = node.directory / "data"
        shutil.unpack_archive(Path(__file__).with_name("format_2.zip"), data)
        (data / "LOCK").touch()

        def content() -> dict[Path, bytes | None]:
            return {path: path.read_bytes() if path.is_file() else None for path in data.rglob("*")}

        before = content()
        advice = r"format version 2.* this program reads 8.*take a backup.*restore"
        assert re.search(advice, startup_error(node))
        with pytest.raises(OSError, match=advice):
            samyama.open(data)
        with pytest.raises(Rejected, match=advice):
            salvage(data, tmp_path / "salvaged")
        assert content() == before
