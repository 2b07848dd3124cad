"""Membership changes on a running cluster, through ``samyama cluster``."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest
from tests.cluster.steady import STEADY
from tests.support.command import cluster_command, samyama_command

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._ops.cluster.change import Members
from samyama.errors import Rejected, Unavailable
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

WRITE = "CREATE (:N {i: $i})"
ROUTE = 0x66
COUNT = "MATCH (n:N) RETURN count(n)"


def write(node: Node, first: int, count: int) -> None:
    with BoltConnection(node.bolt, timeout_s=30) as connection:
        for i in range(first, first + count):
            connection.run(WRITE, {"i": i})


def run_query(node: Node, query: str) -> object:
    with BoltConnection(node.bolt, timeout_s=30) as connection:
        return connection.run(query).value


def wait_until_removed(node: Node) -> None:
    def is_removed() -> bool:
        status = node.try_status("system")
        return status is not None and status.membership_state == "removed"

    wait_until(f"node {node.id} to know that it was removed", is_removed)


def assert_not_serving(node: Node, reason: str) -> None:
    """The node rejects every request because it is not a member."""
    for query in (COUNT, "CREATE (:N)"):
        with (
            BoltConnection(node.bolt, timeout_s=10) as connection,
            pytest.raises(BoltFailure) as caught,
        ):
            connection.run(query)
        assert reason in str(caught.value), caught.value
        assert caught.value.code == "Neo.TransientError.General.DatabaseUnavailable"
    code, text = Admin(node.http).get("/health/ready")
    assert code == 503
    assert reason in text


def test_one_node_grows_to_three_and_five_and_shrinks_back() -> None:
    with Cluster(
        1, spares=4, settings={"raft": {"snapshot_log_entries": 100, "snapshot_log_percent": 0}}
    ) as cluster:
        first = cluster.nodes[0]
        write(first, 0, 300)
        for count in range(2, 6):
            node = cluster.start_spare()
            assert_not_serving(node, "is waiting to be added")
            added = cluster_command("add", node.http, first.http)
            assert added.returncode == 0, added.stderr
            assert f"node {node.id} is a voting member" in added.stdout
            assert ("tolerate" in added.stderr) == (count % 2 == 0), (
                "an even voter count gives a warning"
            )
            assert [member.voter for member in first.status().members] == [True] * count
            assert node.status().nodes >= 300, "the data has arrived when the command returns"
            cluster.refresh_members()
            write(node, 1000 * count, 20)
        assert [node.id for node in cluster] == [1, 2, 3, 4, 5]
        cluster.wait_converged()
        with BoltConnection(first.bolt) as connection:
            connection.send((ROUTE, {}, [], {}))
            servers = connection.summary()["rt"]["servers"]
        assert {address for server in servers for address in server["addresses"]} == {
            node.bolt for node in cluster
        }, "the routing table lists all nodes"
        for node in cluster:  # kill all, to check that membership is persisted
            node.kill()
        cluster.start()
        write(cluster.nodes[4], 9000, 10)
        for _ in range(4):
            leader = cluster.leader()
            removed = cluster_command("remove", str(leader.id), leader.http)
            assert removed.returncode == 0, removed.stderr
            assert f"node {leader.id} was removed" in removed.stdout
            cluster.refresh_members()
            wait_until_removed(leader)
            assert_not_serving(leader, "was removed")
            repeated = cluster_command("remove", str(leader.id), cluster.nodes[0].http)
            assert repeated.returncode == 4
            assert "is no longer a member" in repeated.stderr
        (last,) = cluster.nodes
        rejected = cluster_command("remove", str(last.id), last.http)
        assert rejected.returncode == 4
        assert "the only voter" in rejected.stderr
        last.restart()
        assert run_query(last, COUNT) == 300 + 4 * 20 + 10
        assert not cluster.panics()


def test_a_step_is_retryable_until_a_new_leader_has_committed_an_entry() -> None:
    with (
        Cluster(3, spares=1, links=True, settings=STEADY) as cluster,
        ThreadPoolExecutor(1) as threads,
    ):
        new = cluster.start_spare()
        leader, (successor, other) = cluster.leader(database="system"), cluster.followers("system")
        for node in (leader, other):
            cluster.links.delay(successor.id, node.id, 100)
        threads.submit(Admin(leader.http).transfer_leadership, successor.id, database="system")
        body = {"id": new.id, "peer": new.peer, "bolt": new.bolt, "http": new.http}

        def is_added() -> bool:
            with suppress(Unavailable):
                Admin(successor.http).change_membership("add", body)
                return True
            return False

        wait_until("the step to succeed", is_added, interval_s=0.005)


def test_a_replacement_resumes_after_the_new_node_has_become_a_voter() -> None:
    with Cluster(3, spares=1) as cluster:
        new = cluster.join()
        resumed = cluster_command("replace", "1", new.http, new.http)
        assert "node 1 was removed" in resumed.stdout, resumed.stderr


def test_the_only_node_is_replaced() -> None:
    with Cluster(1, spares=1) as cluster:
        (old,), new = cluster.nodes, cluster.start_spare()
        write(old, 0, 10)
        replaced = cluster_command("replace", str(old.id), new.http, old.http)
        assert replaced.returncode == 0, replaced.stderr
        wait_until_removed(old)
        old.kill()
        write(new, 10, 10)
        assert run_query(new, COUNT) == 20


def test_a_wiped_disk_is_rejected_under_its_old_id_and_accepted_under_a_new_one() -> None:
    with Cluster(
        3, spares=2, settings={"raft": {"snapshot_log_entries": 50, "snapshot_log_percent": 0}}
    ) as cluster:
        write(cluster.leader(), 0, 200)
        lost = cluster.followers()[0]
        lost.kill()
        shutil.rmtree(lost.directory / "data")
        lost.start()
        wait_until(
            "the node to be rejected",
            lambda: "previously connected with a different disk" in lost.log_text(),
        )
        status = wait_until("its status", lambda: lost.try_status("system"))
        assert (status.applied_index, status.databases) == (0, []), "it received no data"
        lost.kill()
        leader = cluster.leader()
        used = samyama_command(
            "server", "--id", str(lost.id), "--data", str(lost.directory / "other"), "--join", leader.http,
            "--bolt", lost.bolt, "--peer", lost.peer, "--http", lost.http,
        )  # fmt: skip
        assert used.returncode == 4
        assert "choose 4 or higher" in used.stderr
        new = cluster.join(replaces=lost.id)
        assert new.id == 4
        assert lost not in cluster.nodes
        cluster.wait_converged()
        assert run_query(new, COUNT) == 200
        # Its old directory does not help either: the node learns that it was removed.
        lost.start()
        wait_until_removed(lost)
        status = cluster_command("status", leader.http)
        assert status.returncode == 0, status.stdout
        assert not cluster.panics()


def test_invalid_changes_and_changes_that_lose_quorum_are_rejected() -> None:
    with Cluster(3, spares=1) as cluster, Cluster(1) as other:
        leader = cluster.leader(database="system")
        for arguments, reason in (
            (("remove", "9"), "there is no node 9; members are 1, 2 and 3"),
            (("add", other.nodes[0].http), "belongs to cluster"),
            (("replace", "9", cluster.start_spare().http), "there is no node 9"),
            (("replace", "1", cluster.node(3).http), "is a voter already"),
        ):
            rejected = cluster_command(*arguments, leader.http)
            assert rejected.returncode == 4, rejected.stdout + rejected.stderr
            assert reason in rejected.stderr
        unreachable = cluster_command("add", "127.0.0.1:1", leader.http)
        assert unreachable.returncode == 3
        down, up = cluster.followers("system")
        down.kill()
        mistaken = cluster_command("replace", up.http, leader.http).stdout
        assert "nothing was replaced" in mistaken
        assert f"{down.id} (not responding)" in mistaken
        rejected = cluster_command("remove", str(up.id), leader.http)
        assert rejected.returncode == 4
        assert f"node {down.id} does not respond: bring it back first" in rejected.stderr
        assert {member.id for member in leader.status("system").members} == {1, 2, 3}
        # Requests from a web page are rejected.
        code, _ = Admin(leader.http).get("/members/remove")
        assert code == 404


def test_only_the_majority_side_can_change_membership() -> None:
    with Cluster(3, spares=1, links=True) as cluster:
        write(cluster.leader(), 0, 50)
        old = cluster.leader(database="system")
        new = cluster.start_spare()
        cluster.partition([old.id], [node.id for node in cluster if node is not old] + [new.id])
        with ThreadPoolExecutor(1) as thread:
            body: dict[str, object] = {"id": old.id % 3 + 1}
            pending = thread.submit(Admin(old.http).change_membership, "remove", body)
            leader = cluster.wait_for_leader(other_than=old.id, database="system")
            added = cluster_command("add", new.http, leader.http)
            assert added.returncode == 0, added.stderr
            write(leader, 1000, 50)
            # The step is rejected or has an unknown outcome. It is never reported as successful.
            with pytest.raises((Unavailable, Rejected)) as caught:
                pending.result()
            assert "cannot reach a quorum" in str(caught.value)
        cluster.heal()
        cluster.refresh_members()
        cluster.wait_converged()
        assert {member.id for member in old.status().members} == {1, 2, 3, 4}
        assert run_query(new, COUNT) == 100
        assert not cluster.panics()


def test_a_distant_node_can_be_added_with_longer_timeouts() -> None:
    """With a 200 ms round trip, the handshake exceeds the default connect timeout."""
    raft = {
        "election_timeout_ms_min": 1_000,
        "election_timeout_ms_max": 2_000,
        "heartbeat_interval_ms": 400,
    }
    with Cluster(1, spares=1, settings={"raft": raft}, links=True) as cluster:
        first = cluster.nodes[0]
        write(first, 0, 50)
        for source, target in cluster.links.by_pair:
            cluster.links.delay(source, target, 100)
        distant = cluster.join()
        write(distant, 1000, 5)
        cluster.wait_converged()
        assert run_query(distant, COUNT) == 55
        status = first.status()
        assert status.term == 1, "no election was triggered"
        assert not cluster.panics()


def test_adding_a_node_survives_leader_failure() -> None:
    settings = {"raft": {"snapshot_log_entries": 200, "snapshot_log_percent": 0}}
    with Cluster(3, spares=1, settings=settings, links=True) as cluster:
        write(cluster.leader(), 0, 500)
        new = cluster.start_spare()
        # Slow links delay the catch-up.
        for source, target in cluster.links.by_pair:
            if new.id in (source, target):
                cluster.links.delay(source, target, 10)
        leader = cluster.leader(database="system")
        with ThreadPoolExecutor(1) as thread:
            add_future = thread.submit(
                cluster_command, "add", new.http, *(node.http for node in cluster)
            )
            wait_until(
                "the node to become a learner",
                lambda: any(m.id == new.id for m in leader.status("system").members),
            )
            leader.kill()
            added = add_future.result()
        assert added.returncode == 0, added.stderr
        leader.start()
        cluster.refresh_members()
        assert len(cluster.nodes) == 4
        for node in cluster:
            node.wait_ready()
        cluster.wait_converged()
        assert run_query(new, COUNT) == 500
        assert not cluster.panics()


def test_a_leader_without_a_quorum_does_not_blame_the_new_node() -> None:
    address = dict.fromkeys(("peer", "bolt", "http"), "127.0.0.1:1")
    with Cluster(3) as cluster:
        with pytest.raises(Rejected, match="could not connect to node 9"):
            Members([node.http for node in cluster], Login()).step("add", {"id": 9, **address})
        leader = cluster.leader(database="system")
        for node in set(cluster) - {leader}:
            node.kill()
        with pytest.raises(Unavailable):
            Admin(leader.http).change_membership("add", {"id": 9, **address})


def test_an_initial_member_that_never_started_is_reported_and_replaced() -> None:
    with closing(Cluster(3, spares=1)) as cluster:
        first, second, absent = cluster.nodes
        first.start()
        second.start()
        cluster.leader(database="system")
        assert "no databases until" in samyama_command("cluster", "status", first.http).stdout
        write(cluster.join(replaces=absent.id), 0, 1)
