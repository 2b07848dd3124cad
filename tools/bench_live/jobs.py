"""Maintenance jobs, the graph on which they run in this order, and the unrelated traffic beside them."""

from __future__ import annotations

from tools.bench_live.patterns import KEYS, Pattern

__all__ = ["JOBS", "traffic"]

_BATCHES = "IN TRANSACTIONS OF 10000 ROWS"

JOBS = {
    "range index": "CREATE INDEX by_score FOR (p:Person) ON (p.score)",
    "text index": "CREATE TEXT INDEX FOR (p:Person) ON (p.name)",
    "full-text index": "CREATE FULLTEXT INDEX names FOR (p:Person) ON EACH [p.name]",
    "point index": "CREATE POINT INDEX FOR (p:Person) ON (p.home)",
    "uniqueness constraint": "CREATE CONSTRAINT FOR (p:Person) REQUIRE p.id IS UNIQUE",
    "drop index": "DROP INDEX by_score IF EXISTS",
    "aggregation": "MATCH (p:Person)-[:IN]->() WITH p.score AS score, count(*) AS n"
    " CREATE (:Summary {score: score, n: n})",
    "backfill in batches": f"MATCH (p:Person) CALL (p) {{ SET p.version = 1 }} {_BATCHES}",
    "atomic backfill": "MATCH (p:Person) SET p.version = 2",
    "delete a hub": "MATCH (h:Hub) DETACH DELETE h",
    "purge in batches": f"MATCH (p:Person) WHERE p.score < 18 CALL (p) {{ DETACH DELETE p }} {_BATCHES}",
}


def traffic(nodes: int) -> Pattern:
    person = "(:Person {id: id, name: 'person ' + id, score: id % 72, home: point({x: id % 997, y: id % 991})})"
    return Pattern(
        "orders",
        setup=(
            "CREATE CONSTRAINT FOR (c:Customer) REQUIRE c.id IS UNIQUE",
            f"CREATE (:Hub) FOREACH (id IN range(0, {KEYS - 1}) | CREATE (:Customer {{id: id}}))",
            f"MATCH (h:Hub) UNWIND range(1, {nodes}) AS id CALL (h, id) {{ CREATE {person}-[:IN]->(h) }} {_BATCHES}",
        ),
        steps=("MATCH (c:Customer {id: $a}) SET c.last = $number CREATE (c)-[:PLACED]->(:Order)",),
        applied="RETURN COUNT { (:Order) }",
        rate_per_s=100,
    )
