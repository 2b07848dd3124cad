"""Time travel and the change feed while a member is isolated or killed."""

from collections.abc import Iterator

import pytest

from samyama import ChangeFeed
from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, links=True, settings={"reads": {"timeout_ms": 2_000}}) as started:
        yield started


def test_a_consumer_that_leaves_the_initial_snapshot_after_a_failure_misses_nothing(
    cluster: Cluster,
) -> None:
    node = cluster.followers()[0]
    with cluster.driver(node) as driver:
        driver.execute_query("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        driver.execute_query("UNWIND range(1, 4500) AS i CREATE (:N {i: i})")
        feed, seen = ChangeFeed(driver, after="snapshot", follow=False), []
        for change in feed:
            seen.append(change)
            node.kill()
            node.restart()
            break
        seen += ChangeFeed(driver, after=feed.position, follow=False)
    assert [change.event["state"]["after"]["properties"]["i"] for change in seen] == [
        *range(1, 4501)
    ]


def test_an_isolated_member_serves_only_the_history_that_it_has(
    cluster: Cluster,
) -> None:
    last = (
        "CALL samyama.history.range() YIELD latest, latestTime RETURN latest, toString(latestTime)"
    )
    with cluster.driver() as driver:
        driver.execute_query("CREATE (:Early)")
        [early] = driver.execute_query(last).records
        cluster.wait_converged()
        cluster.isolate((node := cluster.followers()[0]).id)
        with BoltConnection(cluster.wait_for_leader(other_than=node.id).bolt) as leader:
            leader.run("CREATE (:Early)")
            [late] = leader.run(last).rows

    def count(as_of: object) -> object:
        with BoltConnection(node.bolt) as connection:
            metadata = {"samyama.as_of": as_of, "samyama.read": "stale"}
            return connection.run(
                "MATCH (n:Early) RETURN count(n)", mode="r", tx_metadata=metadata
            ).rows

    assert [count(as_of) for as_of in early] == [[[1]], [[1]]]
    for as_of in late:
        with pytest.raises(BoltFailure, match=r"TransientError|NotALeader"):
            count(as_of)
