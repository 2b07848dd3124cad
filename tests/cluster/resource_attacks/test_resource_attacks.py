"""Statements that once stopped a node or took several times its memory limit, and a sample of generated ones."""

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import pytest
from tests.cluster.query_api.client import request
from tests.cluster.resource_attacks.clients import FORMATS, send, send_all
from tests.cluster.resource_attacks.run import (
    PEAK_BYTES_MAX,
    AttackRun,
    becomes_idle,
    take_peak_bytes,
    target_cluster,
)
from tests.cluster.resource_attacks.statements import Attack
from tests.cluster.security.tenants import administer, basic_auth, connect, create_user

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import DISCARD, RUN

pytestmark = pytest.mark.cluster

CONTROL_CHARACTERS = "MATCH (n:Blob) RETURN [i IN range(1, 200) | n.blob] AS v"
LABELS = "MATCH (n:Labels) RETURN [i IN range(1, 20000) | n] AS v"
AMPLIFIERS = {
    "control characters": (CONTROL_CHARACTERS, "json"),
    "apoc.convert.toJson": (
        "RETURN size(apoc.convert.toJson(reduce(s = '\x01', i IN range(1, 26) | s + s)))",
        "bolt",
    ),
    "arguments that a follower relays": (
        "MATCH (n:Blob) WITH [i IN range(1, 600) | n.blob] AS v"
        " RETURN gds.graph.project('g', 1, 2, {sourceNodeProperties: v, targetNodeProperties: v})",
        "bolt",
    ),
    "upper case": (
        "MATCH (n:Blob) RETURN size(toUpper(replace(n.blob, '\x01', '" + "\u0390" * 50 + "')))",
        "bolt",
    ),
    "capture groups": (f"RETURN apoc.text.replace('a', '{'(a?)' * 3_000}', '')", "bolt"),
    "index seek": ("MATCH (j:Junk) WHERE j.ranged IN range(1, 4000000) RETURN count(j)", "bolt"),
    "read set": (
        "MATCH (n:Blob) CREATE (j:Junk) RETURN [i IN range(1, 400) | apoc.node.degree(j, i + n.blob)]",
        "bolt",
    ),
    "status of a failed batch": (
        """UNWIND range(1, 30000) AS i CALL (i) { CALL apoc.util.validate(true, apoc.text.repeat('x', 30000), []) }
        IN TRANSACTIONS OF 30000 ROWS ON ERROR CONTINUE REPORT STATUS AS s RETURN count(s)""",
        "bolt",
    ),
    "parameter name of an inner query": (
        r"CALL apoc.cypher.run('RETURN 1', apoc.map.fromLists([reduce(s = '\\', i IN range(1, 24) | s + s)], [1]))",
        "bolt",
    ),
    "labels": (LABELS, "bolt"),
    "labels through a composite database": (f"USE everything.shard {LABELS}", "bolt"),
    "relationship types": ("MATCH ()-[r]->() RETURN [i IN range(1, 60000) | r] LIMIT 1", "bolt"),
    "vectors in Arrow": (
        "CYPHER 25 WITH vector([i IN range(1, 4096) | 1], 4096, INT8) AS v RETURN [i IN range(1, 5000) | v]",
        "arrow",
    ),
    "copies of nodes": ("CREATE (n:Junk) RETURN [i IN range(1, 3500000) | n]", "transactional"),
}


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with target_cluster(None) as cluster:
        yield cluster


@pytest.mark.parametrize("name", AMPLIFIERS)
def test_a_statement_stays_within_the_memory_limit(cluster: Cluster, name: str) -> None:
    query, output_format = AMPLIFIERS[name]
    for node in cluster:
        take_peak_bytes(node)
    outcome = send(cluster.followers()[0], "writer", Attack(query, {}), output_format, 300)
    assert max(take_peak_bytes(node) for node in cluster) <= PEAK_BYTES_MAX
    assert outcome not in ("disconnected", "SyntaxError", "Forbidden")


