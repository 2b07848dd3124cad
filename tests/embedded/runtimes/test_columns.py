"""The column runtime with full-size chunks: its results, its errors, and when it is used."""

import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from tests.embedded.runtimes.graph import fill, run_profiled

import samyama
from samyama.errors import SamyamaError

QUERIES = (
    "MATCH (a:A) RETURN avg(a.i), sum(a.f), avg(a.some), min(a.s), max(a.mixed), stDev(a.f)",
    "MATCH (a:A) RETURN a.mixed, count(*), sum(coalesce(a.some, a.f)), collect(DISTINCT a.some)",
    "MATCH (a:A) RETURN a.some, a.day, a.i % 2, percentileCont(a.f, 0.3), sum(DISTINCT a.i % 9)",
    "MATCH (a:A) RETURN a.i ORDER BY a.s DESC, a.some",
    "MATCH (a:A) RETURN a.i ORDER BY a.mixed SKIP 700 LIMIT 700",
    "MATCH (a:A) RETURN a.i ORDER BY a.some DESC, a.f LIMIT 5",
    "MATCH (a:A) WHERE a.s CONTAINS '12' OR 3 < a.some <= 5 AND NOT a.s =~ '.*7' RETURN a.i",
    "MATCH (a:A) RETURN DISTINCT CASE WHEN a.some = 0 THEN 'no' WHEN 10 / a.some > 2 THEN a.f * 2 END",
    "MATCH (a:A)-[:R]-(b:A)-[:R]-(:A) WHERE a.i < 100 RETURN a.some, count(*), count(DISTINCT b)",
    "MATCH (a)-[:T]-(b)-[:T]-(c)-[:T|R]-(a) RETURN b.i, count(*)",
    "MATCH (a:A {i: 8})-[:R]-(b)-[:R]-(c)-[r:R]-(a) RETURN c.i, r.w",
    "MATCH ()-[r:R|S]-(b) RETURN r.w, count(DISTINCT b.s)",
    "MATCH (a:A) OPTIONAL MATCH (a)-[:S]->(b:B) WHERE b.i > 50 OPTIONAL MATCH (b)<--(c) RETURN b.i, c.i",
    "MATCH (a:A) OPTIONAL MATCH (a)-[:T]->() RETURN a.some, count(*)",
    "MATCH (a:A) WHERE NOT (a)-[:S]->() RETURN sum(COUNT { (a)-[:R]->()-[:S]->() })",
    "MATCH (a:A), (b:B) WHERE a.some = b.i RETURN a.s, count(*)",
    "MATCH (a:A), (b:A) WHERE a.mixed = b.mixed AND b.f > 0.9 RETURN count(*)",
    "MATCH (a:A), (b:A) WHERE a.packed = b.packed[0..] RETURN a.packed AS p, count(*) ORDER BY p",
    "MATCH (a:A)-[:R*0..2]->(b) WITH DISTINCT a.some AS x, b RETURN x, count(*)",
    "MATCH p = (a:A)-[:R*2]->(b) WHERE a.i < 50 UNWIND nodes(p) AS n RETURN n.some, count(*)",
    "MATCH (a:A) CALL (a) { MATCH (a)-[r]->(b) RETURN b ORDER BY r.w LIMIT 1 } RETURN sum(b.i)",
    "MATCH (a:A) RETURN a.some AS x UNION MATCH (b:B) RETURN b.i AS x",
    "MATCH (a:A) UNWIND split(toUpper(a.s), '1') AS part RETURN part, count(*), min(a.i)",
    "MATCH (a:A) UNWIND split([',é,,' + a.s, '', ',', null, a.s][a.i % 5], ',') AS x RETURN a.i, x",
    "MATCH (a:A) UNWIND a.mixed AS x UNWIND [[], a.some, [x, a.i]][a.i % 4] AS y RETURN a.i, y",
    "MATCH (a:A)-[:R]->() WHERE a.i < 90 UNWIND a.packed AS x RETURN a.some, count(*)",
    "MATCH (a:A) WITH collect(a) AS all UNWIND [1, 2] AS i UNWIND all AS a RETURN i, a.s",
    "MATCH (a:A) RETURN sum(COUNT { UNWIND [a.i, a.some] AS x MATCH (a)-[:S]->(b) WHERE b.i < x })",
    "UNWIND range(1, 3) AS i MATCH (a:A) WHERE a.s ENDS WITH toString(i) RETURN i, count(*)",
)


@pytest.fixture(scope="module")
def database() -> Iterator[samyama.Database]:
    with samyama.open() as instance:
        fill(instance)
        yield instance


def _rows_of_operators(profile: Any) -> list[tuple[str, int]]:
    descendants = [pair for child in profile["children"] for pair in _rows_of_operators(child)]
    return [(profile["operatorType"], profile["rows"]), *descendants]


@pytest.mark.parametrize("query", QUERIES)
def test_all_runtimes_give_the_same_rows(database: samyama.Database, query: str) -> None:
    expected, slotted_profile = run_profiled(database.execute, f"CYPHER runtime=slotted {query}")
    assert expected
    assert slotted_profile["args"]["runtime"] == "SLOTTED"
    for prefix in ("", "CYPHER runtime=pipelined ", "CYPHER runtime=parallel "):
        rows, profile = run_profiled(database.execute, prefix + query)
        assert profile["args"]["runtime"] == "PIPELINED"
        assert rows == expected
        assert _rows_of_operators(profile) == _rows_of_operators(slotted_profile)


