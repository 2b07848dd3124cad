"""The node log is readable, has one line per change, and is rate-limited for misbehaving clients."""

import re
import socket
from contextlib import ExitStack

import pytest
from tests.cluster.security.tenants import wait_for_logs
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, Node, wait_until

pytestmark = pytest.mark.cluster


def lines(node: Node, text: str) -> list[str]:
    wait_for_logs(node)
    return [line for line in node.log_text().splitlines() if text in line]


def neo4j_lines(node: Node, text: str) -> list[str]:
    return [line for line in lines(node, text) if "{database=neo4j}" in line]


def test_membership_and_leader_changes_are_logged() -> None:
    with Cluster(3, settings=STEADY) as cluster:
        leader = cluster.leader()
        followers = cluster.followers()
        for follower in followers:
            wait_until(
                "the log line",
                lambda f=follower: bool(neo4j_lines(f, f"node {leader.id} is the leader in term")),
            )
        leader_lines = neo4j_lines(leader, "this node is the leader in term")
        assert leader_lines[-1].endswith(f" {leader.status().term}")
        assert len({line.split()[-1] for line in leader_lines}) == len(leader_lines), (
            "a term is logged once"
        )
        for node in cluster:
            (members,) = neo4j_lines(node, "members: ")
            assert len(lines(node, "members: ")) == 2, "terms of system are also logged once"
            assert re.search(r"members: (node \d \(peer 127\.0\.0\.1:\d+\)(, )?){3}$", members)
            (started_line,) = lines(node, "node started")
            assert f"bolt={node.bolt}" in started_line
            # With these timeouts, the first election can take so long that a node logs a warning.
            starting, _, running = node.log_text().partition(
                neo4j_lines(node, " is the leader in term ")[0]
            )
            early = [line for line in starting.splitlines() if " WARN " in line]
            assert all("no leader: a quorum" in line for line in early)
            assert " WARN " not in running, "the node is healthy"

        # A warning from the first election does not show that the leader has stepped down.
        warned = len(neo4j_lines(leader, "no leader: a quorum"))
        for follower in followers:
            follower.kill()
        wait_until("the log line", lambda: len(neo4j_lines(leader, "no leader: a quorum")) > warned)
        followers[0].start()
        wait_until(
            "the next leader",
            lambda: len(neo4j_lines(leader, " is the leader in term")) > len(leader_lines),
        )
        assert len(neo4j_lines(leader, "no leader: a quorum")) == warned + 1


def test_many_rejections_log_one_line() -> None:
    with (
        Cluster(1, settings={"limits": {"connections_max": 5}}) as cluster,
        ExitStack() as connections,
    ):
        node = cluster.nodes[0]
        host, port = node.bolt.split(":")
        for _ in range(500):
            connection = socket.create_connection((host, int(port)))
            connections.enter_context(connection)
        rejected = "samyama_bolt_connections_rejected_total"
        # 32 clients may try to log in beyond the limit, because one may be an administrator.
        wait_until("the rejections", lambda: node.metrics()[rejected] >= 490 - 32)
        assert 1 <= len(lines(node, "limits.connections_max is reached")) <= 3


def test_invalid_connections_log_one_line() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        host, port = node.bolt.split(":")
        for _ in range(200):
            with socket.create_connection((host, int(port))) as http_client:
                http_client.sendall(b"GET / HTTP/1.1\r\n\r\n")
                assert http_client.recv(16).startswith(b"HTTP/1.1 400")
        output = lines(node, "connection terminated")
        assert 1 <= len(output) <= 3
        assert "an HTTP client connected to the Bolt port" in output[0]
        assert 'client="127.0.0.1:' in output[0]
