"""Cluster lifecycle: bootstrap, leader loss, recovery, and rejecting writes without a quorum."""

import pytest

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


def test_a_cluster_forms_writes_and_stops() -> None:
    """Other sizes have their own suite, in ``test_sizes.py``."""
    with Cluster(3) as cluster, cluster.driver() as driver:
        for number in range(10):
            driver.execute_query("CREATE (:N {i: $i})", i=number)
        records, _, _ = driver.execute_query(
            "MATCH (n:N) RETURN sum(n.i) AS sum, count(*) AS count"
        )
        assert records[0].data() == {"sum": 45, "count": 10}
        show = "SHOW DATABASES YIELD name, writer, currentStatus WHERE name = 'neo4j' RETURN currentStatus, writer"
        replicas = sorted(tuple(record) for record in driver.execute_query(show).records)
        assert replicas == [("online", False), ("online", False), ("online", True)]
        cluster.wait_converged()
        assert cluster.nodes[-1].stop() == 0


def test_killing_the_leader_loses_no_acknowledged_write() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        acknowledged: list[int] = []
        for round_number in range(3):
            leader = cluster.leader()
            for number in range(20):
                value = round_number * 100 + number
                driver.execute_query("CREATE (:N {i: $i})", i=value)
                acknowledged.append(value)
            leader.kill()
            cluster.wait_for_leader(other_than=leader.id)
            driver.execute_query("CREATE (:N {i: $i})", i=round_number * 100 + 50)
            acknowledged.append(round_number * 100 + 50)
            leader.start()
            leader.wait_ready()
        cluster.wait_converged()
        records, _, _ = driver.execute_query("MATCH (n:N) RETURN n.i AS i")
        actual = [record["i"] for record in records]
        assert len(actual) == len(set(actual)), "a write was duplicated"
        assert set(acknowledged) <= set(actual), "an acknowledged write was lost"


def test_an_isolated_leader_acknowledges_nothing_and_recovers() -> None:
    import neo4j

    with Cluster(3, links=True) as cluster:
        leader = cluster.leader()
        with cluster.driver(leader) as direct:
            direct.execute_query("CREATE (:K {v: 0})")
            cluster.isolate(leader.id)
            new_leader = cluster.wait_for_leader(other_than=leader.id)
            with cluster.driver(new_leader) as majority_client:
                majority_client.execute_query("MATCH (k:K) SET k.v = 1")
            with direct.session() as session, pytest.raises(neo4j.exceptions.Neo4jError):
                session.run(neo4j.Query("MATCH (k:K) SET k.v = 2", timeout=3)).consume()
            stale = neo4j.Query("MATCH (k:K) RETURN k.v AS v", metadata={"samyama.read": "stale"})  # type: ignore[arg-type]
            with direct.session(default_access_mode="READ") as session:
                assert session.run(stale).single(strict=True)["v"] == 0
            cluster.heal()
            cluster.wait_converged()
            assert direct.execute_query("MATCH (k:K) RETURN k.v AS v").records[0]["v"] == 1


def test_a_graceful_stop_transfers_leadership() -> None:
    with Cluster(3) as cluster:
        leader = cluster.leader()
        assert leader.stop() == 0
        assert cluster.wait_for_leader(other_than=leader.id, timeout_s=5).id != leader.id
        leader.start()
        leader.wait_ready()
        cluster.wait_converged()
