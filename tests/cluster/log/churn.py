"""Compares a database in which many entities were created and deleted with a new one that has the same content.

    python -m tests.cluster.log.churn --entities 50000000

The ids of the old database begin just below 2^32. Its content is written in small parts between the temporary
entities, which have the same label, type and index.
"""

import sys
import time
from collections.abc import Callable
from functools import partial

import click
from benchmarks.bulk import memory_bytes

from samyama._ops.inspect import snapshot_files
from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection

__all__ = ["FIRST_ID", "fill", "snapshot_bytes"]

FIRST_ID = (1 << 32) - 1_000
TIMEOUT_S = 600
REPETITIONS = 7
CONTENT = (
    "UNWIND range($first, $last) AS i CREATE (a:P {i: i, name: 'person ' + i}) WITH a, i"
    " UNWIND [2, 3, 5] AS divisor MATCH (b:P {i: i / divisor}) CREATE (a)-[:KNOWS {since: i}]->(b)"
)
TEMPORARY = (
    "MATCH (b:P {i: 0}) UNWIND range(1, $count) AS i CREATE (:P {i: -i})-[:KNOWS {since: i}]->(b)"
)
DELETE = "MATCH (n:P) WHERE n.i < 0 DETACH DELETE n"
SCANS = {
    "scan of nodes, ms": "MATCH (n) RETURN sum(n.i)",
    "scan of relationships, ms": "MATCH ()-[r]->(b) RETURN sum(r.since + b.i)",
}


def fill(node: Node, nodes: int, entities: int, parts: int) -> None:
    """Write nodes with three relationships each. After each part, create and delete some of the ``entities``."""
    with (
        BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as connection,
        click.progressbar(range(parts), file=sys.stderr) as numbers,
    ):
        connection.run("CREATE INDEX FOR (n:P) ON (n.i)")
        for part in numbers:
            connection.run(
                CONTENT, {"first": part * nodes // parts, "last": (part + 1) * nodes // parts - 1}
            )
            connection.run(TEMPORARY, {"count": entities // parts // 2})
            connection.run(DELETE)


def snapshot_bytes(node: Node) -> int:
    """Overwrite one property until a snapshot has all earlier writes. Return its size."""
    index = node.status().applied_index
    with BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as connection:
        while True:
            files = snapshot_files(node.directory / "data/groups/1/snapshots")
            if files and int(files[0].name.split("-")[1], 16) > index:
                return files[0].stat().st_size
            connection.run(
                "MATCH (n:P {i: 0}) SET n.filler = $filler REMOVE n.filler",
                {"filler": "x" * 100_000},
            )
            time.sleep(0.01)


def _elapsed_ms(work: Callable[[], object]) -> float:
    started = time.perf_counter()
    work()
    return 1_000 * (time.perf_counter() - started)


def _scan_ms(query: str, node: Node) -> float:
    with BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as connection:
        return min(_elapsed_ms(partial(connection.run, query)) for _ in range(REPETITIONS))


def _memory_mb(node: Node) -> float:
    time.sleep(1)  # The allocator returns free memory with a delay.
    return memory_bytes(node.pid, "VmRSS") / 1e6


@click.command(help=__doc__)
@click.option("--entities", default=50_000_000, help="How many are created and deleted.")
@click.option("--nodes", default=1_000_000, help="How many are retained.")
@click.option("--parts", default=1_000, help="The content is written in this many parts.")
def main(entities: int, nodes: int, parts: int) -> None:
    # The history is bounded by its own setting, and would hide other costs of churn.
    settings = {"history": {"bytes_max": 0}}
    with (
        Cluster(1, settings=settings) as new,
        Cluster(1, settings=settings | {"storage": {"entity_id_min": FIRST_ID}}) as old,
    ):
        both = [*new, *old]

        def compare(
            name: str, measure: Callable[[Node], float], repetitions: int = REPETITIONS
        ) -> None:
            rounds = [[*map(measure, both)] for _ in range(repetitions)]
            new_value, old_value = map(min, zip(*rounds, strict=True))
            click.echo(
                f"| {name} | {new_value:.1f} | {old_value:.1f} | {old_value / new_value:.2f} |"
            )

        fill(both[0], nodes, 0, parts)
        fill(both[1], nodes, entities, parts)
        click.echo("| | new | old | ratio |\n| --- | --- | --- | --- |")
        compare("snapshot, MB", lambda node: snapshot_bytes(node) / 1e6, 1)
        compare("resident memory, MB", _memory_mb)
        for name, query in SCANS.items():
            compare(name, partial(_scan_ms, query))
        compare("restart, ms", lambda node: _elapsed_ms(partial(node.restart, TIMEOUT_S)))
        compare("resident memory after it, MB", _memory_mb)


if __name__ == "__main__":
    main()
