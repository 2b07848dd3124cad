"""Measures write latency on a large graph while snapshots are built.

    python -m tests.cluster.log.snapshots --nodes 1000000 --relationships 3000000 --json snapshots.json

Light clients send about a thousand writes per second and record each latency. A watcher polls the directory every 10
ms; an unfinished file means that a snapshot is being built. Writes that overlap a build are compared with the rest.
At the end, all writes are counted in the graph, and ``samyama._ops.inspect`` reads the newest snapshot and
recomputes its fingerprint.
"""

import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import click
import msgspec
from tests.cluster.chaos.writers import LightClients, Write, WriterSpecification
from tests.cluster.retries import run_with_retries
from tests.support.reports import write_report

from samyama._ops.inspect import open_snapshot, snapshot_files
from samyama.testing import Cluster, Node, Worker
from samyama.testing.bolt import BoltConnection

__all__ = ["Latencies", "SnapshotReport", "campaign", "load_graph"]

BATCH = 20_000
CLIENTS = 7
#: Per client, for a total of about a thousand writes per second.
PAUSE_MS = 4.0
SLOW_MS = 50.0
NODES = "UNWIND range($from, $until - 1) AS i CREATE (:P {i: i, name: 'person ' + toString(i)})"
RELATIONSHIPS = (
    "UNWIND range($from, $until - 1) AS i MATCH (a:P {i: i % $nodes}), (b:P {i: (i * 7919 + 13) % $nodes}) "
    "CREATE (a)-[:KNOWS {since: i}]->(b)"
)


@dataclass(frozen=True, slots=True)
class Latencies:
    """In milliseconds."""

    writes: int
    median: float
    p99: float
    p999: float
    worst: float
    slow: int

    @classmethod
    def of(cls, writes: Sequence[Write]) -> Latencies:
        times = sorted((write.returned_ns - write.called_ns) / 1e6 for write in writes) or [0.0]

        def percentile(quantile: float) -> float:
            return round(times[min(int(len(times) * quantile), len(times) - 1)], 2)

        slow = sum(duration > SLOW_MS for duration in times)
        return cls(
            len(writes), percentile(0.5), percentile(0.99), percentile(0.999), percentile(1), slow
        )

    def __str__(self) -> str:
        return (
            f"{self.writes} writes, median {self.median:.2f} ms, P99 {self.p99:.2f}, P99.9 {self.p999:.2f}, "
            f"worst {self.worst:.2f}; {self.slow} slower than {SLOW_MS:.0f} ms"
        )


@dataclass(frozen=True, slots=True)
class SnapshotReport:
    nodes: int
    relationships: int
    load_s: float
    #: The build time of each snapshot.
    snapshots_s: list[float]
    snapshot_bytes: int
    writes_per_s: float
    during: Latencies
    between: Latencies

    def lines(self) -> Iterator[str]:
        yield f"{self.nodes} nodes, {self.relationships} relationships, loaded in {self.load_s:.0f} s"
        times = ", ".join(f"{duration:.2f}" for duration in self.snapshots_s)
        yield f"{len(self.snapshots_s)} snapshots of {self.snapshot_bytes >> 20} MiB, in seconds: {times}"
        yield f"{self.writes_per_s:.0f} writes/s"
        yield f"while a snapshot is built: {self.during}"
        yield f"otherwise:                 {self.between}"


def campaign(nodes: int, relationships: int, *, seconds: float, every: int) -> SnapshotReport:
    """``every`` is the snapshot interval in entries. Raises: AssertionError: data was lost or is inconsistent."""
    with Cluster(
        1, settings={"raft": {"snapshot_log_entries": every, "snapshot_log_percent": 0}}
    ) as cluster:
        node = cluster.nodes[0]
        started = time.monotonic()
        load_graph(node, nodes, relationships)
        load_s = time.monotonic() - started
        _settle(node)
        writes, built = _write(node, seconds)
        _settle(node)
        acknowledged = [write for write in writes if write.outcome == "acknowledged"]
        assert len(acknowledged) == len(writes), "a write failed without a fault"
        with BoltConnection(node.bolt) as connection:
            stored = connection.run("MATCH (w:W) RETURN count(w)").value
        assert stored == len(acknowledged), f"{len(acknowledged)} acknowledged, {stored} stored"
        newest = snapshot_files(node.directory / "data/groups/1/snapshots")[0]
        with open_snapshot(newest) as snapshot:
            snapshot.scan()
        size = newest.stat().st_size
        status = node.status()
    during, between = _split(writes, built)
    duration_s = (writes[-1].returned_ns - writes[0].called_ns) / 1e9
    return SnapshotReport(
        status.nodes - stored,
        status.relationships,
        load_s,
        [round(end - start, 2) for start, end in built],
        size,
        len(writes) / duration_s,
        Latencies.of(during),
        Latencies.of(between),
    )


