"""Maintenance jobs in execution order, their graph, and the concurrent traffic."""

import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass

import neo4j

from benchmarks.live_traffic.load import execute
from benchmarks.live_traffic.patterns import KEYS, Pattern
from samyama.testing import Cluster

__all__ = ["JOBS", "ORDERS", "SIGNUPS", "Job", "back_up", "graph"]

_BATCHES = "IN TRANSACTIONS OF 10000 ROWS"
_PERSON = "(:Person {id: id, name: 'person ' + id, score: id % 72, home: point({x: id % 997, y: id % 991})})"
_TIMEOUT_S = 3_600

ORDERS = Pattern(
    "orders",
    setup=(),
    steps=("MATCH (c:Customer {id: $a}) SET c.last = $number CREATE (c)-[:PLACED]->(:Order)",),
    applied="RETURN COUNT { (:Order) }",
    rate_per_s=100,
)
#: Writes the label and the keys that are being indexed.
SIGNUPS = Pattern(
    "signups",
    setup=(),
    steps=(f"WITH -1 - $number AS id CREATE {_PERSON}",),
    applied="RETURN COUNT { (p:Person WHERE p.id < 0) }",
    rate_per_s=100,
)


@dataclass(frozen=True)
class Job:
    name: str
    #: Statements that can be repeated, separated by semicolons, or an operation on the cluster.
    action: str | Callable[[Cluster], object]
    traffic: Pattern = ORDERS
    #: Whether Neo4j's Community Edition can run it.
    in_neo4j: bool = True

    def run(self, driver: neo4j.Driver, cluster: Cluster | None) -> None:
        if isinstance(self.action, str):
            execute(driver, *self.action.split(";"), f"CALL db.awaitIndexes({_TIMEOUT_S})")
        elif cluster is not None:
            self.action(cluster)


def graph(nodes: int, degree: int) -> tuple[str, ...]:
    """Return the statements that create the graph. Every twentieth person is linked to the hub."""
    return (
        "CREATE CONSTRAINT FOR (c:Customer) REQUIRE c.id IS UNIQUE",
        f"CREATE (:Hub) FOREACH (id IN range(0, {KEYS - 1}) | CREATE (:Customer {{id: id}}))",
        f"""MATCH (h:Hub) UNWIND range(0, {nodes - 1}, 1000) AS first CALL (h, first) {{
            UNWIND range(first, first + 999) AS id CREATE (p{_PERSON[1:]}
            WITH collect(p) AS people UNWIND range(0, 999) AS i WITH people, i, people[i] AS p
            FOREACH (q IN [k IN range(1, {degree}) | people[(i + 37 * k) % 1000]] | CREATE (p)-[:KNOWS]->(q))
            WITH p, i WHERE i % 20 = 0 CREATE (p)-[:IN]->(h)
            WITH p, i WHERE i % 200 = 0 SET p.embedding = [k IN range(1, 32) | sin(k * p.id + 1)]
        }} IN TRANSACTIONS OF 10 ROWS""",
    )


def _snapshot(cluster: Cluster) -> None:
    """Grow the log until the leader has written a snapshot."""
    leader = cluster.leader()
    before = leader.status().snapshot_index
    with cluster.driver() as driver:
        while leader.status().snapshot_index == before:
            driver.execute_query("MERGE (f:Filler) SET f.text = $text + rand()", text="x" * 200_000)


def back_up(cluster: Cluster, directory: str) -> None:
    command = ["-m", "samyama", "backup", cluster.uri, "--to", f"{directory}/backup"]
    subprocess.run([sys.executable, *command], check=True, stdout=subprocess.DEVNULL)


def _backup(cluster: Cluster) -> None:
    # It is deleted with the cluster, because deleting it is not part of the job.
    back_up(cluster, tempfile.mkdtemp(dir=cluster.directory))


def _add_member(cluster: Cluster) -> None:
    cluster.join(timeout_s=_TIMEOUT_S)


def _schema(name: str, kind: str, tail: str, *, in_neo4j: bool = True) -> Job:
    return Job(
        name, f"CREATE {kind} `{name}` IF NOT EXISTS FOR (p:Person) {tail}", SIGNUPS, in_neo4j
    )


JOBS = (
    _schema("range index", "INDEX", "ON p.score"),
    _schema("text index", "TEXT INDEX", "ON p.name"),
    Job("drop index", "DROP INDEX `text index` IF EXISTS", SIGNUPS),
    _schema("full-text index", "FULLTEXT INDEX", "ON EACH [p.name]"),
    _schema("point index", "POINT INDEX", "ON p.home"),
    _schema("vector index", "VECTOR INDEX", "ON p.embedding"),
    _schema("uniqueness constraint", "CONSTRAINT", "REQUIRE p.id IS UNIQUE"),
    _schema("key constraint", "CONSTRAINT", "REQUIRE p.name IS NODE KEY", in_neo4j=False),
    _schema("existence constraint", "CONSTRAINT", "REQUIRE p.score IS NOT NULL", in_neo4j=False),
    _schema("type constraint", "CONSTRAINT", "REQUIRE p.score IS :: INTEGER", in_neo4j=False),
    Job(
        "aggregation",
        "MATCH (p:Person)-[:KNOWS]->() WITH p.score AS score, count(*) AS n CREATE (:Summary {score: score, n: n})",
    ),
    Job("backfill in batches", f"MATCH (p:Person) CALL (p) {{ SET p.version = 1 }} {_BATCHES}"),
    # A transaction has at most 4,000,000 changes.
    Job("atomic backfill", "MATCH (p:Person) WHERE p.id < 2000000 SET p.version = 2"),
    Job(
        "algorithm write-back",
        "CALL gds.graph.drop('people', false); CALL gds.graph.project('people', 'Person', 'KNOWS');"
        " CALL gds.wcc.write('people', {writeProperty: 'component'}); CALL gds.graph.drop('people')",
        in_neo4j=False,
    ),
    Job("delete a hub", "MATCH (h:Hub) DETACH DELETE h"),
    Job(
        "purge in batches",
        f"MATCH (p:Person) WHERE p.score < 2 CALL (p) {{ DETACH DELETE p }} {_BATCHES}",
    ),
    Job("snapshot", _snapshot, in_neo4j=False),
    Job("backup", _backup, in_neo4j=False),
    Job("add a member", _add_member, in_neo4j=False),
)
