"""Faults that need several databases. Each is checked separately (see :mod:`tests.cluster.chaos.histories`)."""

import random
from collections import Counter
from collections.abc import Callable

import pytest
from tests.cluster.chaos.histories import check_history, record_history

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.faults import Nemesis
from samyama.testing.faults.processes import Kill, pick_all

pytestmark = pytest.mark.cluster


def create(cluster: Cluster, per_node: int) -> dict[str, int]:
    """Create databases until every node leads ``per_node`` of them. Return their leaders."""
    with cluster.driver() as driver:
        for number in range(3 * per_node):
            driver.execute_query(f"CREATE DATABASE db{number} IF NOT EXISTS WAIT")

    def balanced_leaders() -> dict[str, int] | None:
        leaders = cluster.database_leaders()
        # The oldest database has no preferred leader.
        leaders.pop("neo4j", None)
        return leaders if list(Counter(leaders.values()).values()) == [per_node] * 3 else None

    return wait_until(f"every node to lead {per_node} databases", balanced_leaders, 120)


def kill(node: Node) -> Kill:
    def one_node(_: Cluster, __: random.Random) -> list[Node]:
        return [node]

    return Kill(one_node)


def check(
    cluster: Cluster, databases: list[str], inject_faults: Callable[[Nemesis], object]
) -> None:
    report = check_history(
        "many databases", 0, *record_history(cluster, 0, 0, databases, inject_faults)
    )
    print(report)
    assert report.violations == []


@pytest.mark.long
def test_databases_lose_their_leaders_one_by_one_and_together() -> None:
    with Cluster(3) as cluster:

        def inject_faults(nemesis: Nemesis) -> None:
            for node in cluster:
                nemesis.inject(kill(node), 0.3)
                node.wait_ready()
            nemesis.inject(Kill(pick_all), 0.0)

        check(cluster, list(create(cluster, per_node=1)), inject_faults)


@pytest.mark.long
def test_a_node_that_leads_forty_databases_dies() -> None:
    with Cluster(3) as cluster:
        led_databases = [name for name, id in create(cluster, per_node=40).items() if id == 1]
        check(cluster, led_databases, lambda nemesis: nemesis.inject(kill(cluster.node(1)), 1.0))


@pytest.mark.long
def test_the_members_of_one_database_change_while_others_are_under_load() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:

        def replicas() -> list[str]:
            statuses = cluster.statuses().values()
            return sorted(
                replica.role for s in statuses for replica in s.databases if replica.name == "moved"
            )

        def inject_faults(_: Nemesis) -> None:
            for topology, roles in (
                ("1 PRIMARY", ["leader"]),
                ("1 PRIMARY 2 SECONDARIES", ["leader", "learner", "learner"]),
                ("3 PRIMARIES", ["follower", "follower", "leader"]),
            ):
                driver.execute_query(f"ALTER DATABASE moved SET TOPOLOGY {topology}")
                wait_until(topology, lambda roles=roles: replicas() == roles, 60)
                driver.execute_query("CREATE (:Step)", database_="moved")

        loaded = list(create(cluster, per_node=1))
        driver.execute_query("CREATE DATABASE moved WAIT")
        check(cluster, loaded, inject_faults)
        for node in cluster:
            with BoltConnection(node.bolt) as connection:
                assert connection.run("MATCH (s:Step) RETURN count(s)", db="moved").value == 3
