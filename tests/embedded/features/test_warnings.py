"""Warnings reach the driver as notifications and as GQL status, and a client that does not want them gets none."""

from collections.abc import Iterator
from typing import Any

import neo4j
import pytest

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster

SUSPICIOUS = "MATCH (a:Persn), (b:Person {name: $name}) WHERE id(b) > 0 RETURN a, b"
CODES = ["03N90", "01N50", "01N01"]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("CREATE (:Person {name: 'Ada'})-[:KNOWS]->(:Person {name: 'Bob'})")
        cluster.wait_converged()
        yield cluster


def _summary(driver: neo4j.Driver, query: str = SUSPICIOUS) -> neo4j.ResultSummary:
    with driver.session() as session:
        return session.run(query, name="Ada").consume()


def _statuses(summary: neo4j.ResultSummary) -> list[Any]:
    return [status for status in summary.gql_status_objects if status.is_notification]


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_warnings_are_gql_status_and_notifications(cluster: Cluster, role: str) -> None:
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
    with cluster.driver(node) as driver:
        for _ in range(2):
            summary = _summary(driver)
            statuses = _statuses(summary)
            assert sorted(status.gql_status for status in statuses) == sorted(CODES)
            unknown = next(status for status in statuses if status.gql_status == "01N50")
            assert "`Persn`" in unknown.status_description
            assert "Did you mean `Person`?" in unknown.status_description
            assert (unknown.raw_severity, unknown.raw_classification) == ("WARNING", "UNRECOGNIZED")
            position = unknown.position
            assert position is not None
            assert SUSPICIOUS[position.offset :].startswith("Persn")
            raw_statuses = summary.metadata["statuses"]
            assert {entry["neo4j_code"] for entry in raw_statuses if "neo4j_code" in entry} == {
                "Neo.ClientNotification.Statement.CartesianProduct",
                "Neo.ClientNotification.Statement.UnknownLabelWarning",
                "Neo.ClientNotification.Statement.FeatureDeprecationWarning",
            }


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"notifications_min_severity": "OFF"}, []),
        ({"notifications_min_severity": "WARNING"}, ["01N01", "01N50"]),
        ({"notifications_disabled_classifications": ["UNRECOGNIZED"]}, ["01N01", "03N90"]),
        ({"notifications_disabled_classifications": ["DEPRECATION", "PERFORMANCE"]}, ["01N50"]),
    ],
)
def test_a_client_can_filter_notifications(
    cluster: Cluster, settings: dict[str, Any], expected: list[str]
) -> None:
    with cluster.driver(cluster.leader(), **settings) as driver:
        assert sorted(status.gql_status for status in _statuses(_summary(driver))) == expected


def test_writes_and_explain_also_return_warnings(cluster: Cluster) -> None:
    with cluster.driver(cluster.followers()[0]) as driver:
        write = "MATCH (a:Person {name: $name}), (b:Nobody) CREATE (a)-[:KNOWS]->(b)"
        for query in (write, f"EXPLAIN {write}"):
            codes = [status.gql_status for status in _statuses(_summary(driver, query))]
            assert sorted(codes) == ["01N50", "03N90"], query
