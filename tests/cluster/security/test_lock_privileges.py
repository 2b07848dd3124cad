"""Locks and conflicts neither bypass privileges nor leak hidden data."""

from collections.abc import Iterator

import pytest
from tests.cluster.security.tenants import administer, connect, create_user, secure_cluster

from samyama.testing import Node, wait_until
from samyama.testing.bolt import BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with secure_cluster(
        1, None, limits={"idle_in_transaction_timeout_ms": 500, "update_lock_window_ms": 0}
    ) as cluster:
        node = cluster.nodes[0]
        administer(
            node,
            "CREATE (:Open)",
            "CREATE ROLE denied",
            "DENY TRAVERSE ON GRAPH * NODES Secret TO denied",
        )
        create_user(node, "restricted", "publisher", "denied")
        create_user(node, "viewer", "reader")
        yield node


def test_a_reader_takes_no_lock(node: Node) -> None:
    with connect(node, "viewer") as reader:
        reader.begin()
        reader.run("MATCH (n:Open) REMOVE n.absent")
        administer(node, "MATCH (n:Open) SET n.v = 1")
        reader.commit()


def test_activity_does_not_extend_the_locks_of_a_restricted_user(node: Node) -> None:
    with connect(node, "restricted") as holder, connect(node) as waiter:
        holder.begin()
        holder.run("CREATE ({nodes: COUNT { () }})")
        waiter.send((RUN, "CREATE (:Other)", {}, {}), (PULL, {"n": -1}))
        with pytest.raises(BoltFailure, match="idle_in_transaction"):
            wait_until("the rollback", lambda: holder.run("RETURN false").value)


def test_a_conflict_does_not_name_a_hidden_relationship(node: Node) -> None:
    with connect(node, "restricted") as reader:
        reader.begin()
        reader.run("MATCH (n:Open) RETURN COUNT { (n)-->() }")
        administer(node, "MATCH (n:Open) CREATE (n)-[:R]->(:Secret)")
        with pytest.raises(BoltFailure, match="has changed data, which"):
            reader.run("CREATE ()")


def test_a_predicate_does_not_match_a_hidden_value(node: Node) -> None:
    with connect(node, "restricted") as reader:
        reader.begin()
        reader.run("MATCH (n:Staff {salary: 7}) RETURN n")
        administer(node, "CREATE (:Staff:Secret {salary: 7})")
        reader.run("CREATE ()")
        reader.commit()


def test_only_a_label_in_the_privileges_changes_what_a_user_has_seen(node: Node) -> None:
    administer(node, "CREATE (:Late:Secret)")
    with connect(node, "restricted") as reader:
        reader.begin()
        assert reader.run("MATCH (n:Late) RETURN count(n)").value == 0
        administer(node, "MATCH (n:Open) SET n:Harmless")
        reader.run("CREATE ()")
        administer(node, "MATCH (n:Late) REMOVE n:Secret")
        with pytest.raises(BoltFailure, match="Outdated"):
            reader.commit()