def load_graph(node: Node, nodes: int, relationships: int) -> None:
    """Load the nodes and relationships over Bolt."""
    with BoltConnection(node.bolt) as connection:
        connection.run("CREATE INDEX FOR (p:P) ON (p.i)")
        for query, total in ((NODES, nodes), (RELATIONSHIPS, relationships)):
            for start in range(0, total, BATCH):
                until = min(start + BATCH, total)
                parameters = {"from": start, "until": until, "nodes": nodes}
                run_with_retries(connection, query, parameters)


def _is_building(node: Node) -> bool:
    return any((node.directory / "data/groups/1/snapshots").glob("*.tmp"))


def _settle(node: Node) -> None:
    """Wait until no snapshot has been in progress for a second."""
    quiet_since = time.monotonic()
    while time.monotonic() < quiet_since + 1:
        if _is_building(node):
            quiet_since = time.monotonic()
        time.sleep(0.01)


def _write(node: Node, seconds: float) -> tuple[list[Write], list[tuple[float, float]]]:
    """Returns: the writes, and the intervals in which snapshots were built (``time.monotonic``)."""
    clients = LightClients([node.bolt], CLIENTS, PAUSE_MS)
    specification = WriterSpecification({"light": clients})
    built: list[tuple[float, float]] = []
    with Worker("tests.cluster.chaos.writers", msgspec.to_builtins(specification)) as worker:
        worker.wait_for("acknowledged", more=100)
        until, since = time.monotonic() + seconds, None
        # On a slow machine the first snapshot starts later than that.
        while (now := time.monotonic()) < until or since is not None or not built:
            is_building = _is_building(node)
            if is_building and since is None:
                since = now
            elif not is_building and since is not None:
                built.append((since, now))
                since = None
            time.sleep(0.01)
        writes = msgspec.convert(worker.stop()["writes"], list[Write])
    return sorted(writes, key=lambda write: write.called_ns), built


def _split(
    writes: Sequence[Write], built: Sequence[tuple[float, float]]
) -> tuple[list[Write], list[Write]]:
    # A snapshot starts slightly before its file appears, and ends slightly after.
    margin = 0.05
    times = [((start - margin) * 1e9, (end + margin) * 1e9) for start, end in built]
    during: list[Write] = []
    between: list[Write] = []
    for write in writes:
        overlaps = any(write.called_ns < end and write.returned_ns > start for start, end in times)
        (during if overlaps else between).append(write)
    return during, between


@click.command()
@click.option("--nodes", default=1_000_000, show_default=True)
@click.option("--relationships", default=3_000_000, show_default=True)
@click.option("--seconds", default=60.0, show_default=True, help="Duration of the write load.")
@click.option("--every", default=10_000, show_default=True, help="Entries between snapshots.")
@click.option("--json", "json_file", type=click.Path(path_type=Path), help="JSON report file.")
def main(
    nodes: int, relationships: int, seconds: float, every: int, json_file: Path | None
) -> None:
    """Write at a steady rate while snapshots of a large graph are built."""
    report = campaign(nodes, relationships, seconds=seconds, every=every)
    for line in report.lines():
        click.echo(line)
    if json_file is not None:
        write_report(json_file, report)
    if not report.snapshots_s:
        click.echo("inconclusive: no snapshot was built", err=True)
        sys.exit(1)


if __name__ == "__main__":
    main()