@pytest.mark.long
def test_concurrent_readers_of_a_large_property_stay_within_the_memory_limit() -> None:
    strings = ("toLower(n.s)", "substring(n.s, 1)", "datetime({timezone: n.s})", "n.s =~ 'X*$'")
    lists = ("vector.similarity.cosine(n.l, n.l)", "COUNT { (m) WHERE id(m) IN n.l }")
    queries = [
        *(f"MATCH (n:Large) RETURN ({expression}) IS NULL" for expression in strings + lists),
        "MATCH (n:Packed) RETURN properties(n) IS NULL",
        "CALL apoc.export.json.query('MATCH (n:Packed) RETURN n', null, {stream: true}) YIELD rows",
    ]
    with target_cluster(None, size=1) as cluster:
        node = cluster.leader()
        administer(
            node, "MATCH (n:Long) CREATE (:Large {s: n.blob + n.blob, l: range(1000000, 2000000)})"
        )
        for query in queries:
            take_peak_bytes(node)
            outcomes = send_all(node, "writer", Attack(query, {}, connections=24), "bolt", 300)
            assert {"disconnected", "SyntaxError"}.isdisjoint(outcomes), query
            assert take_peak_bytes(node) <= PEAK_BYTES_MAX, query


def test_a_range_index_that_would_unpack_all_embeddings_is_rejected() -> None:
    load = "MATCH (f:Floats) UNWIND range(1, 400) AS i CREATE (:Embedded {v: f.embedding})"
    with target_cluster(None, size=1) as cluster:
        administer(cluster.leader(), *[load] * 12)
        with pytest.raises(BoltFailure, match="memory"):
            administer(cluster.leader(), "CREATE INDEX FOR (n:Embedded) ON n.v")


@pytest.mark.parametrize(
    "query",
    [
        "WITH range(1, 1000) AS l RETURN"
        " any(a IN l WHERE any(b IN l WHERE any(c IN l WHERE any(d IN l WHERE a + b + c + d < 0))))",
        "MATCH (n:Long) RETURN any(a IN range(1, 1000) WHERE "
        + " OR ".join(["n[n.blob] = a"] * 300)
        + ")",
        "MATCH (n:Hub) RETURN apoc.node.degree(n, apoc.text.repeat('SPOKE|', 1000000))",
        "MATCH (n:Hub) UNWIND range(1, 1000000) AS i MATCH (n)-->() RETURN count(*)",
    ],
    ids=[
        "nested short loops",
        "long keys",
        "degrees with hidden nodes",
        "chunks with hidden nodes",
    ],
)
def test_a_statement_that_would_run_for_minutes_stops_at_its_timeout(
    cluster: Cluster, query: str
) -> None:
    node = cluster.nodes[0]
    with (
        connect(node, "restricted") as connection,
        pytest.raises(BoltFailure, match="TransactionTimedOut"),
    ):
        connection.run(query, tx_timeout=500)
    assert becomes_idle(node)


def test_lists_in_a_request_that_multiply_other_work_are_bounded(cluster: Cluster) -> None:
    with connect(cluster.nodes[0]) as connection, pytest.raises(BoltFailure, match="at most 10000"):
        connection.run("TERMINATE TRANSACTIONS $ids", {"ids": ["x"] * 10_001})
    with connect(cluster.nodes[0]) as connection, pytest.raises(BoltFailure, match="At most 64"):
        connection.run("RETURN 1", notifications_disabled_classifications=["HINT"] * 65)
    with connect(cluster.nodes[0]) as connection, pytest.raises(BoltFailure, match="64 bytes"):
        connection.run("RETURN 1", notifications_minimum_severity="x" * 65)
    with (
        connect(cluster.nodes[0]) as connection,
        pytest.raises(BoltFailure, match="latest bookmarks"),
    ):
        connection.run("RETURN 1", bookmarks=["," * 2_000_000])


def test_transactions_can_be_listed_and_terminated_while_reads_are_unavailable() -> None:
    with Cluster(3) as cluster, BoltConnection(cluster.leader().bolt) as connection:
        for follower in cluster.followers():
            follower.kill()
        assert connection.run("SHOW TRANSACTIONS YIELD status").value == "Running"
        assert "not found" in connection.run("TERMINATE TRANSACTION 'x' YIELD message").value
        with pytest.raises(BoltFailure, match="linearizable"):
            connection.run("SHOW TRANSACTIONS YIELD status WHERE EXISTS { () }")
        with pytest.raises(BoltFailure, match="linearizable"):
            connection.run("SHOW TRANSACTIONS", tx_metadata={"samyama.read": "linearizable"})


