"""``system`` is a database whose graph is hidden, and ``neo4j`` is an ordinary one."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any

import neo4j
import pytest
from neo4j.exceptions import ClientError, Forbidden

from samyama.testing import Cluster, Node

pytestmark = pytest.mark.cluster

PASSWORD = "the first password"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    settings = {"security": {"authentication": "on"}}
    cluster = Cluster(3, settings=settings, directory=tmp_path_factory.mktemp("system"))
    for node in cluster:
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
    with cluster:
        yield cluster


def run_query(
    node: Node,
    query: str,
    user: str = "neo4j",
    password: str = PASSWORD,
    database: str | None = "system",
) -> list[Any]:
    """Return the first value of each row."""
    with neo4j.GraphDatabase.driver(node.bolt_uri, auth=(user, password)) as driver:
        return [row[0] for row in driver.execute_query(query, database_=database).records]


def create_user(node: Node, name: str, *privileges: str) -> None:
    run_query(node, f"CREATE USER {name} SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED")
    run_query(node, f"CREATE ROLE {name}")
    for privilege in (f"GRANT ROLE {name}", *privileges):
        run_query(node, f"{privilege} TO {name}")


def test_users_log_in_and_change_their_initial_password_without_neo4j(cluster: Cluster) -> None:
    first, second, third = cluster.nodes
    run_query(first, "CREATE (:Old)", database=None)
    run_query(first, "DENY ACCESS ON DATABASE neo4j TO PUBLIC")
    run_query(second, "DROP DATABASE neo4j WAIT")
    run_query(third, "CREATE DATABASE films WAIT")
    run_query(first, "CREATE USER tina SET PASSWORD 'to be changed' SET HOME DATABASE films")
    run_query(
        second,
        f"ALTER CURRENT USER SET PASSWORD FROM 'to be changed' TO '{PASSWORD}'",
        "tina",
        "to be changed",
    )
    assert run_query(third, "SHOW CURRENT USER", "tina") == ["tina"]
    assert set(run_query(first, "SHOW DATABASES", "tina")) == {"films", "system"}
    with pytest.raises(ClientError, match="There is no database `neo4j`"):
        run_query(first, "CREATE ()", database=None)
    run_query(second, "CREATE DATABASE neo4j WAIT")
    assert run_query(third, "MATCH (n) RETURN count(n)", database=None) == [0]


def test_not_even_an_administrator_reaches_the_graph_of_system(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    for query in (
        "MATCH (user:User) RETURN user.password",
        "CREATE (:User {name: 'intruder'})",
        "CREATE INDEX FOR (n:User) ON (n.name)",
        "SHOW USERS WHERE EXISTS { (:User) }",
        "RETURN [(user)-->() | user.password]",
        "CALL apoc.cypher.run('MATCH (n) RETURN n', {})",
        "CALL apoc.periodic.iterate('RETURN 1 AS i', 'CREATE ()', {})",
    ):
        with pytest.raises(ClientError, match="in the database `system`"):
            run_query(node, query)
    with pytest.raises(ClientError, match="Only literals and parameters"):
        run_query(
            node, "CREATE ALIAS leak FOR DATABASE neo4j PROPERTIES {p: [(u)-->() | u.password]}"
        )
    for call in ("engine.systemNodes('User')", "show.users([], [])", "admin.reconcile(null, [])"):
        with pytest.raises(ClientError, match="ProcedureNotFound"):
            run_query(node, f"CALL {call}")
    assert run_query(node, "CALL db.labels()") == run_query(node, "CALL db.propertyKeys()") == []


def test_start_and_stop_are_privileges_on_the_named_database(cluster: Cluster) -> None:
    node = cluster.nodes[1]
    run_query(node, "CREATE DATABASE own")
    create_user(
        node,
        "owner",
        "GRANT STOP ON DATABASE own, system",
        "GRANT COMPOSITE DATABASE MANAGEMENT ON DBMS",
    )
    run_query(node, "STOP DATABASE own", "owner")
    for command in ("STOP DATABASE neo4j", "START DATABASE own"):
        with pytest.raises(Forbidden):
            run_query(node, command, "owner")
    with pytest.raises(ClientError, match="It is not a composite database"):
        run_query(node, "CREATE OR REPLACE COMPOSITE DATABASE neo4j", "owner")
    run_query(node, "DROP DATABASE own")


def test_administrators_cannot_lock_themselves_out(cluster: Cluster) -> None:
    for command, reason in {
        "DROP USER neo4j": "Deleting yourself",
        f"CREATE OR REPLACE USER neo4j SET PASSWORD '{PASSWORD}'": "Deleting yourself",
        "ALTER USER neo4j SET STATUS SUSPENDED": "your own activation status",
        "DENY USER MANAGEMENT ON DBMS TO PUBLIC": "no active user",
        "ALTER CURRENT USER SET PASSWORD FROM 'a wrong one' TO 'a new password'": "Invalid principal",
    }.items():
        with pytest.raises(ClientError, match=reason):
            run_query(cluster.nodes[2], command)


def test_concurrent_commands_create_one_object(cluster: Cluster) -> None:
    def create(node: Node) -> int:
        with neo4j.GraphDatabase.driver(node.bolt_uri, auth=("neo4j", PASSWORD)) as driver:
            return driver.execute_query(
                "CREATE ROLE once IF NOT EXISTS", database_="system"
            ).summary.counters.system_updates

    with ThreadPoolExecutor(6) as threads:
        assert sum(threads.map(create, [*cluster.nodes] * 2)) == 1


def test_a_transaction_shows_its_own_commands(cluster: Cluster) -> None:
    for node in cluster:
        with (
            neo4j.GraphDatabase.driver(node.bolt_uri, auth=("neo4j", PASSWORD)) as driver,
            driver.session() as session,
        ):
            transaction = session.begin_transaction()
            transaction.run("CREATE ROLE tentative")
            assert "tentative" in transaction.run("SHOW ROLES").value()
            transaction.rollback()


def test_system_opens_no_files_to_a_user_without_access(cluster: Cluster) -> None:
    create_user(cluster.nodes[0], "outsider", "DENY ACCESS ON DATABASE *")
    with pytest.raises(ClientError, match="in the database `system`"):
        run_query(cluster.nodes[0], "CALL apoc.load.json('file:///secret.json')", "outsider")


def test_open_transactions_of_any_user_do_not_block_commands(cluster: Cluster) -> None:
    node, started, stop = cluster.nodes[0], Event(), Event()
    create_user(node, "blocker")

    def block() -> None:
        with neo4j.GraphDatabase.driver(node.bolt_uri, auth=("blocker", PASSWORD)) as driver:
            while not stop.is_set():
                with driver.session(database="system") as session:
                    transaction = session.begin_transaction()
                    transaction.run(
                        f"ALTER CURRENT USER SET PASSWORD FROM '{PASSWORD}' TO 'another one'"
                    ).consume()
                    started.set()
                    stop.wait(1.5)

    with ThreadPoolExecutor(9) as threads:
        blocking = [threads.submit(block) for _ in range(8)]
        try:
            assert started.wait(60)
            threads.submit(create_user, node, "meanwhile").result(60)
        finally:
            stop.set()
        assert not any(future.exception() for future in blocking)
