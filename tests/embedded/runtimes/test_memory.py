"""A statement is charged for all that it has allocated, and for nothing that it shares or has passed on."""

from collections.abc import Iterator
from pathlib import Path

import pytest

import samyama
from samyama._engine.config.schema import Limits, Settings
from samyama.errors import SamyamaError

LIMIT_BYTES = 2 << 20
LARGE = "x" * (LIMIT_BYTES // 16)
RUNTIMES = ("slotted", "parallel")

TOO_LARGE = {
    "grouped maximum": "UNWIND range(1, 40) AS i WITH i, max($s + i) AS m RETURN count(m)",
    "many columns": f"WITH {', '.join(f'reverse($s) AS c{i}' for i in range(40))} RETURN 1",
    "many entries": f"RETURN {{{', '.join(f'c{i}: toUpper($s)' for i in range(40))}}} IS NULL",
    "normal form": "RETURN size(normalize(replace($s, 'x', '\\uFDFA'), NFKD))",
    "rows that are kept and returned": "UNWIND range(1, 40) AS i RETURN DISTINCT $s + i",
    "copies in Python": "MATCH (n:Large) CALL apoc.meta.data({x: [i IN range(1, 40) | n]}) YIELD label RETURN 1",
    "flattening": "WITH range(1, 1000) AS l RETURN apoc.coll.flatten([[i IN l | l]], true) IS NULL",
    "message of a function": "RETURN apoc.util.validatePredicate(true, '%s', [[i IN range(1, 40) | $s]])",
    "message of a procedure": "CALL apoc.util.validate(true, '%s', [[i IN range(1, 40) | $s]])",
    "full-text pattern": "CALL db.index.fulltext.queryNodes('words', replace(left($s, 9000), 'x', '*a'))",
    "full-text phrase": "CALL db.index.fulltext.queryNodes('words', '\"a a a\"')",
    "schema graph": "CALL db.schema.visualization() YIELD nodes RETURN 1",
}
_ROWS = "UNWIND range(1, 30000) AS i WITH i, left($s, 100) + i AS s"
#: Each of these allocates or references more than the limit in total.
WITHIN_LIMIT = {
    "computed rows": f"{_ROWS} RETURN s, [{{k: s}}], point({{x: i, y: 1}})",
    "a list in each row": "WITH range(1, 3000) AS l UNWIND l AS i WITH i, l ORDER BY -i RETURN size(l)",
    "a string in each element": "RETURN size([i IN range(1, 40) | $s])",
    "a reading subquery": f"MATCH (:Large) {_ROWS} CALL (s) {{ RETURN collect(s) AS l }} RETURN l",
    "new nodes": f"{_ROWS} CREATE (:A:B {{s: s, l: [j IN range(1, 9) | toString(j)]}})",
    "new values": f"{_ROWS} MERGE (n:One) SET n.s = s, n.t = datetime({{timezone: 'Europe/Berlin'}})",
    "nested queries": f"{_ROWS} CALL apoc.cypher.run('RETURN $s + 1 AS t', {{s: s}}) YIELD value RETURN value",
    "batches": f"{_ROWS} CALL (s) {{ CREATE (:A {{s: s}}) }} IN TRANSACTIONS",
    "batches of a procedure": f"CALL apoc.periodic.iterate('{_ROWS} RETURN s', 'CREATE (:A {{s: s}})', "
    "{batchSize: 500, params: {s: $s}}) YIELD committedOperations AS n RETURN 1 / (n / 30000)",
}


@pytest.fixture(scope="module")
def database() -> Iterator[samyama.Database]:
    limits = Limits(query_memory_bytes_max=LIMIT_BYTES, spill_bytes_max=0)
    with samyama.open(settings=Settings(limits=limits)) as instance:
        instance.execute("CREATE (:Large {s: $s})", s=LARGE).consume()
        instance.execute("CREATE (n:$([i IN range(1, 400) | 'L' + i]))-[:R]->(n)").consume()
        instance.execute("CREATE (:Words {s: replace($s, 'x', 'a ')})", s=LARGE).consume()
        instance.execute("CREATE FULLTEXT INDEX words FOR (n:Words) ON EACH [n.s]").consume()
        yield instance


@pytest.mark.parametrize("runtime", RUNTIMES)
@pytest.mark.parametrize("name", TOO_LARGE)
def test_all_allocations_are_charged(database: samyama.Database, name: str, runtime: str) -> None:
    with pytest.raises(SamyamaError) as raised:
        database.execute(f"CYPHER runtime={runtime} {TOO_LARGE[name]}", s=LARGE).fetch_all()
    assert raised.value.code == "Neo.ClientError.General.TransactionOutOfMemoryError"


@pytest.mark.parametrize("name", WITHIN_LIMIT)
def test_shared_and_streamed_values_are_not_charged(database: samyama.Database, name: str) -> None:
    database.execute(WITHIN_LIMIT[name], s=LARGE).fetch_all()


def test_the_filters_of_a_subgraph_have_a_limit(database: samyama.Database) -> None:
    query = "MATCH (n:Large) CALL apoc.path.subgraphNodes(n, {labelFilter: $s}) YIELD node RETURN 1"
    with pytest.raises(SamyamaError, match="a filter can have at most"):
        database.execute(query, s=LARGE).fetch_all()


def test_only_the_last_version_of_a_growing_list_is_logged(tmp_path: Path) -> None:
    """At the second start, the log must free the unique list of one node before the other one takes it."""
    with samyama.open(tmp_path) as instance:
        instance.execute("CREATE CONSTRAINT FOR (n:A) REQUIRE n.l IS UNIQUE").consume()
        instance.execute("CREATE (:A {i: 0, l: range(0, 99)}), (:A {i: 1})").consume()
        instance.execute(
            "MATCH (a:A {i: 0}), (b:A {i: 1}) SET a.l = a.l + 100 SET b.l = range(0, 99) "
            "FOREACH (i IN range(101, 999) | SET a.l = a.l + i)"
        ).consume()
    assert (
        len(b"".join(file.read_bytes() for file in tmp_path.rglob("*.wal")).replace(b"\0", b""))
        < 50_000
    )
    with samyama.open(tmp_path) as instance:
        lists = instance.execute("MATCH (n:A) RETURN n.l ORDER BY n.i").fetch_all()
    assert [row[0] for row in lists] == [[*range(1_000)], [*range(100)]]
