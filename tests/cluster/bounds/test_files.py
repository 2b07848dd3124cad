"""Clients cannot use up the files and sockets that the log needs."""

import resource
import socket
from contextlib import ExitStack
from pathlib import Path

import pytest
from tests.cluster.security.tenants import wait_for_logs

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

FILES = resource.RLIMIT_NOFILE
#: Small segments, so that the log needs new files all the time.
SETTINGS = {"storage": {"segment_bytes": 1 << 16}}
WRITE = "CREATE (:N {text: $text})"
COUNT = "MATCH (n:N) RETURN count(n)"


def write(connection: BoltConnection, length: int) -> BoltFailure | None:
    """Create a node with a string of this length. Return None if the write was acknowledged."""
    try:
        connection.run(WRITE, {"text": "x" * length})
    except BoltFailure as failure:
        return failure
    return None


def open_files(node: Node) -> int:
    return len(list(Path(f"/proc/{node.pid}/fd").iterdir()))


def test_idle_clients_cannot_exhaust_the_file_descriptors_of_the_log() -> None:
    with ExitStack() as stack:
        cluster = Cluster(1, settings=SETTINGS)
        stack.callback(cluster.close)
        node = cluster.nodes[0]
        node.start()
        assert node.pid is not None
        resource.prlimit(node.pid, FILES, (300, 400))
        node.wait_ready()
        assert resource.prlimit(node.pid, FILES) == (400, 400), "the node raises its file limit"
        host, port = node.bolt.split(":")
        idle = [
            stack.enter_context(socket.create_connection((host, int(port)))) for _ in range(500)
        ]
        # 32 clients may try to log in beyond the limit, because one may be an administrator.
        wait_until(
            "the rejections",
            lambda: (
                node.metrics()["samyama_bolt_connections_rejected_total"] >= len(idle) - 150 - 32
            ),
        )
        assert open_files(node) < 300, "spare descriptors remain"
        wait_for_logs(node)
        assert "the open file limit is reached" in node.log_text()
        for client in idle:
            client.close()
        with BoltConnection(node.bolt) as connection:
            for _ in range(100):
                connection.run(WRITE, {"text": "x" * 2_000})


def test_the_log_waits_for_a_free_file_descriptor() -> None:
    with Cluster(1, settings=SETTINGS) as cluster:
        node = cluster.nodes[0]
        assert node.pid is not None
        limits = resource.prlimit(node.pid, FILES)
        with BoltConnection(node.bolt, timeout_s=20) as connection:
            # Cache both plans while the planner can still import its modules.
            assert write(connection, 0) is None
            assert connection.run(COUNT).value == 1
            resource.prlimit(node.pid, FILES, (3, limits[1]))
            rejected = next(filter(None, (write(connection, 2_000) for _ in range(200))))
            assert "too many files and sockets are open" in rejected.message
            assert "not a disk failure" in rejected.message
            written = connection.run(COUNT).value
            resource.prlimit(node.pid, FILES, limits)
            wait_until("writes to resume", lambda: write(connection, 0) is None, 10)
            assert connection.run(COUNT).value == written + 1
        assert node.alive