def test_omitted_notifications_are_reported(cluster: Cluster) -> None:
    labels = "|".join(f"Unknown{number}" for number in range(100))
    body = {"statements": [{"statement": f"EXPLAIN MATCH (n:{labels}) RETURN n"}] * 12}
    response = request(
        cluster.leader().http, "/db/neo4j/tx/commit", body, Authorization=basic_auth("writer")
    )
    assert [notice["title"] for notice in response.json["notifications"][1_000:]] == [
        "Notifications were omitted."
    ]


def test_a_restricted_user_gets_visible_counts_in_the_schema_graph(cluster: Cluster) -> None:
    query = """CALL db.schema.visualization() YIELD nodes UNWIND nodes AS n
        WITH n WHERE apoc.any.property(n, 'name') = 'Fixture' RETURN apoc.any.property(n, 'count')"""
    with connect(cluster.nodes[0], "restricted") as connection:
        assert connection.run(query).value == 20_007
        with pytest.raises(BoltFailure, match="are virtual"):
            connection.run("CALL db.schema.visualization() YIELD nodes RETURN nodes[0].name")


@pytest.mark.parametrize("output_format", FORMATS)
def test_a_large_row_that_fits_is_sent(cluster: Cluster, output_format: str) -> None:
    attack = Attack("MATCH (n:Blob) RETURN [n.blob, n.blob] AS v", {})
    assert send(cluster.followers()[0], "writer", attack, output_format, 300) == "ok"


@pytest.mark.parametrize("clauses", [120, 600])
def test_nested_deep_plans_do_not_overflow_the_stack(cluster: Cluster, clauses: int) -> None:
    inner = f"CALL apoc.cypher.run($q, {{q: $q}}) YIELD value {'WITH count(*) AS a ' * clauses} RETURN a"
    with (
        connect(cluster.followers()[0], "nobody") as connection,
        pytest.raises(BoltFailure, match="more than 8 levels deep"),
    ):
        connection.run("CALL apoc.cypher.doIt($q, {q: $q})", {"q": inner})


@pytest.mark.parametrize(
    "expression",
    [
        "[i IN range(1, 100000) | s]",
        "COLLECT { UNWIND range(1, 100000) AS i RETURN s }",
        "reduce(list = [], i IN range(1, 100000) | list + [s])",
        "reduce(list = [], i IN range(1, 100000) | list || [s])",
        "reduce(list = [], i IN range(1, 100000) | CASE WHEN size([i] + [s]) > 0 THEN list + [s] END)",
    ],
)
def test_a_list_that_would_take_minutes_to_hash_is_rejected(
    cluster: Cluster, expression: str
) -> None:
    with (
        connect(cluster.nodes[0]) as connection,
        pytest.raises(BoltFailure, match="elements in total"),
    ):
        connection.run(f"MATCH (n:Blob) WITH n.blob AS s RETURN {expression} IS NULL")


def test_the_properties_of_a_copied_node_count_as_parts(cluster: Cluster) -> None:
    query = """CALL () { USE everything.shard MATCH (n:Blob) RETURN n }
        RETURN [i IN range(1, 100000) | n] IS NULL"""
    with (
        connect(cluster.nodes[0]) as connection,
        pytest.raises(BoltFailure, match="elements in total"),
    ):
        connection.run(query, db="everything")


def test_a_search_that_would_take_minutes_is_rejected(cluster: Cluster) -> None:
    parameters = {"subject": "ab" * 500_000}
    with connect(cluster.nodes[0]) as connection:
        assert connection.run("RETURN $subject =~ '[ab]*a[ab]{21}'", parameters).value
        with pytest.raises(BoltFailure, match="too complex"):
            connection.run("RETURN $subject =~ 'b[ab]*a[ab]{20000}'", parameters)


def test_generated_attacks(cluster: Cluster) -> None:
    run = AttackRun(cluster)
    run.run(range(25), clients=1)
    assert run.findings == []
    assert run.outcomes["ok"] > 0


