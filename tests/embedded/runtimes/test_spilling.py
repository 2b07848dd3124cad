"""Sorts, groupings and joins that do not fit into memory use the disk, and give the same rows in the same order."""

from collections.abc import Iterator

import pytest
from tests.embedded.runtimes.graph import fill, run_profiled

import samyama
from samyama._engine.config.schema import Limits, Settings
from samyama.errors import SamyamaError

QUERIES = (
    "MATCH (a:A)-[r:R]->(b) RETURN a.i, b.day, [r.w, {s: b.s}] ORDER BY b.mixed DESC, a.s",
    "MATCH (a:A)-[r:R]->(b) RETURN a.i ORDER BY b.s, a.s, b.mixed SKIP 9000 LIMIT 100",
    "MATCH (a:A)-[r:R]->(b) RETURN b.i, a.mixed, count(*), sum(a.f), collect(DISTINCT r.w)",
    "MATCH (a:A)-[:R]->(b) WITH a, b, count(*) AS n RETURN a.i, b.i ORDER BY n",
    "CYPHER runtime=slotted MATCH (a:A)-[:R]->(b), (c:A)-[:R]->(d) WHERE b.i = d.i + 1 RETURN a.i, c.i LIMIT 5000",
    # Each row refers to the same list. Written for each of them, it would exceed the disk limit.
    "WITH range(1, 1000) AS l MATCH (a:A)-[r:R]->(b) WITH a, b, l ORDER BY b.s, a.i RETURN a.i, l[b.i]",
)


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Iterator[samyama.Database]:
    limits = Limits(query_memory_bytes_max=500_000, spill_bytes_max=3_000_000)
    directory = tmp_path_factory.mktemp("spill")
    with samyama.open(directory) as database:
        fill(database)
    with samyama.open(directory, settings=Settings(limits=limits)) as database:
        yield database


def test_spilled_rows_match_in_memory_rows(small: samyama.Database) -> None:
    with samyama.open() as large:
        fill(large)
        for query in QUERIES:
            rows, profile = run_profiled(small.execute, query)
            assert rows == run_profiled(large.execute, query)[0], query
            assert profile["args"]["SpilledBytes"] > 0, query


def test_spill_space_is_limited_and_released(small: samyama.Database) -> None:
    query = "MATCH (a:A) UNWIND range(1, $count) AS i RETURN a.s ORDER BY a.s, i"
    with pytest.raises(SamyamaError, match=r"limits\.spill_bytes_max"):
        small.execute(query, count=1_000).fetch_all()
    assert len(small.execute(query, count=5).fetch_all()) == 15_000
