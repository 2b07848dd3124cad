"""The choice of a statement's database: by the session, by USE, by an alias, and after other statements."""

from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest
from tests.cluster.steady import STEADY

from samyama._client.admin import Admin
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster

DELETE = "MATCH (n) DETACH DELETE n"
TWO_DATABASES = "more than one database"
SYSTEM = "cannot be read or changed in the database `system`"
#: The Bolt message that asks for a routing table.
ROUTE = 0x66


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """Three nodes with the databases ``neo4j`` and ``films``, which have one node each."""
    with Cluster(3, settings=STEADY) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("CREATE DATABASE films WAIT")
            driver.execute_query("CREATE COMPOSITE DATABASE whole WAIT")
            driver.execute_query("CREATE ALIAS current FOR DATABASE neo4j")
            for name in ("neo4j", "films"):
                driver.execute_query("CREATE (:Keep)", database_=name)
        yield cluster


def counts(cluster: Cluster) -> list[int]:
    """Return the numbers of nodes in ``neo4j`` and in ``films``."""
    query = "MATCH (n) RETURN count(n)"
    with cluster.driver() as driver:
        return [
            driver.execute_query(query, database_=name).records[0][0] for name in ("neo4j", "films")
        ]


def test_statements_on_system_do_not_change_the_graph_of_neo4j(cluster: Cluster) -> None:
    for node in cluster:
        with BoltConnection(node.bolt) as connection:
            for database, statement in [
                ("system", DELETE),
                ("SYSTEM", "MATCH (n) CALL (n) { DELETE n } IN TRANSACTIONS"),
                ("system", "CREATE INDEX FOR (n:Keep) ON (n.name)"),
                ("system", "CALL apoc.periodic.iterate('MATCH (n) RETURN n', 'DELETE n', {})"),
                ("neo4j", f"USE system {DELETE}"),
                ("films", f"USE system {DELETE}"),
                ("neo4j", f"{{ USE system {DELETE} }}"),
                ("neo4j", f"WITH * USE system {DELETE}"),
            ]:
                with pytest.raises(BoltFailure, match=SYSTEM):
                    connection.run(statement, db=database)
            with pytest.raises(BoltFailure, match="Multiple graphs"):
                connection.run(f"CALL () {{ USE system {DELETE} }}", db="neo4j")
            connection.run("USE neo4j CREATE ()", db="system")
    assert counts(cluster) == [4, 1]


def test_no_statement_follows_an_earlier_one_into_another_database(cluster: Cluster) -> None:
    role, move = "CREATE ROLE auditor", "ALTER ALIAS current SET DATABASE TARGET films"
    for node in cluster:
        for database, (*earlier, last), error in [
            ("films", [role, DELETE], TWO_DATABASES),
            ("films", ["USE neo4j MATCH (n) RETURN n", DELETE], TWO_DATABASES),
            ("whole", [role, DELETE], TWO_DATABASES),
            ("neo4j", ["USE films MATCH (n) RETURN n", DELETE], TWO_DATABASES),
            ("system", ["USE films MATCH (n) RETURN n", DELETE], TWO_DATABASES),
            ("system", ["EXPLAIN USE films RETURN 1", role, DELETE], SYSTEM),
            ("neo4j", [move, f"USE current {DELETE}"], "Commit that first"),
            ("neo4j", [move, f"CALL () {{ USE current {DELETE} }}"], "Commit that first"),
        ]:
            with BoltConnection(node.bolt) as connection:
                connection.begin(db=database)
                for statement in earlier:
                    connection.run(statement)
                with pytest.raises(BoltFailure, match=error):
                    connection.run(last)
        # EXPLAIN runs nothing, so it does not decide the database of the transaction.
        with BoltConnection(node.bolt) as connection:
            connection.begin(db="films")
            connection.run(f"EXPLAIN {role}")
            connection.run("CREATE ()")
            connection.commit()
    assert counts(cluster) == [1, 4]


def test_a_write_takes_effect_once_although_its_alias_moves(cluster: Cluster) -> None:
    """A follower resolves the alias when it gets RUN, and forwards the statement when it gets PULL."""
    for node in cluster:
        with BoltConnection(node.bolt) as writer, BoltConnection(node.bolt) as operator:
            for is_explicit in (True, False):
                operator.run("ALTER ALIAS current SET DATABASE TARGET films")
                if is_explicit:
                    writer.begin()
                writer.send((RUN, "USE current CREATE ()", {}, {}))
                writer.summary()
                operator.run("ALTER ALIAS current SET DATABASE TARGET neo4j")
                writer.send((PULL, {"n": -1}))
                writer.summary()
                if is_explicit:
                    writer.commit()
    assert counts(cluster) == [1, 7]


def test_an_open_transaction_does_not_follow_the_name_of_a_dropped_database(
    cluster: Cluster,
) -> None:
    """A follower that has lost its leader runs the transaction again on the node that it knew as the leader."""
    with BoltConnection(cluster.leader().bolt) as operator:
        # Of four databases on three nodes, two have the same primary.
        by_primary: dict[int, str] = {}
        for old in ("shop1", "shop2", "shop3", "shop4"):
            operator.run(f"CREATE DATABASE {old} TOPOLOGY 1 PRIMARY 2 SECONDARIES WAIT")
            operator.run("CREATE (:Keep)", db=old)
            primary = cluster.database_leaders()[old]
            if (live := by_primary.setdefault(primary, old)) != old:
                break
        with BoltConnection(next(node for node in cluster if node.id != primary).bolt) as client:
            client.begin(db=old)
            client.run(DELETE)
            operator.run(f"DROP DATABASE {old} WAIT")
            operator.run(f"CREATE ALIAS {old} FOR DATABASE {live}")
            with pytest.raises(BoltFailure) as failed:
                client.commit()
        assert operator.run("MATCH (n) RETURN count(n)", db=live).value == 1
        assert "TransientError" in failed.value.code


