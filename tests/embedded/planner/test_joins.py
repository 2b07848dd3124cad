"""Joins whose right side does not fit into memory give the same rows as in-memory joins."""

import pytest

import samyama
from samyama._engine.config.schema import Limits, Settings

NODES = "UNWIND range(1, 3000) AS i CREATE (:A {i: i, s: 'text ' + (i % 1500)})"
#: Each query with the operator that it exercises.
QUERIES = (
    ("UNWIND [7, 5] + [null, 7] AS i MATCH (a:A {i: i}) RETURN a.i", "HashJoin"),
    (
        "UNWIND ['text 3'] + ['text 2'] AS s MATCH (a:A) WHERE toUpper(a.s) = toUpper(s) RETURN a.i",
        "HashJoin",
    ),
    (
        "UNWIND range(1, 3) AS i MATCH (a:A) WHERE a.s = 'text 7' OR a.i < 2000 RETURN i, count(a)",
        "CartesianProduct",
    ),
)


@pytest.mark.parametrize(("query", "operator"), QUERIES)
def test_a_side_that_is_too_large_is_read_for_each_row(query: str, operator: str) -> None:
    results = []
    for bytes_max in (100_000, 100_000_000):
        settings = Settings(limits=Limits(query_memory_bytes_max=bytes_max))
        with samyama.open(settings=settings) as database:
            database.execute(NODES).consume()
            assert operator in str(database.execute(f"EXPLAIN {query}").consume().plan)
            results.append([tuple(row) for row in database.execute(query)])
    assert results[0] == results[1]
    assert results[0], "the query finds something"
