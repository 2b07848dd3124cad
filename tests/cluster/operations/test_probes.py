"""Health probes succeed while the HTTP port is under attack."""

import socket
from contextlib import ExitStack, suppress

import pytest

import samyama
from samyama._client.admin import Admin
from samyama.errors import Unreachable
from samyama.testing import Cluster, wait_until

pytestmark = pytest.mark.cluster


def test_idle_connections_release_their_slots() -> None:
    with Cluster(1) as cluster, ExitStack() as idle:
        http = cluster.nodes[0].http
        host, port = http.split(":")
        for sent in (b"", b"GET / HTTP/1.1\r\n", b"GET / HTTP/1.1\r\n\r\n"):
            for _ in range(30):
                connection = idle.enter_context(socket.create_connection((host, int(port))))
                connection.sendall(sent)

        def is_live() -> bool:
            try:
                return Admin(http).get("/health/live")[0] == 200
            except Unreachable:
                return False

        wait_until("a probe to get through", is_live, 60.0)


def test_unfinished_request_bodies_do_not_block_probes() -> None:
    """More membership requests than there are slots send their headers but no body."""
    with Cluster(1) as cluster, ExitStack() as idle:
        http = cluster.nodes[0].http
        host, port = http.split(":")
        header = f"POST /members/add HTTP/1.1\r\nHost: {http}\r\nX-Samyama-Request: 1\r\n"
        connections = [
            idle.enter_context(socket.create_connection((host, int(port)), 10)) for _ in range(100)
        ]
        for connection in connections:
            with suppress(OSError):  # The oldest were closed, to free slots.
                connection.sendall(f"{header}Content-Length: 1000\r\n\r\n{{".encode())
        for page in ("/health/live", "/health/ready", "/metrics"):
            assert Admin(http).get(page, 1.0)[0] == 200
        assert connections[-1].recv(100).startswith(b"HTTP/1.1 408"), "none waits forever"


def test_a_node_without_a_majority_is_not_ready() -> None:
    """The leader detects quorum loss without an election."""
    with Cluster(3) as cluster:
        leader, followers = cluster.leader(), cluster.followers()
        for node in followers:
            node.pause()
        code, text = Admin(leader.http).get("/health/ready")
        assert (code, text.partition(":")[0]) == (503, "not ready")
        assert Admin(leader.http).get("/health/live")[0] == 200
        for node in followers:
            node.resume()
        leader.wait_ready()


def test_a_database_without_a_quorum_does_not_make_nodes_unready() -> None:
    with Cluster(3) as cluster, samyama.connect(cluster.uri) as client:
        client.execute_query("CREATE DATABASE small TOPOLOGY 2 PRIMARIES 1 SECONDARY WAIT")
        members = cluster.leader(database="small").status("small")
        cluster.node(next(m.id for m in members.members if m.voter and m.id != members.id)).kill()
        survivors = [Admin(node.http) for node in cluster if node.alive]

        def statuses(query: str) -> set[int]:
            return {admin.get(f"/health/ready{query}", 30)[0] for admin in survivors}

        wait_until("the outage", lambda: statuses("?database=small") == {503})
        wait_until("ready nodes", lambda: statuses("") == {200})
        restarted = next(node for node in cluster if node.alive and node.id != members.id)
        restarted.kill()
        restarted.start()
        wait_until("the HTTP port", lambda: restarted.try_status("system"), 60)
        wait_until("readiness after a restart", lambda: statuses("") == {200})