def test_a_follower_forwards_writes_after_a_transaction_has_outlived_a_stop(
    cluster: Cluster,
) -> None:
    """The late COMMIT gets a newer key than the follower's next write has, so the leader rejects that key."""
    with BoltConnection(cluster.leader().bolt) as operator:
        operator.run("CREATE DATABASE shop TOPOLOGY 1 PRIMARY 2 SECONDARIES WAIT")
        primary = cluster.database_leaders()["shop"]
        follower = next(node for node in cluster if node.id != primary)
        with BoltConnection(follower.bolt) as late, BoltConnection(follower.bolt) as client:
            late.begin(db="shop")
            late.run("CREATE ()")
            operator.run("STOP DATABASE shop WAIT")
            operator.run("START DATABASE shop WAIT")
            client.run("CREATE ()", db="shop")
            late.commit()
            client.run("CREATE ()", db="shop")
        assert operator.run("MATCH (n) RETURN count(n)", db="shop").value == 3


def test_the_next_write_of_a_user_goes_to_the_new_home_database(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A follower learns of a commit a few milliseconds after the leader responds to the client."""
    leader, (follower, other) = cluster.leader(), cluster.followers()
    with BoltConnection(leader.bolt) as connection:
        connection.run("CREATE USER ada SET PASSWORD 'password1' CHANGE NOT REQUIRED")
        # The first administrator switches authentication on.
        connection.run("GRANT ROLE admin TO ada")
    monkeypatch.setenv("SAMYAMA_USER", "ada")
    monkeypatch.setenv("SAMYAMA_PASSWORD", "password1")
    cluster.wait_converged()
    auth = {"scheme": "basic", "principal": "ada", "credentials": "password1"}
    stale = {"samyama.read": "stale"}
    with (
        BoltConnection(leader.bolt, auth=auth) as operator,
        BoltConnection(follower.bolt, auth=auth) as ada,
    ):

        def auto_commit(**options: Any) -> None:
            ada.run("CREATE ()", **options)

        def explicit() -> None:
            ada.begin()
            ada.run("CREATE ()")
            ada.commit()

        def routed() -> None:
            ada.send((ROUTE, {}, [], {}))
            auto_commit(db=ada.summary()["rt"]["db"])

        count, expected = "MATCH (n) RETURN count(n)", {"films": 1, "neo4j": 1}
        for write in (auto_commit, explicit, routed, partial(auto_commit, tx_metadata=stale)):
            for home in ("films", "neo4j") * 5:
                operator.run(f"ALTER USER ada SET HOME DATABASE {home}")
                write()
                expected[home] += 1
                assert operator.run(count, db=home).value == expected[home], write

        operator.run("ALTER USER ada SET HOME DATABASE system")
        with pytest.raises(BoltFailure, match=SYSTEM):
            operator.run(DELETE)
        operator.run("ALTER USER ada SET HOME DATABASE dropped")
        with pytest.raises(BoltFailure, match="DatabaseNotFound"):
            operator.run(DELETE)
        ada.run("ALTER USER ada SET HOME DATABASE neo4j", db="system")

        # A stale read still needs no majority.
        cluster.wait_converged()
        leader.kill()
        other.kill()
        assert ada.run(count, tx_metadata=stale).value == expected["neo4j"]


@pytest.mark.parametrize(
    "commands",
    [
        ["CREATE OR REPLACE DATABASE films WAIT"],
        [
            "DROP COMPOSITE DATABASE whole CASCADE ALIASES WAIT",
            "CREATE COMPOSITE DATABASE whole WAIT",
            "CREATE ALIAS whole.films FOR DATABASE films",
        ],
    ],
    ids=["constituent", "composite"],
)
def test_a_composite_transaction_does_not_follow_a_name(commands: list[str]) -> None:
    with Cluster(1) as cluster, BoltConnection(cluster.node(1).bolt) as operator:
        operator.run("CREATE DATABASE films WAIT")
        operator.run("CREATE COMPOSITE DATABASE whole WAIT")
        operator.run("CREATE ALIAS whole.films FOR DATABASE films")
        with BoltConnection(cluster.node(1).bolt) as client:
            client.begin(db="whole")
            client.run("USE whole.films MATCH (n:Absent) RETURN count(n)")
            for command in commands:
                operator.run(command)
            with pytest.raises(BoltFailure, match="TransientError"):
                client.run(f"USE whole.films {DELETE}")


def test_a_composite_database_is_not_ready_while_a_constituent_is_stopped(cluster: Cluster) -> None:
    node = cluster.leader()
    with BoltConnection(node.bolt) as operator:
        operator.run("CREATE ALIAS whole.films FOR DATABASE films")
        ready = partial(Admin(node.http).get, "/health/ready?database=whole")
        wait_until("the composite database to be ready", lambda: ready()[0] == 200, 60)
        operator.run("STOP DATABASE films WAIT")
        assert ready() == (503, "not ready: constituent whole.films: the database is stopped\n")
