"""Transactions on disjoint nodes never abort, whatever others change. An abort costs a second of driver backoff."""

from concurrent.futures import ThreadPoolExecutor

import neo4j
import pytest
from tests.cluster.steady import STEADY
from tests.cluster.transactions.driver_load import RetryCount

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster

CLIENTS = 8
CALLS = 40


def rewire(transaction: neo4j.ManagedTransaction, key: int, call: int) -> None:
    """Replace a neighbour and update an indexed value."""
    old = transaction.run(
        "MATCH (c:C {key: $key})-[:R]->(d) RETURN d.call AS call", key=key
    ).single(strict=True)
    assert old["call"] == call - 1, "another client changed this node"
    transaction.run(
        "MATCH (c:C {key: $key})-[r:R]->(d) SET c.call = $call DELETE r, d"
        " CREATE (c)-[:R]->(:D {call: $call, key: $key})",
        key=key,
        call=call,
    ).consume()
    transaction.run("MERGE (:E {key: $key, call: $call})", key=key, call=call).consume()


@pytest.mark.parametrize("nodes", [1, 3])
def test_disjoint_transactions_never_abort(nodes: int) -> None:
    with (
        Cluster(nodes, settings=STEADY) as cluster,
        cluster.driver() as driver,
        RetryCount() as retries,
    ):
        for text in (
            "CREATE CONSTRAINT FOR (c:C) REQUIRE c.key IS UNIQUE",
            "CREATE INDEX FOR (c:C) ON (c.call)",
            "CREATE INDEX FOR (e:E) ON (e.key, e.call)",
        ):
            driver.execute_query(text)
        driver.execute_query(
            "UNWIND range(1, $clients) AS key CREATE (:C {key: key, call: 0})-[:R]->(:D {call: 0})",
            clients=CLIENTS,
        )

        def client(key: int) -> None:
            node = cluster.nodes[key % nodes]
            with cluster.driver(node) as user_driver, user_driver.session() as session:
                for call in range(1, CALLS + 1):
                    session.execute_write(rewire, key, call)

        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(client, range(1, CLIENTS + 1)))
        assert retries.count == 0, retries.reasons
        (record,) = driver.execute_query(
            "MATCH (c:C)-[:R]->(d:D) RETURN count(*) AS pairs, sum(c.call) AS calls, sum(d.call) AS same"
        ).records
        assert tuple(record) == (CLIENTS, CLIENTS * CALLS, CLIENTS * CALLS)
        (record,) = driver.execute_query("MATCH (e:E) RETURN count(*) AS n").records
        assert record["n"] == CLIENTS * CALLS
        cluster.wait_converged()
