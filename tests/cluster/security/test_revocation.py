"""Removing a user or privilege takes effect on every member, including open connections and transactions."""

from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import pytest
from tests.cluster.security.abuses import http_status
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    audit,
    basic_auth,
    connect,
    create_user,
    secure_cluster,
    wait_for_logs,
)

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.bolt.connection import COMMIT, PULL, ROUTE, RUN

pytestmark = pytest.mark.cluster

REJECTED = (BoltFailure, ConnectionLost)
ALL = (PULL, {"n": -1})
CREATE = f"SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED"
REMOVALS = {
    "drop": ["DROP USER ada"],
    "successor": ["DROP USER ada", f"CREATE USER ada {CREATE}", "GRANT ROLE admin TO ada"],
    "suspend": ["ALTER USER ada SET STATUS SUSPENDED", "ALTER USER ada SET STATUS ACTIVE"],
    "rename": ["RENAME USER ada TO eve", "RENAME USER eve TO ada"],
    "revoke": ["REVOKE ROLE admin FROM ada"],
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    log = {"slow_query_ms": 1, "slow_query_parameters": True}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SAMYAMA_PASSWORD", PASSWORD)
        with secure_cluster(3, tmp_path_factory.mktemp("revocation"), log=log) as cluster:
            yield cluster


def remove(cluster: Cluster, removal: str) -> None:
    """Apply a removal as one transaction, so that no member sees the state in between."""
    with connect(cluster.nodes[0]) as connection:
        connection.begin(db="system")
        for statement in REMOVALS[removal]:
            connection.run(statement)
        connection.commit()
    # A member of a busy machine may need longer than a command waits for it.
    for node in cluster:
        administer(node, "SHOW USERS")


def request(connection: BoltConnection, message: tuple[object, ...]) -> dict[str, object]:
    connection.send(message)
    return connection.summary([])


@pytest.mark.parametrize("removal", REMOVALS)
@pytest.mark.parametrize("statement", ["CREATE (:Late)", "CREATE ROLE late IF NOT EXISTS"])
def test_work_started_before_the_revocation_does_not_commit(
    cluster: Cluster, removal: str, statement: str
) -> None:
    create_user(cluster.nodes[0], "ada", "admin")
    with ExitStack() as stack:
        pending = [stack.enter_context(connect(node, "ada")) for node in cluster]
        for connection in pending:
            request(connection, (RUN, statement, {}, {}))
        # An open command would make the removal wait for its locks.
        opened = [stack.enter_context(connect(node, "ada")) for node in cluster if ":" in statement]
        for connection in opened:
            connection.begin()
            connection.run(statement)
        remove(cluster, removal)
        for connection in pending + opened:
            with pytest.raises(REJECTED):
                request(connection, ALL if connection in pending else (COMMIT,))
            with pytest.raises(REJECTED):
                connection.run(statement)
    assert administer(cluster.nodes[0], "MATCH (n:Late) RETURN count(n)").value == 0
    assert administer(cluster.nodes[0], "SHOW ROLES WHERE role = 'late'").rows == []


@pytest.mark.parametrize("removal", ["drop", "revoke"])
def test_revocation_stops_batched_writes(cluster: Cluster, removal: str) -> None:
    first = cluster.nodes[0]
    create_user(first, "ada", "admin")
    query = f"""UNWIND range(1, 100000) AS i
        CALL () {{ CALL apoc.util.sleep(20) CREATE (:`{removal}` {{node: $node}}) }}
        IN TRANSACTIONS OF 1 ROW ON ERROR CONTINUE"""
    with ExitStack() as stack:
        running = {node.id: stack.enter_context(connect(node, "ada")) for node in cluster}
        for id, connection in running.items():
            request(connection, (RUN, query, {"node": id}, {}))
            connection.send(ALL)
        wait_until(
            "batches",
            lambda: (
                administer(first, f"MATCH (n:`{removal}`) RETURN count(DISTINCT n.node)").value == 3
            ),
        )
        remove(cluster, removal)
        wait_until(
            "the batches to stop",
            lambda: (
                not any(
                    administer(node, "SHOW TRANSACTIONS WHERE username = 'ada'").rows
                    for node in cluster
                )
            ),
        )
        # A driver would repeat the committed batches after a transient error.
        with pytest.raises(BoltFailure, match=r"(Client|Database)Error.*are committed"):
            running[cluster.leader().id].summary()


@pytest.mark.parametrize("path", ["/members/remove", "/seed"])
def test_http_checks_again_when_the_body_has_arrived(cluster: Cluster, path: str) -> None:
    create_user(node := cluster.nodes[0], "ada", "admin")
    body = b'{"id": 9}'
    headers = {
        "Authorization": basic_auth("ada"),
        "X-Samyama-Request": "1",
        "Content-Length": str(len(body)),
    }
    with (
        closing(HTTPConnection(node.http, timeout=60)) as connection,
        connect(node) as administrator,
    ):
        connection.request("POST", path, headers=headers)
        wait_until(
            "the first check", lambda: any(line["detail"] == f"POST {path}" for line in audit(node))
        )
        administrator.run("REVOKE ROLE admin FROM ada")
        connection.send(body)
        # On a very slow machine the body comes too late.
        assert connection.getresponse().status in (403, 408)


def test_connections_are_closed_on_every_member(cluster: Cluster) -> None:
    def connections(node: Node) -> int:
        return administer(
            node,
            "CALL dbms.listConnections() YIELD username WHERE username = 'ada' RETURN count(*)",
        ).value

    create_user(cluster.nodes[0], "ada", "admin")
    with ExitStack() as stack:
        for node in cluster:
            stack.enter_context(connect(node, "ada")).run("CREATE ()")
            stack.enter_context(connect(node, "ada")).begin()
            stack.enter_context(connect(node, "ada")).send(
                (RUN, "UNWIND range(1, 9000) AS i RETURN range(1, 9000)", {}, {}), ALL
            )
        assert all(map(connections, cluster))
        remove(cluster, "suspend")
        wait_until("the connections to close", lambda: not any(map(connections, cluster)))


def test_a_transaction_survives_changes_that_revoke_nothing(cluster: Cluster) -> None:
    create_user(node := cluster.followers()[0], "ada", "admin")
    with connect(node, "ada") as connection:
        connection.begin()
        connection.run("CREATE (:InTime)")
        administer(
            node,
            "GRANT ROLE reader TO ada",
            "ALTER USER ada SET PASSWORD 'another one' CHANGE NOT REQUIRED",
        )
        connection.commit()
        connection.run("RENAME USER ada TO renamed")
    assert administer(node, "MATCH (n:InTime) RETURN count(n)").value == 1


def test_a_recreated_user_does_not_get_the_results_of_the_previous_one(cluster: Cluster) -> None:
    responses = set()
    for _ in range(2):
        create_user(cluster.nodes[0], "ada", "admin")
        with connect(cluster.nodes[0], "ada") as connection:
            responses.add(
                connection.run(
                    "CREATE () RETURN rand()", tx_metadata={"samyama.idempotency_key": "k"}
                ).value
            )
    assert len(responses) == 2


def test_each_rejection_logs_one_line_with_the_authenticated_user(cluster: Cluster) -> None:
    node = cluster.followers()[0]
    create_user(node, "kim", "reader")
    create_user(node, "none")
    administer(
        node, "CREATE DATABASE closed WAIT", "CREATE USER new SET PASSWORD 'the first password'"
    )
    attempts = [
        ("kim", None, lambda client: client.run("SHOW USERS")),
        ("kim", None, lambda client: client.run("CREATE ()")),
        ("kim", None, lambda client: client.run("CALL apoc.cypher.run('SHOW USERS', {})")),
        (
            "kim",
            None,
            lambda client: client.run(
                "ALTER CURRENT USER SET PASSWORD FROM 'a wrong one' TO 'another one'"
            ),
        ),
        ("none", None, lambda client: client.begin(db="closed")),
        ("new", None, lambda client: client.run("RETURN 1")),
        ("kim", "neo4j", lambda client: client.begin(imp_user="neo4j")),
        ("kim", "neo4j", lambda client: request(client, (ROUTE, {}, [], {"imp_user": "neo4j"}))),
        ("neo4j", "kim", lambda client: client.run("CREATE ()", imp_user="kim")),
    ]
    before = len(audit(node))
    for user, _, attempt in attempts:
        with connect(node, user) as connection, pytest.raises(BoltFailure):
            attempt(connection)
    assert (
        http_status(node, "kim") == http_status(node, "neo4j", Origin="https://example.org") == 403
    )
    lines = [
        (line["user"], line.get("impersonated"))
        for line in audit(node)[before:]
        if line["event"] != "logged_in"
    ]
    assert lines == [(user, other) for user, other, _ in attempts] + [("kim", None), ("", None)]


def test_the_audit_log_keeps_what_was_committed_however_it_was_written(cluster: Cluster) -> None:
    with connect(cluster.followers("system")[0]) as connection:
        for name, end in [("undone", connection.rollback), ("backdoor", connection.commit)]:
            connection.begin(db="system")
            connection.run(f"/*{' ' * 20_000}*/ CREATE USER $name {CREATE}", {"name": name})
            end()
    for node in cluster:
        wait_for_logs(node)
    audit_text = "".join(
        path.read_text() for path in cluster.directory.glob("*/audit.jsonl.accounts")
    )
    assert [word in audit_text for word in ("backdoor", "undone", "argon2", PASSWORD)] == [
        True,
        False,
        False,
        False,
    ]


def test_open_statements_cannot_read_a_denied_or_dropped_database(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    administer(
        node,
        "CREATE DATABASE shard WAIT",
        "CREATE COMPOSITE DATABASE whole WAIT",
        "CREATE ALIAS whole.one FOR DATABASE shard",
        "CREATE ROLE limited",
        "DENY READ {secret} ON GRAPH shard TO limited",
        "USE shard CREATE ({secret: 1})",
    )
    create_user(node, "ada", "editor", "limited")
    with connect(node, "ada") as connection:
        request(
            connection,
            (RUN, "USE whole.one CALL apoc.util.sleep(3000) CREATE ()", {}, {"db": "whole"}),
        )
        connection.send(ALL)
        wait_until(
            "a write", lambda: administer(node, "SHOW TRANSACTIONS WHERE database = 'shard'").rows
        )
        administer(node, "DENY ACCESS ON DATABASE whole TO limited")
        count = administer(node, "USE shard MATCH (n) RETURN count(n)").value
        with suppress(BoltFailure):
            connection.summary([])
        connection.begin(db="shard", mode="r")
        assert connection.run("MATCH (n) RETURN n.secret").rows == [[None]] * count
        administer(node, "DROP DATABASE shard CASCADE ALIASES")
        with pytest.raises(BoltFailure, match="closed"):
            connection.run("MATCH (n) RETURN n.secret")


def test_no_log_or_listing_has_the_password_of_a_mistyped_command(cluster: Cluster) -> None:
    node, slow = cluster.nodes[0], "/* this takes a while to read */" * 3_000
    with connect(node) as connection:
        for query in (
            "CREATE USER x SET PASWORD 'hunter22'",
            "CREATE USER x SET PASWORD $secret",
            "CALL apoc.cypher.doIt(\"CREATE USER x SET PASSWORD 'hunter22'\", {})",
            "ALTER USER missing SET PASSWORD 'not the parameter'",
        ):
            with pytest.raises(BoltFailure):
                connection.run(query + slow, {"secret": "hunter22"})
        listed = connection.run("SHOW TRANSACTIONS // ALTER USER x SET PASSWORD 'hunter22'").rows
    assert "hunter22" not in f"{listed}{[(audit(member), member.log_text()) for member in cluster]}"
    assert "CREATE… (rejected" in node.log_text()


def test_an_isolated_member_is_reported_and_rejects_users(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def is_rejected(connection: BoltConnection, query: str = "RETURN 1") -> bool:
        try:
            connection.run(query, db="alone", tx_metadata={"samyama.read": "stale"})
        except BoltFailure as failure:
            return "security.staleness_max_ms" in failure.message
        return False

    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    with secure_cluster(
        3, tmp_path, links=True, security={"staleness_max_ms": 2_000}, reads={"timeout_ms": 2_000}
    ) as cluster:
        create_user(cluster.nodes[0], "ada", "admin")
        administer(cluster.nodes[0], "CREATE DATABASE alone TOPOLOGY 1 PRIMARY WAIT")
        isolated = cluster.node(cluster.database_leaders()["alone"])
        other = next(node for node in cluster if node is not isolated)
        with (
            connect(isolated, "ada") as idle,
            connect(isolated, "ada") as opened,
            connect(other) as administrator,
        ):
            opened.begin(db="alone")
            opened.run("CREATE ()")
            cluster.isolate(isolated.id)
            wait_until("the lease to expire", lambda: is_rejected(idle))
            with pytest.raises(BoltFailure, match="staleness_max_ms"):
                opened.commit()
            warning = administrator.run("DROP USER ada", db="system").summary["statuses"][-1]
            assert str(isolated.id) in warning["status_description"].partition(".")[0]
            administrator.begin(db="system")
            administrator.run("DROP ROLE reader")
            assert isolated.id in request(administrator, (COMMIT,))["members_not_reached"]
        assert (
            http_status(isolated, "neo4j"),
            http_status(isolated, "neo4j", "/fingerprints"),
        ) == (200, 503)
        isolated.kill()
        isolated.start()
        wait_until("the start", lambda: isolated.log_text().count("node started") == 2)
        with pytest.raises(BoltFailure, match="DatabaseUnavailable"):
            connect(isolated, "ada")
        cluster.heal()
        isolated.wait_ready()
        with pytest.raises(BoltFailure, match="Unauthorized"):
            connect(isolated, "ada")
        assert administer(isolated, "MATCH (n) RETURN count(n)", db="alone").value == 0


def test_suspending_a_user_ends_sessions_that_impersonate_them(cluster: Cluster) -> None:
    create_user(cluster.nodes[0], "ada", "admin")
    with connect(cluster.leader()) as connection:
        connection.begin(imp_user="ada")
        connection.run("CREATE (:Impersonated)")
        remove(cluster, "suspend")
        with pytest.raises(BoltFailure, match="Outdated"):
            connection.commit()
