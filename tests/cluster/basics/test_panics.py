"""Writes continue after any panic: either the statement fails, or the node exits and another one leads."""

import os
import resource
import signal
from collections.abc import Iterator

import pytest
from tests.cluster.basics.panics import PanicCase, PanicCluster, cases, inject, measure, start

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.faults import Nemesis

pytestmark = [pytest.mark.cluster, pytest.mark.panics]

#: These cases need a restart, which takes a second. `python -m tests.cluster.basics.panics` runs them too.
SLOW = {"the consensus monitor", "the consensus core", "applying, on a follower"}


@pytest.fixture(scope="module", params=(1, 3), ids=("1-node", "3-nodes"))
def panic_cluster(request: pytest.FixtureRequest) -> Iterator[PanicCluster]:
    with start(request.param) as cluster:
        yield PanicCluster(cluster)


def test_writes_continue_after_a_panic_in_each_kind_of_thread(panic_cluster: PanicCluster) -> None:
    for case in cases(len(panic_cluster.cluster.nodes)):
        if case.kind not in SLOW:
            check_case(panic_cluster, case)


def test_a_panic_while_applying_to_one_database_does_not_stop_the_node() -> None:
    with start(1) as cluster, cluster.driver(max_transaction_retry_time=120) as driver:
        node = cluster.nodes[0]
        driver.execute_query("CREATE DATABASE films WAIT")
        # The failpoint is for any database, so none may have the first entry of its leader left to apply.
        for database in ("neo4j", "films"):
            driver.execute_query("CREATE (:Earlier)", database_=database)
        assert inject(node, "apply") == 200
        with BoltConnection(node.bolt) as connection, pytest.raises(BoltFailure):
            connection.run("CREATE (:Film)", db="films")
        driver.execute_query("CREATE (:Other)")
        wait_until("the quarantine", lambda: "this replica is quarantined" in node.log_text(), 120)
        # The entry is committed, and the injected panic happens only once.
        result = driver.execute_query("MATCH (n) RETURN labels(n)", database_="films")
        assert sorted(record[0] for record in result.records) == [["Earlier"], ["Film"]]


def check_case(panic_cluster: PanicCluster, case: PanicCase) -> None:
    outcome, ms = measure(panic_cluster, case)
    assert case.outcome in (None, outcome), f"{case.kind}: the client received {outcome}"
    print(f"{case.kind}: {outcome}, writes after {ms:.0f} ms")


def test_panic_injection_is_disabled_by_default() -> None:
    with Cluster(1) as cluster:
        assert inject(cluster.nodes[0], "write") == 404


def test_a_crash_is_logged_and_still_reported_after_a_restart() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        assert node.pid is not None, "the node is running"
        resource.prlimit(node.pid, resource.RLIMIT_CORE, (0, 0))
        os.kill(node.pid, signal.SIGSEGV)
        wait_until("the node to exit", lambda: not node.alive, 60)
        assert "Fatal Python error: Segmentation fault" in node.log_text()
        with pytest.raises(AssertionError, match="node 1 crashed with exit code -11"):
            Nemesis(cluster, seed=0).settle()
