"""A leadership transfer cannot be cancelled, so the group must not become idle during one."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from tests.support.command import samyama_command

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.faults.disk import FailingDisk

pytestmark = [pytest.mark.cluster, pytest.mark.long]

#: A group becomes idle after one second. The transfer target must be back before a follower's timer expires.
SETTINGS = {"raft": {"election_timeout_ms_min": 4_000, "election_timeout_ms_max": 4_500}}


def test_reads_resume_if_the_transfer_target_cannot_persist_its_vote() -> None:
    with Cluster(3, settings=SETTINGS) as cluster, ThreadPoolExecutor(1) as thread:
        target = cluster.followers()[0]
        target.stop()
        disk = FailingDisk(target)
        target.start()
        target.wait_ready()
        leader = cluster.leader()
        with BoltConnection(leader.bolt) as connection:
            connection.run("CREATE ()")
        time.sleep(2)
        disk.fail("pwrite")
        command = ["cluster", "transfer-leader", str(target.id), "--database", "neo4j"]
        thread.submit(samyama_command, *command, *(node.http for node in cluster))
        wait_until("the target to exit", lambda: not target.alive, 60)
        disk.remove()
        target.start()

        def count() -> int:
            """Only read, because a write would wake the group."""
            try:
                with BoltConnection(leader.bolt) as connection:
                    return int(connection.run("MATCH (n) RETURN count(n)").value)
            except BoltFailure:
                return 0

        assert wait_until("a linearizable read", count, 40) == 1