def test_a_schema_that_repeats_long_names_does_not_break_compilation(cluster: Cluster) -> None:
    node, keys = cluster.nodes[0], ", ".join(f"n.{'k' * 15_000}{number}" for number in range(3))
    administer(node, "CREATE DATABASE names WAIT")
    with connect(node) as connection:
        connection.run(
            """CREATE (n:$([i IN range(1, 1000) | 'L' + i]))
            FOREACH (i IN range(1, 4) | CREATE (n)-[:$(apoc.text.repeat('T', 16000) + i)]->(n))""",
            db="names",
        )
        for pattern in (*(f"(n:L{number}) ON ({keys})" for number in (1, 2, 3)), "(n:L1) ON n.id"):
            connection.run(f"CREATE INDEX FOR {pattern}", db="names")
        connection.run("UNWIND range(1, 100) AS id CREATE (:L1 {id: id})", db="names")
        # This read also waits until a follower has applied the indexes.
        assert connection.run("MATCH (n:L1) RETURN count(n)", db="names").value == 101
        reply = connection.run("EXPLAIN MATCH (n:L1 {id: 1}) RETURN n", db="names")
        assert "NodeIndexSeek" in str(reply.summary["plan"])


def test_a_forwarded_failure_keeps_its_connection(cluster: Cluster) -> None:
    leader, name = cluster.leader(), "samyama_bolt_connections_forwarded_total"
    before = leader.metrics()[name]
    for is_explicit in 5 * [False, True]:
        with connect(cluster.followers()[0], "writer") as connection:
            if is_explicit:
                connection.begin()
            with pytest.raises(BoltFailure, match="ArithmeticError"):
                connection.run("CREATE ({x: 1 / $zero})", {"zero": 0})
    assert leader.metrics()[name] - before < 5


@pytest.mark.parametrize("rows", [2, 3_000])
def test_discarding_rows_does_not_skip_the_end_of_a_batched_write(
    cluster: Cluster, rows: int
) -> None:
    query = "UNWIND range($rows, 0, -1) AS i CALL (i) { MERGE (:Discarded) } IN TRANSACTIONS RETURN 1 / i"
    with connect(cluster.leader(), "writer") as connection:
        connection.send((RUN, query, {"rows": rows}, {}), (DISCARD, {"n": -1}))
        connection.summary()
        with pytest.raises(BoltFailure, match="by zero"):
            connection.summary()


def test_a_query_does_not_exempt_later_pages_from_the_connection_limit(cluster: Cluster) -> None:
    headers = {"Authorization": basic_auth("writer"), "Content-Type": "application/json"}
    with ExitStack() as stack:
        clients = [
            stack.enter_context(closing(HTTPConnection(cluster.leader().http, timeout=60)))
            for _ in range(70)
        ]

        def connect_all() -> None:
            for count, client in enumerate(clients, 1):
                client.request("POST", "/db/neo4j/query/v2", '{"statement": "RETURN 1"}', headers)
                client.getresponse().read()
                # All stay active, because on a slow machine idle ones would time out and free their slots.
                for active in clients[:count]:
                    active.request("GET", "/health/live")
                    active.getresponse().read()

        with pytest.raises(ConnectionError):
            connect_all()


def test_a_large_failed_response_is_streamed(cluster: Cluster) -> None:
    columns = ", ".join(f"1 AS {'x' * 9_000}{number}" for number in range(10))
    body = json.dumps({"statements": [{"statement": f"UNWIND [0] AS i RETURN 1 / i, {columns}"}]})
    headers = {"Authorization": basic_auth("writer"), "Content-Type": "application/json"}
    with closing(HTTPConnection(cluster.leader().http, timeout=60)) as client:
        client.request("POST", "/db/neo4j/tx/commit", body, headers)
        response = client.getresponse()
        assert response.chunked
        assert b"ArithmeticError" in response.read()


def test_a_suspended_user_loses_an_http_connection_with_an_unread_response(
    cluster: Cluster,
) -> None:
    create_user(node := cluster.leader(), "leaving")
    headers = {"Authorization": basic_auth("leaving"), "Content-Type": "application/json"}
    body = '{"statement": "UNWIND range(1, 100000000) AS i RETURN i"}'
    with closing(HTTPConnection(node.http, timeout=60)) as client:
        client.request("POST", "/db/neo4j/query/v2", body, headers)
        with client.getresponse() as response:
            time.sleep(1)
            administer(node, "ALTER USER leaving SET STATUS SUSPENDED")
            # Sending to a closed socket triggers a reset.
            with pytest.raises(ConnectionError):
                wait_until("the reset", lambda: client.send(b" "))
            assert response.status == 202
