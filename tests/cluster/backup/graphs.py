"""A graph with every feature, and a canonical form for comparing copies of it."""

import json
from typing import Any

import samyama
from samyama._transfer.backup.values import encode

__all__ = ["fill", "canonical_graph"]


def fill(db: Any) -> None:
    """Every type of property, labels and types with odd names, self-loops, parallel relationships, indexes and
    constraints.
    """
    for statement in (
        "CREATE CONSTRAINT person_id FOR (p:Person) REQUIRE p.id IS UNIQUE",
        "CREATE CONSTRAINT key FOR (p:City) REQUIRE (p.name, p.land) IS NODE KEY",
        "CREATE INDEX ages FOR (p:Person) ON (p.age)",
        "CREATE FULLTEXT INDEX words FOR (p:Person|City) ON EACH [p.text]",
        "CREATE TEXT INDEX since FOR ()-[r:KNOWS]-() ON (r.how)",
        "CREATE VECTOR INDEX near FOR (p:Person) ON p.v OPTIONS {indexConfig: {`vector.dimensions`: 2}}",
        "CREATE POINT INDEX places FOR (p:City) ON (p.at)",
        "CREATE CONSTRAINT typed FOR (p:Person) REQUIRE p.age IS :: INTEGER | STRING",
        "CREATE CONSTRAINT there FOR (p:City) REQUIRE p.name IS NOT NULL",
        "UNWIND range(1, 50) AS i CREATE (:Person {id: i, age: i % 7, text: 'number ' + i})",
        "CREATE (:City {name: 'Malmö', land: 'Sweden'})",
        """CREATE (:`Odd ``label`:B {
            i: -9223372036854775807, f: 1.0, s: "it's \\"odd\\" \\\\ \\u2028", b: true, l: [1, 2], fl: [1.5],
            e: [], sl: ['a'], d: date('2026-01-02'), t: time('01:02:03.000000004+02:00'),
            lt: localtime('01:02'), dt: datetime('2026-07-01T12:00[Europe/Stockholm]'),
            ldt: localdatetime('-12345-01-01T00:00'), u: duration('P1M2DT3.5S'), p: point({x: 1, y: 2}),
            g: point({latitude: 1, longitude: 2, height: 3}), dl: [date('2026-01-02')]})""",
        "CREATE ({only: 'properties', `line\r`: 1, `line\n`: 2}), ()",
        """MATCH (a:Person), (b:Person) WHERE a.id + 1 = b.id
           CREATE (a)-[:KNOWS {how: 'well', since: date('2020-01-01')}]->(b)""",
        "MATCH (a:Person {id: 1}) CREATE (a)-[:`odd type` {x: 0.1}]->(a)",
        "MATCH (a:Person {id: 1}), (b:Person {id: 2}) CREATE (a)-[:KNOWS]->(b), (a)-[:KNOWS]->(b)",
    ):
        db.execute(statement).consume()


def canonical_graph(db: Any) -> dict[str, Any]:
    """Return the graph without ids. Equal results imply equal graphs if all nodes have distinct content."""

    def key(labels: list[str], properties: dict[str, Any]) -> str:
        plain = {name: encode(value) for name, value in properties.items()}
        return json.dumps([sorted(labels), plain], sort_keys=True)

    nodes = [
        key(labels, p) for labels, p in db.execute("MATCH (n) RETURN labels(n), properties(n)")
    ]
    relationships = [
        (key(sl, sp), type, key([], p), key(el, ep))
        for sl, sp, type, p, el, ep in db.execute(
            "MATCH (s)-[r]->(e) RETURN labels(s), properties(s), type(r), properties(r), labels(e), properties(e)"
        )
    ]
    schema = [
        *db.execute("SHOW CONSTRAINTS YIELD createStatement RETURN createStatement").value(),
        *db.execute(
            "SHOW INDEXES YIELD createStatement, type, owningConstraint"
            " WHERE type <> 'LOOKUP' AND owningConstraint IS NULL RETURN createStatement"
        ).value(),
    ]
    return {
        "nodes": sorted(nodes),
        "relationships": sorted(relationships),
        "schema": sorted(schema),
    }


def canonical_graph_of(path: Any) -> dict[str, Any]:
    with samyama.open(path) as db:
        return canonical_graph(db)
