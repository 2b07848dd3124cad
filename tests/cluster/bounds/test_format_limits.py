"""Values that exceed a format limit are rejected before commit."""

from collections.abc import Iterator

import pytest

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

#: Two of these exceed the size limit of an entity.
LARGE = "reduce(s = 'x', i IN range(1, 25) | s + s)"
TOO_LARGE = "the limit is 67108864"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(1, settings={"history": {"bytes_max": 0}}) as cluster:
        yield cluster


@pytest.fixture
def connection(cluster: Cluster) -> Iterator[BoltConnection]:
    with BoltConnection(cluster.nodes[0].bolt) as connection:
        yield connection


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE ({a: s, b: s})",
        "CREATE (n {a: [i IN range(1, 100) | 'x'] + s}) SET n.b = s",
        "CREATE ()-[:R {a: [s, s]}]->()",
        "CREATE ()-[r:R {a: s}]->() SET r += {b: s}",
        "CREATE (n {a: s}) WITH n, vector(range(1, 4096), 4096, INT64) AS v"
        " FOREACH (i IN range(1, 1024) | SET n['v' + i] = v)",
    ],
)
def test_one_statement_cannot_make_an_oversized_entity(
    connection: BoltConnection, statement: str
) -> None:
    with pytest.raises(BoltFailure, match=TOO_LARGE):
        connection.run(f"CYPHER 25 WITH {LARGE} AS s {statement}")


def test_several_transactions_cannot_make_an_oversized_entity(
    cluster: Cluster, connection: BoltConnection
) -> None:
    connection.run("CREATE (:Large {a: 0, b: 0})")
    with BoltConnection(cluster.nodes[0].bolt) as concurrent:
        concurrent.begin()
        concurrent.run(f"MATCH (n:Large) SET n.b = {LARGE}")
        connection.run(f"MATCH (n:Large) SET n.a = {LARGE}")
        with pytest.raises(BoltFailure):
            concurrent.commit()
    with pytest.raises(BoltFailure, match=TOO_LARGE):
        connection.run("MATCH (n:Large) SET n.b = n.a")
    assert connection.run("MATCH (n:Large) SET n.a = n.a + 'y' RETURN n.b").value == 0


def test_a_result_that_is_too_deep_to_store_keeps_its_idempotency_key(
    connection: BoltConnection,
) -> None:
    statement = (
        "CREATE (n:Once)"
        " RETURN apoc.create.vRelationship(n, 'R', {v: reduce(v = 1, i IN range(1, 70) | [v])}, n)"
    )
    metadata = {"samyama.idempotency_key": "deep"}
    connection.run(statement, tx_metadata=metadata)
    with pytest.raises(BoltFailure, match="was committed before"):
        connection.run(statement, tx_metadata=metadata)
    assert connection.run("MATCH (n:Once) RETURN count(n)").value == 1
