"""What a node writes into its log: in words, once for each change, and not a line for each client that misbehaves."""

from __future__ import annotations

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


def of_neo4j(node: Node, text: str) -> list[str]:
    return [line for line in lines(node, text) if "{database=neo4j}" in line]


def test_members_and_leaders_are_told_in_words() -> None:
    with Cluster(3, settings=STEADY) as cluster:
        leader = cluster.leader()
        followers = cluster.followers()
        for follower in followers:
            wait_until(
                "the line",
                lambda f=follower: bool(of_neo4j(f, f"node {leader.id} is the leader in term")),
            )
        led = of_neo4j(leader, "this node is the leader in term")
        assert led[-1].endswith(f" {leader.status().term}")
        assert len({line.split()[-1] for line in led}) == len(led), "a term is told once"
        for node in cluster:
            (members,) = of_neo4j(node, "members: ")
            assert len(lines(node, "members: ")) == 2, "those of system are told once, too"
            assert re.search(r"members: (node \d \(peer 127\.0\.0\.1:\d+\)(, )?){3}$", members)
            (runs,) = lines(node, "node started")
            assert f"bolt={node.bolt}" in runs
            # With these timeouts, the first election can take so long that a node rightly warns of it.
            starting, _, running = node.log_text().partition(
                of_neo4j(node, " is the leader in term ")[0]
            )
            early = [line for line in starting.splitlines() if " WARN " in line]
            assert all("no leader: a quorum" in line for line in early)
            assert " WARN " not in running, "it is well"

        # A warning from the first election does not show that the leader has stepped down.
        warned = len(of_neo4j(leader, "no leader: a quorum"))
        for follower in followers:
            follower.kill()
        wait_until("the line", lambda: len(of_neo4j(leader, "no leader: a quorum")) > warned)
        followers[0].start()
        wait_until(
            "the next leader", lambda: len(of_neo4j(leader, " is the leader in term")) > len(led)
        )
        assert len(of_neo4j(leader, "no leader: a quorum")) == warned + 1


def test_a_thousand_refusals_are_a_line() -> None:
    with (
        Cluster(1, settings={"limits": {"connections_max": 5}}) as cluster,
        ExitStack() as open_ones,
    ):
        node = cluster.nodes[0]
        host, port = node.bolt.split(":")
        for _ in range(500):
            connection = socket.create_connection((host, int(port)))
            open_ones.enter_context(connection)
        refused = "samyama_bolt_connections_refused_total"
        # 32 clients may try to log on beyond the limit, because one may be an administrator.
        wait_until("the refusals", lambda: node.metrics()[refused] >= 490 - 32)
        assert 1 <= len(lines(node, "limits.connections_max is reached")) <= 3


def test_strangers_are_a_line() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        host, port = node.bolt.split(":")
        for _ in range(200):
            with socket.create_connection((host, int(port))) as stranger:
                stranger.sendall(b"GET / HTTP/1.1\r\n\r\n")
                assert stranger.recv(16).startswith(b"HTTP/1.1 400")
        said = lines(node, "connection terminated")
        assert 1 <= len(said) <= 3
        assert "an HTTP client connected to the Bolt port" in said[0]
        assert 'client="127.0.0.1:' in said[0]
