"""On a signal, a node shuts down gracefully, exits with code 0, and logs no errors."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_node_stops_gracefully_without_logging_errors(number: signal.Signals) -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        assert node.pid is not None, "the node is running"
        os.kill(node.pid, number)
        assert node.stop() == 0
        log = node.log_text()
    assert "the node has stopped" in log
    assert not [line for line in log.splitlines() if " ERROR " in line or " WARN " in line]


def test_a_leader_transfers_leadership_without_logging_errors() -> None:
    with Cluster(3) as cluster:
        for _ in range(3):
            leader = cluster.leader()
            assert leader.stop() == 0
            log = leader.log_text()
            assert "leadership transferred" in log
            assert " ERROR " not in log
            leader.start()
            leader.wait_ready()


def test_a_second_signal_during_shutdown_is_ignored() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        with BoltConnection(node.bolt) as connection:
            connection.begin()
            connection.run("CREATE (:N)")
            pid = node.pid
            assert pid is not None, "the node is running"
            os.kill(pid, signal.SIGTERM)
            os.kill(pid, signal.SIGTERM)
            connection.commit()

        def has_exited() -> bool:
            if node.alive:
                os.kill(pid, signal.SIGTERM)
            return not node.alive

        # Keep signalling until the process exits, to cover the end of shutdown.
        wait_until("the node to exit", has_exited, interval_s=0.001)
        assert node.exit_code == 0


def test_a_node_under_nohup_outlives_its_terminal(tmp_path: Path) -> None:
    listen_flags = [f for kind in ("bolt", "peer", "http") for f in (f"--{kind}", "127.0.0.1:0")]
    command = [
        sys.executable,
        "-m",
        "samyama",
        "server",
        "--data",
        str(tmp_path / "d"),
        *listen_flags,
    ]
    with subprocess.Popen(
        ["nohup", *command],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stderr is not None, "opened with PIPE"
        try:
            while "node started" not in process.stderr.readline():
                assert process.poll() is None, "the node exited"
            process.send_signal(signal.SIGHUP)
            process.send_signal(signal.SIGTERM)
            assert process.wait(20) == 0
            assert "the node has stopped" in process.stderr.read()
        finally:
            process.kill()
