"""SEARCH matches both a scan sorted by similarity and the reference interpreter.

The index is exact, because the graph is small. The random graphs of the other checks have no vectors, so this check
has its own graph.
"""

from random import Random

import pytest
from tests.support.reference.graph import Graph, VectorIndex
from tests.support.reference.interpreter import run

import samyama

STATEMENTS = 100
_OPTIONS = (
    "OPTIONS {indexConfig: {`vector.dimensions`: 2, `vector.similarity_function`: 'euclidean'}}"
)
#: The square roots keep any two vectors at different distances from a query's.
GRAPH = [
    f"CREATE VECTOR INDEX of_nodes FOR (x:D) ON x.e WITH [x.k, x.t, x.b] {_OPTIONS}",
    f"CREATE VECTOR INDEX of_relationships FOR ()-[x:R]-() ON x.e WITH [x.k, x.t, x.b] {_OPTIONS}",
    """UNWIND range(1, 24) AS i
    LET properties = {
      i: i, e: CASE WHEN i % 11 <> 0 THEN [sqrt(2 * i), sqrt(i * 7 % 24)] END,
      k: [0, 1, 2.0, 2.5, null, 'a'][i % 6], t: ['a', 'b', 'c', null, 1][i % 5], b: [true, false, null][i % 3]
    }
    CREATE (n:D)-[r:R]->(m:Other) SET n = properties, r = properties, m = properties""",
]


def _condition(random: Random, key: str) -> str:
    values = (
        ["true", "false"] if key == "b" else ["0", "1.0", "2", "2.5", "'a'", "'b'", "null", "q"]
    )
    operators = ["="] if key == "b" else ["=", "<", "<=", ">", ">="]
    comparison = f"{random.choice(operators)} {random.choice(values)}"
    return f"x.{key} {random.choice([comparison] * 4 + ['IS NULL', 'IS NOT NULL'])}"


def generate_search(random: Random) -> tuple[str, str]:
    """Return a query with SEARCH, and one without that must have the same rows."""
    index, covered, pattern = random.choice(
        [
            ("of_nodes", "(x:D)", "(x)"),
            ("of_nodes", "(x:D)", "(x:D)"),
            ("of_nodes", "(x:D)", "(x:Other)"),
            ("of_relationships", "()-[x:R]->()", "()-[x]->()"),
            ("of_relationships", "()-[x:R]->()", "()-[x:R]-()"),
        ]
    )
    inner_conditions = [
        _condition(random, key) for key in random.sample("ktb", random.randrange(3))
    ]
    outside = random.choice(["true", "true", "x.i % 2 = 0", "x.i > 8 * q"])
    vector = f"[q + {random.randrange(6)}.1, {random.randrange(5)}.3]"
    limit, match = random.choice([1, 2, 5, 30]), random.choice(["MATCH", "OPTIONAL MATCH"])
    start, score = "UNWIND [0, 1, 2] AS q", f"vector.similarity.euclidean(x.e, {vector})"
    where = f"WHERE {' AND '.join(inner_conditions)}" if inner_conditions else ""
    search = f"SEARCH x IN (VECTOR INDEX {index} FOR {vector} {where} LIMIT {limit})"
    nearest = f"MATCH {covered} {where} FILTER x.e IS NOT NULL RETURN x ORDER BY {score} DESC LIMIT {limit}"
    return (
        f"{start} {match} {pattern} {search} SCORE AS score WHERE {outside} RETURN q, x.i AS i, score",
        f"{start} LET nearest = COLLECT {{ {nearest} }} {match} {pattern} WHERE x IN nearest AND {outside}"
        f" RETURN q, x.i AS i, {score} AS score",
    )


def test_search_matches_a_sorted_scan_and_the_reference() -> None:
    indexes = {
        "of_nodes": VectorIndex("D", "e", "euclidean"),
        "of_relationships": VectorIndex("R", "e", "euclidean"),
    }
    nonempty, graph = 0, run(Graph(vector_indexes=indexes), GRAPH[-1]).graph
    with samyama.open() as db:
        for statement in GRAPH:
            db.execute(statement).consume()
        for seed in range(STATEMENTS):
            search, scan = (f"{text} ORDER BY q, i" for text in generate_search(Random(seed)))
            searched = db.execute(search).values()
            reference = [[row["q"], row["i"], row["score"]] for row in run(graph, search).rows]
            for other in (db.execute(scan).values(), reference):
                assert [row[:2] for row in searched] == [row[:2] for row in other], search
                assert [row[2] for row in searched] == pytest.approx([row[2] for row in other]), (
                    search
                )
            nonempty += any(row[1] for row in searched)
    assert nonempty > STATEMENTS / 3
