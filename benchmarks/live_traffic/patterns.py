"""Typical application transactions."""

import random
from dataclasses import dataclass

import neo4j

__all__ = ["KEYS", "PATTERNS", "Pattern"]

KEYS = 100


@dataclass(frozen=True)
class Pattern:
    """A transaction. Its steps get ``$number``, ``$worker``, two random keys ``$a < $b``, and all earlier columns."""

    name: str
    setup: tuple[str, ...]
    steps: tuple[str, ...]
    #: Returns the number of commits, if they were serializable.
    applied: str
    #: Whether concurrent transactions change what the others have returned to their clients.
    has_conflict: bool = False
    #: The arrival rate at which latency is measured.
    rate_per_s: float = 150

    def run(self, transaction: neo4j.ManagedTransaction, worker: int, number: int) -> None:
        a, b = sorted(random.Random(number).sample(range(KEYS), 2))
        parameters = {"worker": worker, "number": number, "a": a, "b": b}
        for step in self.steps:
            for record in transaction.run(step, parameters):
                parameters |= record.data()


_COUNTERS = (
    "CREATE CONSTRAINT FOR (c:Counter) REQUIRE c.id IS UNIQUE",
    f"UNWIND range(0, {KEYS - 1}) AS id CREATE (:Counter {{id: id, name: 'counter', n: 0}})",
)
_UNIQUE_TAGS = ("CREATE CONSTRAINT FOR (t:Tag) REQUIRE t.id IS UNIQUE",)

PATTERNS = (
    Pattern(
        "read name, increment",
        setup=_COUNTERS,
        steps=(
            "MATCH (c:Counter {id: 0}) RETURN c.name",
            "MATCH (c:Counter {id: 0}) SET c.n = c.n + 1",
        ),
        applied="MATCH (c:Counter) RETURN sum(c.n)",
    ),
    Pattern(
        "add child, stamp parent",
        setup=_COUNTERS,
        steps=(
            "MATCH (c:Counter {id: 0}) CREATE (c)-[:HAS]->(:Child)",
            "MATCH (c:Counter {id: 0}) SET c.stamp = $number",
        ),
        applied="RETURN COUNT { (:Child) }",
    ),
    Pattern(
        "read, update, no index",
        setup=_COUNTERS[1:],
        steps=(
            "MATCH (c:Counter {id: $worker}) RETURN c.n AS n",
            "MATCH (c:Counter {id: $worker}) SET c.n = $n + 1",
        ),
        applied="MATCH (c:Counter) RETURN sum(c.n)",
    ),
    Pattern(
        "purge empty range, insert",
        setup=("CREATE INDEX FOR (e:Event) ON (e.at)",),
        steps=("MATCH (e:Event) WHERE e.at < 0 DELETE e", "CREATE (:Event {at: $number})"),
        applied="RETURN COUNT { (:Event) }",
    ),
    Pattern(
        "lock, read, write",
        # The key must exist for Neo4j to lock.
        setup=(*_COUNTERS, "CREATE ({lock: true})"),
        steps=(
            "MATCH (c:Counter {id: 0}) REMOVE c.lock",
            "MATCH (c:Counter {id: 0}) RETURN c.n AS n",
            "MATCH (c:Counter {id: 0}) SET c.n = $n + 1",
        ),
        applied="MATCH (c:Counter) RETURN sum(c.n)",
    ),
    Pattern(
        "sum 70,000, create",
        setup=("UNWIND range(1, 70000) AS i CREATE (:Sale {amount: i})",),
        steps=("MATCH (s:Sale) RETURN sum(s.amount) AS total", "CREATE (:Report {total: $total})"),
        applied="RETURN COUNT { (:Report) }",
        rate_per_s=10,
    ),
    Pattern(
        "MERGE, constraint",
        setup=_UNIQUE_TAGS,
        steps=("MERGE (t:Tag {id: $a}) SET t.n = coalesce(t.n, 0) + 1",),
        applied="MATCH (t:Tag) RETURN sum(t.n)",
    ),
    Pattern(
        "MERGE, no constraint",
        setup=(),
        steps=("MERGE (t:Tag {id: $a}) SET t.n = coalesce(t.n, 0) + 1",),
        applied="MATCH (t:Tag) RETURN sum(t.n)",
    ),
    Pattern(
        "MERGE batches of 2,000",
        setup=_UNIQUE_TAGS,
        steps=("UNWIND range(1, 2000) AS i MERGE (:Tag {id: 2000 * $number + i})",),
        applied="RETURN COUNT { (:Tag) } / 2000.0",
        rate_per_s=5,
    ),
    Pattern(
        "atomic import, 20 statements",
        setup=(),
        steps=20 * ("UNWIND range(1, 200) AS i CREATE (:Row {batch: $number})",),
        applied="RETURN COUNT { (:Row) } / 4000.0",
        rate_per_s=5,
    ),
    Pattern(
        "count children, add one",
        setup=_COUNTERS,
        steps=(
            "MATCH (c:Counter {id: 0}) RETURN COUNT { (c)-[:HAS]->() } AS n",
            "MATCH (c:Counter {id: 0}) CREATE (c)-[:HAS]->(:Child {position: $n})",
        ),
        applied="MATCH (c:Child) RETURN count(DISTINCT c.position)",
        has_conflict=True,
    ),
    Pattern(
        "job queue",
        setup=(
            "CREATE INDEX FOR (j:Job) ON (j.due)",
            "UNWIND range(1, 50000) AS i CREATE (:Job {due: i})",
        ),
        steps=(
            "MATCH (j:Job) WHERE j.due > 0 RETURN elementId(j) AS id ORDER BY j.due LIMIT 1",
            "MATCH (j) WHERE elementId(j) = $id SET j:Done REMOVE j.due",
        ),
        applied="RETURN COUNT { (:Done) }",
        has_conflict=True,
    ),
    Pattern(
        "bank transfer",
        setup=_COUNTERS,
        steps=(
            "MATCH (a:Counter {id: $a}), (b:Counter {id: $b}) RETURN a.n AS source, b.n AS target",
            "MATCH (a:Counter {id: $a}) SET a.n = $source - 1",
            "MATCH (b:Counter {id: $b}) SET b.n = $target + 2",
        ),
        applied="MATCH (c:Counter) RETURN sum(c.n)",
        has_conflict=True,
    ),
)
