"""Prefetching in a long UNWIND over a large index must not change the statement's effects."""

from typing import Any

import pytest

import samyama

#: More than ``INDEX_ENTRIES_MIN`` in ``lookahead.rs``. Keys are numbers, strings, and lists.
NODES = 9_000
FILL = (
    "UNWIND range(0, $last) AS i "
    "CREATE (:P {id: CASE i % 3 WHEN 0 THEN i WHEN 1 THEN 'a long key number ' + i ELSE [i] END})"
)
#: Existing, missing and out-of-range keys, each repeated several times.
KEYS: list[Any] = [
    key
    for i in range(0, 2 * NODES, 1_499)
    for key in (i, float(i), f"a long key number {i}", [i], -i, "", "z", 2**63 - 1)
]
PAIRS = [{"a": a, "b": b} for a, b in zip(KEYS * 2, KEYS[::-1] + KEYS, strict=True)]
CONTENT = "MATCH (a:P) OPTIONAL MATCH (a)-[:R]->(b) RETURN a.id, a.seen, b.id ORDER BY a.id, b.id"


def _content_after(statement: str, batches: list[list[Any]]) -> list[Any]:
    with samyama.open() as database:
        database.execute("CREATE INDEX FOR (p:P) ON (p.id)").consume()
        database.execute(FILL, last=NODES - 1).consume()
        database.execute("MATCH (p:P {id: 0}) CREATE (p)-[:R]->(p)").consume()
        before = database.execute(CONTENT).fetch_all()
        for rows in batches:
            database.execute(f"UNWIND $rows AS row {statement}", rows=rows).consume()
        after = database.execute(CONTENT).fetch_all()
        assert after != before
        return after


@pytest.mark.parametrize(
    ("statement", "rows"),
    [
        (
            "MATCH (a:P {id: row.a}), (b:P {id: row.b}) CREATE (a)-[:R]->(b)",
            [None, {}, {"a": None}, *PAIRS, None],
        ),
        ("MERGE (a:P {id: row.a}) MERGE (b:P {id: row.b}) MERGE (a)-[:R]->(b)", PAIRS),
        ("MERGE (a:P {id: row}) SET a.seen = coalesce(a.seen, 0) + 1", KEYS),
        ("MATCH (a:P {id: row}) DETACH DELETE a", [*KEYS, None, {}]),
    ],
)
def test_a_long_list_matches_per_element_execution(statement: str, rows: list[Any]) -> None:
    assert _content_after(statement, [rows]) == _content_after(statement, [[row] for row in rows])
