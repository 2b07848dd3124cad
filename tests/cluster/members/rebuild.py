"""Replaces a follower that lost its disk, with a large graph and under write load.

    python -m tests.cluster.members.rebuild --nodes 1000000 --relationships 3000000 --json rebuild.json

All three nodes have purged their logs, so recovery needs a snapshot. Light clients send about a thousand writes per
second and record each latency. A follower is killed and wiped, and `samyama cluster replace` adds an empty node with
a new id. The report gives the rebuild time, and write latency before and during it. Nodes build their own periodic
snapshots throughout. At the end, every acknowledged write must exist and all graphs must be equal.
"""

import shutil
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from subprocess import CompletedProcess

import click
import msgspec
from tests.cluster.chaos.writers import LightClients, Write, WriterSpecification
from tests.cluster.log.snapshots import Latencies, load_graph
from tests.support.command import cluster_command
from tests.support.reports import write_report

from samyama.testing import Cluster, Worker, wait_until
from samyama.testing.bolt import BoltConnection

__all__ = ["RebuildReport", "rebuild"]

CLIENTS = 8
#: Per client, for a total of about a thousand writes per second.
PAUSE_MS = 4.0
_POLL_INTERVAL_S = 0.05


@dataclass(frozen=True, slots=True)
class RebuildReport:
    nodes: int
    relationships: int
    snapshot_bytes: int
    #: From the start of the new node's process until it votes and the old one is removed.
    rebuilt_s: float
    #: The part of that time from the first snapshot chunk until the snapshot is installed.
    streamed_s: float
    writes_per_s: float
    before: Latencies
    during: Latencies
    unknown: int

    def lines(self) -> Iterator[str]:
        yield f"{self.nodes} nodes, {self.relationships} relationships; a snapshot of {self.snapshot_bytes >> 20} MiB"
        yield (
            f"rebuilt in {self.rebuilt_s:.1f} s, {self.streamed_s:.1f} s of them by the snapshot,"
            f" under {self.writes_per_s:.0f} writes/s"
        )
        yield f"before:    {self.before}"
        yield f"during:    {self.during}"
        yield f"writes whose outcome was not known: {self.unknown}"


def rebuild(nodes: int, relationships: int, *, before_s: float, every: int) -> RebuildReport:
    """``every`` is each node's snapshot interval in entries.

    Raises: AssertionError: something acknowledged is lost, the graphs differ, or no snapshot was streamed.
    """
    with Cluster(
        3, spares=1, settings={"raft": {"snapshot_log_entries": every, "snapshot_log_percent": 0}}
    ) as cluster:
        load_graph(cluster.leader(), nodes, relationships)
        _compact_logs(cluster)
        lost = cluster.followers()[0]
        clients = LightClients(
            [node.bolt for node in cluster if node is not lost], CLIENTS, PAUSE_MS
        )
        specification = WriterSpecification({"light": clients})
        with Worker("tests.cluster.chaos.writers", msgspec.to_builtins(specification)) as worker:
            worker.wait_for("acknowledged", more=100)
            time.sleep(before_s)
            lost.kill()
            shutil.rmtree(lost.directory / "data")
            started = time.monotonic_ns()
            new = cluster.start_spare()
            with ThreadPoolExecutor(1) as thread:
                command = ("replace", str(lost.id), new.http, cluster.leader().http)
                future = thread.submit(cluster_command, *command)
                sizes, streamed_s = _watch_streaming(cluster, new.id, future)
            ended = time.monotonic_ns()
            assert future.result().returncode == 0, future.result().stdout + future.result().stderr
            worker.wait_for("acknowledged", more=100)
            writes = msgspec.convert(worker.stop()["writes"], list[Write])
        cluster.refresh_members()
        assert lost not in cluster.nodes
        assert sizes, "expected a rebuild from a snapshot"
        cluster.wait_converged(timeout_s=60)
        acknowledged = [write for write in writes if write.outcome == "acknowledged"]
        _check_writes(cluster.node(new.id).bolt, writes)
        assert not cluster.panics()
        status = new.status()
    duration_s = (
        max(w.returned_ns for w in acknowledged) - min(w.called_ns for w in acknowledged)
    ) / 1e9
    return RebuildReport(
        status.nodes - len(acknowledged),
        status.relationships,
        max(sizes),
        (ended - started) / 1e9,
        streamed_s,
        len(acknowledged) / duration_s,
        Latencies.of([write for write in acknowledged if write.returned_ns < started]),
        Latencies.of([w for w in acknowledged if w.called_ns < ended and w.returned_ns >= started]),
        sum(write.outcome == "unknown" for write in writes),
    )


def _compact_logs(cluster: Cluster) -> None:
    """Write until every node has a snapshot, and none the whole log."""
    with BoltConnection(cluster.leader().bolt) as connection:

        def all_purged() -> bool:
            for _ in range(200):
                connection.run("MATCH (p:P {i: 0}) SET p.count = coalesce(p.count, 0) + 1")
            return all(status.purged_index > 0 for status in cluster.statuses().values())

        wait_until("snapshots, and logs that begin after them", all_purged, 300)


def _watch_streaming(
    cluster: Cluster, id: int, command: Future[CompletedProcess[str]]
) -> tuple[set[int], float]:
    """Watch the leader until the command finishes. Returns: the snapshot sizes and the streaming time."""
    sizes: set[int] = set()
    seen: list[float] = []
    while not command.done():
        for status in cluster.statuses().values():
            for member in status.members:
                if member.id == id and member.snapshot_bytes is not None:
                    sizes.add(member.snapshot_bytes[1])
                    seen.append(time.monotonic())
        time.sleep(_POLL_INTERVAL_S)
    return sizes, seen[-1] - seen[0] if seen else 0.0


def _check_writes(bolt: str, writes: list[Write]) -> None:
    query = "CALL { MATCH (w:W) RETURN w.serial AS serial } RETURN collect(serial) AS serials"
    with BoltConnection(bolt) as connection:
        stored = connection.run(query).value
    assert len(stored) == len(set(stored)), "a write was duplicated"
    missing = {write.serial for write in writes if write.outcome == "acknowledged"} - set(stored)
    assert not missing, f"lost acknowledged writes: {sorted(missing)[:20]}"


@click.command()
@click.option("--nodes", default=1_000_000, show_default=True)
@click.option("--relationships", default=3_000_000, show_default=True)
@click.option(
    "--before", "before_s", default=40.0, show_default=True, help="Seconds of writing before it."
)
@click.option("--every", default=20_000, show_default=True, help="Entries between snapshots.")
@click.option("--json", "json_file", type=click.Path(path_type=Path), help="JSON report file.")
def main(
    nodes: int, relationships: int, before_s: float, every: int, json_file: Path | None
) -> None:
    """Replace a follower that has lost a large graph, while clients write."""
    report = rebuild(nodes, relationships, before_s=before_s, every=every)
    for line in report.lines():
        click.echo(line)
    if json_file is not None:
        write_report(json_file, report)


if __name__ == "__main__":
    main()
