"""Measures bulk writes, graph memory, startup from a snapshot, and bulk deletion.

CPU times cover the whole server process, so they include Bolt, the log and snapshots. Rates use wall
time, with one client that waits for each statement.
"""

import os
import random
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import click

import samyama
from samyama import connect
from samyama.testing import Cluster
from samyama.testing.node import Node, wait_until

__all__ = ["memory_bytes", "Measurement", "measure_memory", "measure_node", "measure_sizes"]

INDEX = "CREATE INDEX FOR (p:Person) ON (p.id)"
NODES = "UNWIND $rows AS row CREATE (:Person {id: row.id, name: row.name, age: row.age})"
RELATIONSHIPS = "UNWIND $rows AS row MATCH (a:Person {id: row.a}), (b:Person {id: row.b}) CREATE (a)-[:KNOWS]->(b)"
#: A transaction may have four million changes, so a large graph needs several statements.
DELETE = "MATCH (n) WITH n LIMIT 500000 DETACH DELETE n"
RELATIONSHIPS_PER_NODE = 3.2
TIMEOUT_S = 600

UNWIND_RANGE = "UNWIND range($first, $last) AS i "
EACH_NODE = UNWIND_RANGE + "MATCH (p:Person) WHERE id(p) = i "
LINK = (
    EACH_NODE + "UNWIND range(1, {}) AS k WITH p, toInteger(rand() * $nodes) AS other "
    "MATCH (q:ById {{id: other}}) CREATE (p)-[:KNOWS]->(q)"
)
#: The name of each part, how many of it a node gets, and the statement that adds it.
PARTS = (
    ("a node with one label", 1, UNWIND_RANGE + "CREATE (:Person)"),
    ("a number", 2, EACH_NODE + "SET p.id = i, p.score = i / 7.0"),
    ("a date", 1, EACH_NODE + "SET p.day = date()"),
    ("a string of 20 characters", 1, EACH_NODE + "SET p.name = 'the person' + (1000000000 + i)"),
    ("one of 1,000 repeated strings", 1, EACH_NODE + "SET p.city = 'the town number ' + i % 1000"),
    ("an index entry for a number", 1, EACH_NODE + "SET p:ById"),
    ("an index entry for a string", 1, EACH_NODE + "SET p:ByName"),
    ("each of the first 3 relationships of a node", 3, LINK.format(3)),
    ("each of the next 7 relationships", 7, LINK.format(7)),
)

Row = dict[str, int | str]


class Measurement(NamedTuple):
    name: str
    value: float
    unit: str


def measure_memory(nodes: int) -> Iterator[Measurement]:
    """Yield the memory growth for each part of a graph. The database has no log, which would distort it."""
    with samyama.open() as database:
        database.execute_query("CREATE INDEX FOR (p:ById) ON (p.id)")
        database.execute_query("CREATE INDEX FOR (p:ByName) ON (p.name)")
        for name, count, statement in PARTS:
            # The first run has no rows. It keeps the memory of the compiler out of the measurement.
            database.execute_query(statement, first=0, last=-1, nodes=nodes)
            before, step = memory_bytes(os.getpid(), "VmRSS"), 200 // count
            for first in range(0, nodes, step):
                database.execute_query(
                    statement, first=first, last=min(first + step, nodes) - 1, nodes=nodes
                )
            growth = memory_bytes(os.getpid(), "VmRSS") - before
            yield Measurement(f"memory: {name}", growth / (nodes * count), "bytes")


