"""A graph that fills several chunks, with missing values, mixed types, self-loops and one node with many neighbours."""

from typing import Any

import samyama

__all__ = ["fill", "run_profiled"]

STATEMENTS = (
    "CREATE INDEX FOR (n:A) ON (n.i)",
    "UNWIND range(0, 2999) AS i CREATE (:A {i: i, f: 1.0 / (1 + i * 7 % 13), s: 'long text ' + (i * 7 % 500),"
    " some: CASE WHEN i < 1500 OR i % 3 = 0 THEN i % 11 END, day: date('2020-01-01') + duration({days: i % 40}),"
    " mixed: [1, 1.0, 'a', [1], 0.0 / 0.0, true, null, -0.0, 0][i / 7 % 9]})",
    "UNWIND range(0, 2999) AS i UNWIND [i + 1, i + 2, i * i, i + 1, 7] AS j"
    " MATCH (a:A {i: i}), (b:A {i: j % 3000}) CREATE (a)-[:R {w: j % 5}]->(b)",
    "MATCH (a:A) WHERE a.i % 4 = 0 CREATE (a)-[:S]->(:B {i: a.i % 100})",
    "MATCH (a:A) WHERE a.i < 200 SET a.packed = [x IN range(1, 40) | x * (a.i % 3) / toFloat(a.i % 5)]",
    "MATCH (a:A) WHERE a.i < 20 UNWIND range(0, 19) AS j MATCH (b:A {i: j}) CREATE (a)-[:T]->(b)",
)


def fill(database: samyama.Database) -> None:
    for statement in STATEMENTS:
        database.execute(statement).consume()


def run_profiled(run: Any, text: str) -> tuple[list[str], Any]:
    """Returns the rows as strings, in which 1 differs from 1.0, and the profile."""
    result = run(f"PROFILE {text}")
    return [repr(tuple(row)) for row in result], result.consume().profile
