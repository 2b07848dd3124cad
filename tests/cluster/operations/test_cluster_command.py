"""``samyama cluster`` against real nodes: output, effects and exit codes."""

import http.client
import json
import threading
from typing import Any

import pytest
from tests.cluster.steady import STEADY
from tests.support.command import cluster_command, samyama_command

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


def json_output(*arguments: str) -> Any:
    return json.loads(cluster_command(*arguments, "--json").stdout)


def test_status_from_healthy_to_unavailable_and_back() -> None:
    with Cluster(3, settings=STEADY) as cluster, cluster.driver() as driver:
        first = cluster.nodes[0]
        driver.execute_query("UNWIND range(1, 5) AS i CREATE (:N {i: i})-[:R]->(:N)")
        cluster.wait_converged()
        healthy = cluster_command("status", first.http)
        leader = cluster.leader()
        assert healthy.returncode == 0, healthy.stdout + healthy.stderr
        assert healthy.stdout.startswith(f"node {leader.id} leads neo4j in term ")
        assert "10 nodes, 5 relationships at log index" in healthy.stdout
        assert max(map(len, healthy.stdout.splitlines())) <= 80
        assert healthy.stdout.count("follower") == 2

        document = json_output("status", first.http)
        assert document["healthy"] is True
        assert (document["leader"], document["findings"]) == (leader.id, [])
        assert [response["id"] for response in document["nodes"]] == [1, 2, 3]

        for address in (n.http for n in cluster):
            assert address in cluster_command("members", first.http).stdout
        assert [m["id"] for m in json_output("members", first.http)["members"]] == [1, 2, 3]
        assert cluster_command("wait", first.http).returncode == 0

        follower, other = cluster.followers()
        follower.kill()
        degraded = cluster_command("status", leader.http)
        assert degraded.returncode == 1
        assert (
            f"warning: node {follower.id} ({follower.http}) is unreachable"
            in degraded.stdout.replace("\n", " ")
        )
        other.kill()
        lost = json_output("status", leader.http)
        assert lost["findings"][0]["severity"] == "critical"
        assert "a quorum needs 2" in lost["findings"][0]["text"]
        timed_out = cluster_command("wait", "--timeout-s", "0.3", leader.http)
        assert timed_out.returncode == 1
        assert "a quorum needs 2" in timed_out.stderr.replace("\n", " ")

        for node in (follower, other):
            node.start()
        assert cluster_command("wait", leader.http).returncode == 0
        leader.kill()
        other_http = other.http
        assert cluster_command("wait", "--leader", other_http).returncode == 0
        for node in cluster:
            node.kill()
        unreachable = cluster_command("status", first.http)
        assert unreachable.returncode == 3
        assert first.http in unreachable.stderr
        assert cluster_command("verify", first.http).returncode == 3


def test_leadership_transfers_to_the_requested_node() -> None:
    with Cluster(3, settings=STEADY) as cluster:
        leader, target = cluster.leader(), cluster.followers()[0]
        address = cluster.nodes[0].http
        both = f"node {target.id} leads neo4j\nnode {target.id} leads system\n"
        sent = cluster_command("transfer-leader", str(target.id), address)
        assert (sent.returncode, sent.stdout) == (0, both), sent.stderr
        assert cluster.leader() is cluster.leader(database="system") is target
        repeated = cluster_command("transfer-leader", str(target.id), address)
        assert repeated.stdout == both, "it already leads"
        automatic = json_output("transfer-leader", address)
        assert automatic["leader"] != target.id
        assert cluster.leader().id == cluster.leader(database="system").id == automatic["leader"]
        json_output("transfer-leader", "--database", "system", str(target.id), address)
        assert json_output("status", address)["leader"] == automatic["leader"]
        assert cluster.leader(database="system") is target
        non_member = cluster_command("transfer-leader", "9", address)
        assert (non_member.returncode, "not a voting member" in non_member.stderr) == (4, True)
        assert cluster_command("transfer-leader", "two", address).returncode == 2
        assert leader.alive


def test_a_single_node_has_no_transfer_target() -> None:
    with Cluster(1) as cluster:
        rejected = cluster_command("transfer-leader", cluster.nodes[0].http)
        assert rejected.returncode == 4
        assert "no other voter" in rejected.stderr


def test_the_commands_need_no_neo4j() -> None:
    with Cluster(1) as cluster:
        (node,) = cluster
        for loss in ("STOP", "DROP"):
            result = samyama_command(
                "shell", node.neo4j_uri, "--database", "system", "-c", f"{loss} DATABASE neo4j WAIT"
            )
            assert result.returncode == 0, result.stderr
            status = json_output("status", node.http)
            assert (status["database"], status["healthy"]) == ("system", True)
        assert json_output("verify", node.http)["equal"] is True


@pytest.mark.long
def test_graphs_can_be_compared_during_writes() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        stop = threading.Event()
        written = [0]

        def write() -> None:
            while not stop.is_set():
                driver.execute_query("CREATE (:N)")
                written[0] += 1

        writer = threading.Thread(target=write)
        writer.start()
        try:
            first = json_output("verify", cluster.nodes[0].http)["databases"]["neo4j"]
            before = written[0]
            second = json_output("verify", cluster.nodes[1].http)["databases"]["neo4j"]
            assert written[0] > before
        finally:
            stop.set()
            writer.join()
        for verdict in (first, second):
            assert verdict["equal"] is True
            assert len(set(verdict["fingerprints"].values())) == 1
            assert set(verdict["fingerprints"]) == {"1", "2", "3"}
        assert second["index"] > first["index"]
        output = cluster_command("verify", cluster.nodes[0].http).stdout
        for name in ("neo4j", "system"):
            assert f"{name}: nodes 1, 2, 3 have the same graph at log index " in output

        cluster.followers()[0].kill()
        partial = cluster_command("verify", "--timeout-s", "0.2", cluster.leader().http)
        assert partial.returncode == 1
        assert "no response from" in partial.stdout


@pytest.mark.parametrize(
    ("headers", "code"),
    [
        ({}, 403),
        ({"X-Samyama-Request": "1", "Host": "evil.example"}, 403),
        ({"X-Samyama-Request": "1"}, 200),
        ({"X-Samyama-Request": "1", "Host": "localhost:7474"}, 200),
    ],
)
def test_cluster_changes_from_a_web_page_are_rejected(headers: dict[str, str], code: int) -> None:
    with Cluster(3) as cluster:
        leader = cluster.leader()
        host, port = leader.http.split(":")
        connection = http.client.HTTPConnection(host, int(port))
        connection.request("POST", "/leadership/transfer", headers=headers)
        assert connection.getresponse().status == code
        connection.close()
        if code != 200:
            assert cluster.leader().id == leader.id
