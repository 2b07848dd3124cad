"""A graceful shutdown or a leadership transfer leaves no group without a leader, and fails no request."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from tests.cluster.steady import STEADY

from samyama._client.admin import Admin
from samyama.errors import SamyamaError
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.faults.disk import FailingDisk

pytestmark = pytest.mark.cluster


def test_a_stopping_node_receives_no_leadership() -> None:
    def rejects_statements() -> bool:
        try:
            idle.run("RETURN 1")
        except BoltFailure, ConnectionLost:
            return True
        return False

    with Cluster(3, settings=STEADY) as cluster, ThreadPoolExecutor() as threads:
        leader, stopping = cluster.leader(), cluster.followers()[0]
        with BoltConnection(stopping.bolt) as busy, BoltConnection(stopping.bolt) as idle:
            # The open transaction keeps the node running for its grace period.
            busy.begin()
            busy.run("RETURN 1")
            exit_code = threads.submit(stopping.stop)
            wait_until("the shutdown", rejects_statements, 120)
            with pytest.raises(SamyamaError, match="the target is unreachable, stopping"):
                Admin(leader.http).transfer_leadership(stopping.id)
        assert exit_code.result() == 0


def test_a_stopping_node_passes_on_a_leadership_that_it_was_about_to_receive() -> None:
    raft = {"election_timeout_ms_min": 10_000, "election_timeout_ms_max": 20_000}
    settings = {"raft": raft, "limits": {"commit_timeout_ms": 60_000}}
    with (
        closing(Cluster(3, settings=settings)) as cluster,
        ThreadPoolExecutor() as threads,
    ):
        disks = {node: FailingDisk(node) for node in cluster}
        cluster.start()
        leader, stopping = cluster.leader(), cluster.followers()[0]
        cluster.wait_converged()
        # The others cannot store their votes, so the election continues until the shutdown has begun.
        del disks[stopping]
        for disk in disks.values():
            disk.delay("fdatasync", 3_600_000)
        threads.submit(Admin(leader.http).transfer_leadership, stopping.id)
        wait_until("the election", lambda: stopping.status().role == "candidate", 120)
        exit_code = threads.submit(stopping.stop)
        time.sleep(0.3)
        for disk in disks.values():
            disk.heal()
        assert exit_code.result() == 0
        assert 'leadership transferred database="neo4j"' in stopping.log_text()


@pytest.mark.parametrize(
    ("is_stopping", "create"),
    [
        (True, "CREATE (n {text: $text})"),
        (False, "CREATE (n {text: $text})"),
        (False, "CALL () { CREATE (n) RETURN n } IN TRANSACTIONS"),
    ],
)
def test_a_former_leader_sends_the_rows_of_a_forwarded_write(
    is_stopping: bool, create: str
) -> None:
    # The next leader cannot repeat the rows: they are too large to be stored, or were committed in batches.
    write = f"UNWIND range(1, 100) AS i {create} RETURN n"
    with Cluster(3, settings=STEADY, links=True) as cluster, ThreadPoolExecutor() as threads:
        leader, (forwarding, other) = cluster.leader(), cluster.followers()
        with (
            cluster.driver(forwarding) as driver,
            driver.session(fetch_size=60) as session,
            BoltConnection(leader.bolt) as observer,
        ):
            # This exceeds the grace period for a leader that has failed.
            cluster.links.delay(leader.id, forwarding.id, 300)
            rows = threads.submit(lambda: list(session.run(write, text="x" * 1_000)))
            wait_until("the commit", lambda: observer.run("RETURN COUNT { () }").value > 0, 120)
            if is_stopping:
                assert leader.stop() == 0
            else:
                Admin(leader.http).transfer_leadership(other.id)
            assert len(rows.result()) == 100


def test_a_former_leader_sends_the_rows_of_a_write_that_changed_nothing() -> None:
    with Cluster(3, settings=STEADY, links=True) as cluster:
        leader, (forwarding, other) = cluster.leader(), cluster.followers()
        with cluster.driver(forwarding) as driver, driver.session(fetch_size=1) as session:
            driver.execute_query("CREATE (:N {v: 1})")
            rows = session.run("MERGE (n:N) WITH n UNWIND [1, 2] AS i RETURN n.v")
            rows.peek()
            cluster.links.delay(leader.id, forwarding.id, 300)
            Admin(leader.http).transfer_leadership(other.id)
            # Running the statement again would now return other rows.
            driver.execute_query("MATCH (n:N) SET n.v = 2")
            assert rows.value() == [1, 1]


@pytest.mark.long
def test_a_leader_with_a_hung_disk_stops() -> None:
    with closing(Cluster(3, settings=STEADY)) as cluster:
        disks = {node: FailingDisk(node) for node in cluster}
        cluster.start()
        disks[leader := cluster.leader()].delay("fdatasync", 3_600_000)
        leader.stop(timeout_s=300)
        assert "the disk may be hung" in leader.log_text()
