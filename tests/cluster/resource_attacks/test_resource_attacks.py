"""Statements that once stopped a node or took several times its memory limit, and a sample of generated ones."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from tests.cluster.resource_attacks.clients import FORMATS, send
from tests.cluster.resource_attacks.run import (
    PEAK_BYTES_MAX,
    AttackRun,
    take_peak_bytes,
    target_cluster,
)
from tests.cluster.resource_attacks.statements import Attack
from tests.cluster.security.tenants import administer, connect

from samyama.testing import Cluster
from samyama.testing.bolt import BoltFailure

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
    "labels": (LABELS, "bolt"),
    "labels through a composite database": (f"USE everything.part {LABELS}", "bolt"),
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


def test_concurrent_readers_of_a_large_property_stay_within_the_memory_limit() -> None:
    expressions = ("toLower(n.s)", "substring(n.s, 1)", "datetime({timezone: n.s})", "n.s =~ 'X*$'")
    with target_cluster(None, size=1) as cluster, ThreadPoolExecutor(24) as clients:
        node = cluster.leader()
        administer(node, "CREATE (:Long {s: reduce(s = 'X\\n', i IN range(1, 24) | s + s)})")
        for expression in expressions:
            take_peak_bytes(node)
            attack = Attack(f"MATCH (n:Long) RETURN ({expression}) IS NULL", {})
            sent = [clients.submit(send, node, "writer", attack, "bolt", 300) for _ in range(24)]
            assert "disconnected" not in [outcome.result() for outcome in sent]
            assert take_peak_bytes(node) <= PEAK_BYTES_MAX, expression


@pytest.mark.parametrize("output_format", FORMATS)
def test_a_large_row_that_fits_is_sent(cluster: Cluster, output_format: str) -> None:
    attack = Attack("MATCH (n:Blob) RETURN [n.blob, n.blob] AS v", {})
    assert send(cluster.followers()[0], "writer", attack, output_format, 300) == "ok"


@pytest.mark.parametrize("clauses", [120, 600])
def test_deep_plans_inside_each_other_do_not_overflow_the_stack(
    cluster: Cluster, clauses: int
) -> None:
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
    with connect(cluster.nodes[0]) as connection, pytest.raises(BoltFailure, match="parts in all"):
        connection.run(f"MATCH (n:Blob) WITH n.blob AS s RETURN {expression} IS NULL")


def test_the_properties_of_a_copied_node_count_as_parts(cluster: Cluster) -> None:
    query = """CALL () { USE everything.part MATCH (n:Blob) RETURN n }
        RETURN [i IN range(1, 100000) | n] IS NULL"""
    with connect(cluster.nodes[0]) as connection, pytest.raises(BoltFailure, match="parts in all"):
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
