"""Whatever panics in a node, writes go on: the statement ends, or the node does and another one leads."""

from __future__ import annotations

import os
import resource
import signal
from collections.abc import Iterator

import pytest
from tests.cluster.basics.panics import PanicCase, Place, cases, measure, plant, start

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.faults import Nemesis

pytestmark = [pytest.mark.cluster, pytest.mark.panics]

#: A node that ends takes a second to come back. `python -m tests.cluster.basics.panics` has these, too.
SLOW = {"watching over consensus", "the core of consensus", "applying, on a follower"}


@pytest.fixture(scope="module", params=(1, 3), ids=("1-node", "3-nodes"))
def place(request: pytest.FixtureRequest) -> Iterator[Place]:
    with start(request.param) as cluster:
        yield Place(cluster)


def test_writes_go_on_after_a_panic_in_each_kind_of_thread(place: Place) -> None:
    for case in cases(len(place.cluster.nodes)):
        if case.kind not in SLOW:
            judge(place, case)


def test_a_panic_while_one_database_applies_does_not_end_the_node() -> None:
    with start(1) as cluster, cluster.driver(max_transaction_retry_time=120) as driver:
        node = cluster.nodes[0]
        driver.execute_query("CREATE DATABASE films WAIT")
        assert plant(node, "apply") == 200
        with BoltConnection(node.bolt, timeout_s=120) as connection, pytest.raises(BoltFailure):
            connection.run("CREATE (:Film)", db="films")
        driver.execute_query("CREATE (:Other)")
        wait_until("the quarantine", lambda: "this replica is quarantined" in node.log_text(), 120)
        # The entry is committed, and the planted panic happens only once.
        assert (
            driver.execute_query("MATCH (n) RETURN count(n)", database_="films").records[0][0] == 1
        )


def judge(place: Place, case: PanicCase) -> None:
    told, ms = measure(place, case)
    assert case.told in (None, told), f"{case.kind}: the client was told {told}"
    print(f"{case.kind}: {told}, writes after {ms:.0f} ms")


def test_no_panic_can_be_planted_in_an_ordinary_process() -> None:
    with Cluster(1) as cluster:
        assert plant(cluster.nodes[0], "write") == 404


def test_a_crash_is_logged_and_is_not_forgotten_after_a_restart() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        assert node.pid is not None, "it runs"
        resource.prlimit(node.pid, resource.RLIMIT_CORE, (0, 0))
        os.kill(node.pid, signal.SIGSEGV)
        wait_until("its end", lambda: not node.alive, 60)
        assert "Fatal Python error: Segmentation fault" in node.log_text()
        with pytest.raises(AssertionError, match="node 1 crashed with exit code -11"):
            Nemesis(cluster, seed=0).settle()