def test_a_point_read_runs_row_by_row(database: samyama.Database) -> None:
    _, profile = run_profiled(database.execute, "MATCH (a:A {i: 5})-[:R]->(b) RETURN b.s")
    assert profile["args"]["runtime"] == "SLOTTED"


@pytest.mark.skipif(os.process_cpu_count() == 1, reason="the process has no spare core")
def test_the_profile_counts_threads(database: samyama.Database) -> None:
    single, parallel = (
        run_profiled(database.execute, f"CYPHER runtime={name} {QUERIES[0]}")[1]["args"]["Threads"]
        for name in ("pipelined", "parallel")
    )
    assert single == 1 < parallel


def test_all_rows_before_an_error_arrive_once(database: samyama.Database) -> None:
    actual: list[int] = []
    with pytest.raises(SamyamaError, match="by zero"):
        actual.extend(
            row[0] for row in database.execute("MATCH (a:A) RETURN a.i, 1 / (a.i - 2000)")
        )
    assert actual == list(range(2000))


def test_an_error_beyond_the_limit_is_not_reported(database: samyama.Database) -> None:
    query = "MATCH (a:A) WHERE 1 / (2500 - a.i) = 1 RETURN a.i LIMIT 1"
    assert [row[0] for row in database.execute(query)] == [2499]


def test_a_search_beyond_the_limit_is_not_started(database: samyama.Database) -> None:
    endless = "COUNT { (a)-[:T*12]->() } > 0"
    query = f"MATCH (a:A) WHERE a.i + 0 = 1 OR (a.i + 0 = 2 AND {endless}) RETURN a.i LIMIT 1"
    assert [row[0] for row in database.execute(query)] == [1]


def test_an_error_in_a_helper_thread_is_reported(database: samyama.Database) -> None:
    query = "CYPHER runtime=parallel MATCH (a:A) RETURN sum(1 / (a.i - 2500))"
    with pytest.raises(SamyamaError, match="by zero"):
        database.execute(query).consume()


def test_large_values_are_computed_one_at_a_time(database: samyama.Database) -> None:
    query = "CYPHER runtime=pipelined MATCH (b:B) WITH range(b.i, b.i + 999) AS list RETURN sum(size(list))"
    rows, profile = run_profiled(database.execute, query)
    assert (rows, profile["args"]["runtime"]) == (["(750000,)"], "SLOTTED")


def test_a_label_is_tested_again_when_one_node_lacks_it() -> None:
    with samyama.open() as database:
        database.execute("UNWIND range(1, 500) AS i CREATE (:A)-[:R]->(:B {i: i})").consume()
        query = "MATCH (:A)-[:R]->(:B) RETURN count(*)"
        assert database.execute(query).single()[0] == 500
        database.execute("MATCH (b:B {i: 1}), (a)-->(:B {i: 2}) REMOVE b:B, a:A").consume()
        assert database.execute(query).single()[0] == 498


def test_a_large_read_uses_columns_and_stays_serializable() -> None:
    with samyama.open() as database:
        database.execute("UNWIND range(1, 70000) AS i CREATE (:A {i: i})").consume()
        transaction = database.begin()
        transaction.run("CREATE (:A {i: 0})").consume()
        rows, profile = run_profiled(
            transaction.run, "MATCH (a:A) WHERE a.i % 35000 = 0 RETURN a.i"
        )
        assert (rows, profile["args"]["runtime"]) == (["(35000,)", "(70000,)", "(0,)"], "PIPELINED")
        database.execute("MATCH (a) WHERE id(a) = 69999 SET a.i = 1").consume()
        with pytest.raises(SamyamaError) as raised:
            transaction.commit()
        assert raised.value.retryable


def test_an_invalid_split_argument_fails_identically_in_all_runtimes(
    database: samyama.Database,
) -> None:
    errors = set()
    for runtime in ("slotted", "pipelined"):
        with pytest.raises(SamyamaError, match="split") as raised:
            database.execute(
                f"CYPHER runtime={runtime} MATCH (a:A) UNWIND split(a.mixed, ',') AS x RETURN count(x)"
            ).consume()
        errors.add(str(raised.value))
    assert len(errors) == 1


@pytest.mark.skipif(os.process_cpu_count() == 1, reason="the process has no spare core")
def test_a_forked_process_gets_its_own_helper_threads() -> None:
    program = """
import os, samyama, signal
def read():
    with samyama.open() as db:
        db.execute("UNWIND range(1, 5000) AS i CREATE (:A {i: i})").consume()
        summary = db.execute("CYPHER runtime=parallel PROFILE MATCH (a:A) RETURN sum(a.i)").consume()
        print(summary.profile["args"]["Threads"] > 1, flush=True)
read()
if os.fork() == 0:
    signal.alarm(120)
    read()
    os._exit(0)
os.wait()
"""
    result = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert result.stdout.split() == ["True", "True"], result.stderr