def measure_sizes(nodes: int, batch: int) -> Iterator[Measurement]:
    """Yield the cost of a relationship in graphs of a hundredth and a tenth of the size."""
    for size in (nodes // 100, nodes // 10):
        with Cluster(1) as cluster:
            yield from _fill(cluster.leader(), size, batch)


def measure_node(nodes: int, batch: int) -> Iterator[Measurement]:
    """Fill a server, start it from a snapshot, and delete everything."""
    with Cluster(1) as cluster:
        node = cluster.leader()
        empty_bytes, empty_s = memory_bytes(node.pid, "VmRSS"), _cpu_s(node)

        def memory(name: str, field: str) -> Measurement:
            return Measurement(
                f"memory: {name}",
                (memory_bytes(node.pid, field) - empty_bytes) / nodes,
                "bytes per node",
            )

        yield from _fill(node, nodes, batch)
        yield Measurement("creating the graph", _cpu_s(node) - empty_s, "s of CPU")
        yield memory("peak during creation, with the log", "VmHWM")
        _take_snapshot(cluster, node)
        node.stop()
        started = time.perf_counter()
        node.restart(TIMEOUT_S)
        start_s = time.perf_counter() - started
        yield Measurement("startup without a graph", empty_s, "s of CPU")
        yield Measurement("startup from a snapshot", start_s, "s of wall time")
        yield Measurement("startup from a snapshot", _cpu_s(node), "s of CPU")
        yield memory("peak during that startup", "VmHWM")
        before_s = _cpu_s(node)
        with _connect(node) as session:
            while node.status().nodes:
                session.run(DELETE).consume()
        yield Measurement("deleting the graph", _cpu_s(node) - before_s, "s of CPU")


def _fill(node: Node, nodes: int, batch: int) -> Iterator[Measurement]:
    """Create nodes with three properties and an index, then relationships between random nodes."""
    pick, relationships = random.Random(0).randrange, round(nodes * RELATIONSHIPS_PER_NODE)
    loads: list[tuple[str, str, int, Callable[[int], Row]]] = [
        ("nodes", NODES, nodes, lambda i: {"id": i, "name": f"person {i}", "age": i % 90}),
        (
            "relationships",
            RELATIONSHIPS,
            relationships,
            lambda _: {"a": pick(nodes), "b": pick(nodes)},
        ),
    ]
    with _connect(node) as session:
        session.run(INDEX).consume()
        for kind, statement, count, row in loads:
            session.run(statement, rows=[]).consume()
            before_s, waited_s = _cpu_s(node), 0.0
            for first in range(0, count, batch):
                rows = [row(i) for i in range(first, min(first + batch, count))]
                started = time.perf_counter()
                session.run(statement, rows=rows).consume()
                waited_s += time.perf_counter() - started
            name = f"a graph of {nodes:,} nodes: creating {kind}"
            yield Measurement(name, (_cpu_s(node) - before_s) / count * 1e6, "µs of CPU each")
            yield Measurement(name, count / waited_s, "per second")
    status = node.status()
    if (status.nodes, status.relationships) != (nodes, relationships):
        raise RuntimeError(
            f"the graph has {status.nodes} nodes and {status.relationships} relationships"
        )


def _take_snapshot(cluster: Cluster, node: Node) -> None:
    """Restart the node so that it puts its whole log into a snapshot. The next start has the usual settings."""
    applied = node.status().applied_index
    cluster.settings["raft"] = {"snapshot_log_entries": 1, "snapshot_log_percent": 0}
    cluster.write_config(node)
    node.restart(TIMEOUT_S)
    with _connect(node) as session:
        session.run("CREATE (n) DELETE n").consume()
    wait_until("a snapshot", lambda: (node.status().snapshot_index or 0) >= applied, TIMEOUT_S)
    del cluster.settings["raft"]
    cluster.write_config(node)


@contextmanager
def _connect(node: Node) -> Iterator[samyama.Session]:
    with connect(node.bolt_uri) as remote:
        yield remote.session()


def _cpu_s(node: Node) -> float:
    """Return the CPU time of a node, including threads that have exited."""
    fields = Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_bytes(pid: int | None, field: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().partition(f"{field}:")[2].split()[0]) * 1024


@click.command()
@click.option("--nodes", default=1_000_000, show_default=True, type=click.IntRange(1_000))
@click.option(
    "--batch",
    default=10_000,
    show_default=True,
    type=click.IntRange(1),
    help="Rows in one statement.",
)
@click.option(
    "--only",
    type=click.Choice(["memory", "sizes", "node"]),
    help="Measure only the memory by part, the cost of a relationship by graph size, or the lifecycle of one node.",
)
def main(nodes: int, batch: int, only: str | None) -> None:
    """Measure bulk writes, memory, startup, and the deletion of a graph with 3.2 relationships per node."""
    parts = {
        "memory": measure_memory(nodes),
        "sizes": measure_sizes(nodes, batch),
        "node": measure_node(nodes, batch),
    }
    for part in [only] if only else parts:
        for measurement in parts[part]:
            click.echo(f"{measurement.name:68} {measurement.value:12,.2f} {measurement.unit}")


if __name__ == "__main__":
    main()
