"""A failed statement has no effect, unless its error reports that it committed."""

from collections.abc import Callable, Iterator
from uuid import uuid4

import pytest
from tests.cluster.query_api.client import QUERY, request
from tests.cluster.steady import STEADY

import samyama
from samyama.errors import OutcomeUnknown
from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN
from samyama.testing.outcomes import COMMIT_FAILED

pytestmark = pytest.mark.cluster

WRITES = {
    "plain": "CREATE (n:Mark {id: $id, list: [1]})",
    "batched": "CALL () { CREATE (n:Mark {id: $id, list: [1]}) RETURN n } IN TRANSACTIONS",
}
#: With the list in the node, this is too deep for Bolt.
TOO_DEEP = "reduce(v = n, i IN range(1, 256) | [v])"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings=STEADY) as cluster:
        yield cluster


@pytest.fixture(params=["leader", "follower"])
def node(cluster: Cluster, request: pytest.FixtureRequest) -> Node:
    leader = cluster.leader()
    return next(node for node in cluster if (node is leader) == (request.param == "leader"))


def count_markers(node: Node, marker: str) -> int:
    with BoltConnection(node.bolt) as connection:
        return int(connection.run("MATCH (n:Mark {id: $id}) RETURN count(n)", {"id": marker}).value)


def too_deep_for_bolt(node: Node, write: str, marker: str) -> None:
    with BoltConnection(node.bolt) as connection:
        connection.run(f"{write} RETURN {TOO_DEEP}", {"id": marker})


def invalid_request_between_rows(node: Node, write: str, marker: str) -> None:
    with BoltConnection(node.bolt) as connection:
        query = f"{write} WITH n UNWIND [1, 2] AS i RETURN i"
        connection.send((RUN, query, {"id": marker}, {}), (PULL, {"n": 1}))
        connection.summary()
        connection.summary([])
        connection.send((PULL, {"n": 1, "qid": 7}))
        connection.summary([])


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("fail", [too_deep_for_bolt, invalid_request_between_rows])
def test_a_result_that_is_not_delivered_reports_its_commit(
    node: Node, write: str, fail: Callable[[Node, str, str], None]
) -> None:
    with pytest.raises(BoltFailure, match=f"{COMMIT_FAILED}: The statement is committed"):
        fail(node, WRITES[write], marker := uuid4().hex)
    assert count_markers(node, marker) == 1
    with pytest.raises(BoltFailure, match=r"^Neo\.ClientError"):
        fail(node, "MATCH (n:Mark {id: $id})", marker)


def test_a_forwarded_write_over_http_reports_its_commit(cluster: Cluster) -> None:
    follower, marker = next(node for node in cluster if node is not cluster.leader()), uuid4().hex
    body = {"statement": f"{WRITES['plain']} RETURN {TOO_DEEP}", "parameters": {"id": marker}}
    assert request(follower.http, QUERY, body).error == (500, "TransactionCommitFailed")
    assert count_markers(follower, marker) == 1


def test_a_commit_is_not_reported_for_a_later_statement(node: Node) -> None:
    query, marker = f"{WRITES['plain']} RETURN {TOO_DEEP}", uuid4().hex
    with BoltConnection(node.bolt) as connection:
        connection.run("CREATE ()")
        with pytest.raises(BoltFailure, match="ArithmeticError"):
            connection.run("CREATE (n {zero: 0}) RETURN 1 / n.zero")
        connection.run("CREATE ()")
        connection.begin()
        with pytest.raises(BoltFailure, match="ArgumentError"):
            connection.run(query, {"id": marker})
    assert count_markers(node, marker) == 0


def test_the_deep_profile_of_a_write_is_delivered(node: Node) -> None:
    clauses = " ".join(f"MERGE (n{i}:Item {{key: {i}}}) SET n{i}.seen = true" for i in range(70))
    with BoltConnection(node.bolt) as connection:
        assert "profile" in connection.run(f"PROFILE {clauses}").summary
    assert (
        "profiledQueryPlan" in request(node.http, QUERY, {"statement": f"PROFILE {clauses}"}).json
    )


def test_a_profile_that_is_too_deep_is_rejected_before_the_write(node: Node) -> None:
    query = f"PROFILE {WRITES['plain']} RETURN 1 AS x" + " UNION ALL RETURN 1 AS x" * 300
    with BoltConnection(node.bolt) as connection, pytest.raises(BoltFailure, match="at most 250"):
        connection.run(query, {"id": (marker := uuid4().hex)})
    assert count_markers(node, marker) == 0


def test_an_embedded_result_that_cannot_be_converted_reports_its_commit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("samyama.types.make_date", lambda _: bytes(1 << 62))
    with samyama.open() as database:
        with pytest.raises(OutcomeUnknown, match=r"is committed.*MemoryError"):
            database.execute("CREATE () RETURN date()")
        with pytest.raises(MemoryError):
            database.execute("RETURN date()")
        assert database.execute("MATCH (n) RETURN count(n)").value() == [1]
