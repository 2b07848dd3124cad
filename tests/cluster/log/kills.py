"""Crash recovery: repeatedly kills a node under load with ``kill -9``, and checks that nothing is lost.

    python -m tests.cluster.log.kills --kills 200 --json kills.json

Small segments and frequent snapshots keep the log rotating and purging. Some kills wait for a snapshot write or for
a segment to be created or deleted. The data directory shows what each kill interrupted. After every round, with
writers stopped, three views of the graph are compared: the clients' outcomes, the node's state, and an offline
replay by ``samyama._ops.inspect``.
"""

import random
import shutil
import statistics
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

import click
import msgspec
from tests.cluster.chaos.writers import LightClients, Write, WriterSpecification
from tests.support.reports import write_report

from samyama._ops.inspect import replay, verify
from samyama.testing import Cluster, Node, Timeout, Worker, wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.checkers import SerialsReport, check_serials

__all__ = ["SETTINGS", "Kill", "KillReport", "campaign"]

#: Rotation every hundred writes or so, a snapshot and a purge every sixty entries.
SETTINGS = {
    "storage": {"segment_bytes": 32 * 1024},
    "raft": {"snapshot_log_entries": 60, "snapshot_log_percent": 0},
}
KILLS_PER_ROUND = 10
#: The events that trigger a kill.
TRIGGERS = ("any time", "any time", "a snapshot", "a segment", "a rotation", "a purge")


@dataclass(frozen=True, slots=True)
class Kill:
    """One kill. ``interrupted`` is the work in progress, inferred from the files on disk."""

    trigger: str
    interrupted: str
    restart_ms: float
    torn_bytes: int


@dataclass(slots=True)
class KillReport:
    kills: list[Kill] = field(default_factory=list)
    serials: SerialsReport | None = None
    #: Rounds after which node and reader had the same fingerprint at the same index.
    fingerprints: int = 0
    nodes: int = 0
    snapshots: int = 0
    segments: int = 0

    @property
    def interrupted(self) -> Counter[str]:
        return Counter(kill.interrupted for kill in self.kills)

    @property
    def restarts_ms(self) -> list[float]:
        return sorted(kill.restart_ms for kill in self.kills)

    def lines(self) -> Iterator[str]:
        assert self.serials is not None, "the campaign has not ended"
        times = self.restarts_ms
        yield f"{len(self.kills)} kills: " + ", ".join(
            f"{count} in {kind}" for kind, count in sorted(self.interrupted.items())
        )
        yield (
            f"{self.serials.acknowledged} writes acknowledged, {len(self.serials.lost)} lost, "
            f"{len(self.serials.duplicated)} duplicated; {self.serials.unknown} unknown, of which "
            f"{self.serials.unknown_applied} were applied"
        )
        yield (
            f"restart to ready: median {statistics.median(times):.0f} ms, worst {times[-1]:.0f} ms "
            f"({self.nodes} nodes in the end)"
        )
        yield f"fingerprint of node and reader equal after {self.fingerprints} rounds"


def campaign(
    kills: int,
    seed: int,
    directory: Path | None = None,
    after_round: Callable[[KillReport], None] | None = None,
) -> KillReport:
    """``after_round`` gets the report so far. Raises: AssertionError: something was lost, or the views differ."""
    rng = random.Random(seed)
    report, writes = KillReport(), list[Write]()
    with Cluster(1, settings=SETTINGS, directory=directory) as cluster:
        node = cluster.nodes[0]
        first_serial = 1
        while len(report.kills) < kills:
            count = min(KILLS_PER_ROUND, kills - len(report.kills))
            round_writes = _round(cluster, count, first_serial, rng, report)
            writes += round_writes
            first_serial = 1 + max((write.serial for write in writes), default=first_serial)
            _compare(node, writes, report)
            if after_round is not None:
                after_round(report)
    return report


def _round(
    cluster: Cluster, count: int, first_serial: int, rng: random.Random, report: KillReport
) -> list[Write]:
    node = cluster.nodes[0]
    clients = LightClients([node.bolt], count=3, pause_ms=0.2)
    specification = WriterSpecification({"light": clients}, first_serial)
    with Worker("tests.cluster.chaos.writers", msgspec.to_builtins(specification)) as worker:
        for _ in range(count):
            worker.wait_for("acknowledged", more=rng.randrange(5, 60))
            report.kills.append(_kill(node, rng))
        worker.wait_for("acknowledged", more=5)
        return msgspec.convert(worker.stop()["writes"], list[Write])


def _kill(node: Node, rng: random.Random) -> Kill:
    trigger = rng.choice(TRIGGERS)
    _wait_for_trigger(node, trigger)
    if trigger not in ("any time", "a rotation"):
        # Kill at a random point of the operation, not always at its start. A rotation is too short for that.
        time.sleep(rng.random() * 0.003)
    node.kill()
    interrupted, torn_bytes = _interrupted_work(node)
    started = time.monotonic()
    node.start()
    try:
        node.wait_ready()
    except Timeout as timeout:
        # Keep the directory and the log as evidence.
        saved = node.directory.parent / f"{node.directory.name}-not-ready"
        shutil.copytree(node.directory, saved)
        raise AssertionError(
            f"{timeout} after a kill in {interrupted}; kept in {saved}:\n{node.log_tail(40)}"
        ) from timeout
    return Kill(trigger, interrupted, (time.monotonic() - started) * 1000, torn_bytes)


def _wait_for_trigger(node: Node, trigger: str) -> None:
    log, snapshots = node.directory / "data/log", node.directory / "data/groups/1/snapshots"
    if trigger == "a snapshot":
        wait_until("a snapshot to be written", lambda: any(snapshots.glob("*.tmp")), 20, 0.0002)
    elif trigger == "a purge":
        # A purge follows the rename of a finished snapshot.
        built = _names(snapshots)
        wait_until("another snapshot", lambda: not _names(snapshots) <= built, 20, 0.0002)
    elif trigger == "a rotation":
        # The header goes into the spare file one fsync before the rename that ends the rotation.
        wait_until("a rotation", lambda: _has_header(log / "spare.tmp"), 20, 0)
    elif trigger == "a segment":
        before = sorted(file.name for file in log.glob("*.wal"))
        wait_until(
            "a segment to be created or deleted",
            lambda: sorted(file.name for file in log.glob("*.wal")) != before,
            20,
            0.0002,
        )


def _has_header(spare: Path) -> bool:
    try:
        with spare.open("rb", buffering=0) as file:
            return any(file.read(8))
    except FileNotFoundError:
        return False


def _names(snapshots: Path) -> set[str]:
    """Return the names of finished files."""
    return {file.name for file in snapshots.glob("snap-*") if not file.suffix}


def _interrupted_work(node: Node) -> tuple[str, int]:
    """Infer the interrupted work from a dead node's directory. Raises: AssertionError: it is corrupt."""
    checked = verify(node.directory / "data")
    assert not checked.corruptions, f"a kill caused corruption: {checked.corruptions}"
    log = checked.log
    assert log is not None, "the log exists"
    torn_bytes = log.torn_tail.bytes if log.torn_tail is not None else 0
    newest = log.segments[-1]
    if checked.unfinished:
        return "a snapshot", torn_bytes
    if newest.sealed or not newest.records:
        return "a rotation", torn_bytes
    purged = log.groups[1].state.purged
    oldest = [record.value for record in log.segments[0].records if record.group == 1]
    indexes = [value.id.index for value in oldest if hasattr(value, "id")]
    obsolete = (
        purged is not None and len(log.segments) > 1 and max(indexes, default=-1) <= purged.index
    )
    if obsolete or _is_purge_pending(node, -1 if purged is None else purged.index):
        return "a purge", torn_bytes
    return "writes", torn_bytes


def _is_purge_pending(node: Node, purged: int) -> bool:
    """Return whether the log still has entries that a finished snapshot made obsolete."""
    names = _names(node.directory / "data/groups/1/snapshots")
    newest = max((int(name.split("-")[1], 16) for name in names), default=0)
    return newest - SETTINGS["raft"]["snapshot_log_entries"] > purged


def _compare(node: Node, writes: list[Write], report: KillReport) -> None:
    """Compare the clients' outcomes, the node and the offline reader, with writers stopped."""
    with BoltConnection(node.bolt) as connection:
        stored = [row[0] for row in connection.run("MATCH (w:W) RETURN w.serial").rows]
    by_outcome: dict[str, list[int]] = {"acknowledged": [], "unknown": [], "rejected": []}
    for write in writes:
        by_outcome[write.outcome].append(write.serial)
    report.serials = check_serials(stored, **by_outcome)
    assert report.serials.passed, f"guarantees violated: {report.serials}"
    status = node.status()
    assert status.nodes == len(stored), f"{status.nodes} counted, {len(stored)} found"
    # A snapshot may still finish and purge segments.
    node.pause()
    replayed = replay(node.directory / "data", status.applied_index)
    node.resume()
    fingerprint = f"{replayed.graph.fingerprint:032x}"
    assert fingerprint == status.fingerprint, (
        f"at index {status.applied_index} the node has {status.fingerprint}, its directory replays to {fingerprint}"
    )
    report.fingerprints += 1
    report.nodes, report.snapshots = status.nodes, status.snapshot_index
    report.segments = len(list((node.directory / "data/log").glob("*.wal")))


@click.command()
@click.option("--kills", default=200, show_default=True, help="Number of kills.")
@click.option("--seed", default=1, show_default=True, help="Random seed.")
@click.option(
    "--directory", type=click.Path(path_type=Path), help="The node's directory, which is kept."
)
@click.option("--json", "json_file", type=click.Path(path_type=Path), help="JSON report file.")
def main(kills: int, seed: int, directory: Path | None, json_file: Path | None) -> None:
    """Kill one node under load, repeatedly."""
    started = time.monotonic()

    def show(report: KillReport) -> None:
        """Save partial results in case the campaign is interrupted."""
        click.echo(f"after {time.monotonic() - started:.0f} s:")
        for line in report.lines():
            click.echo(f"  {line}")
        if json_file is not None:
            write_report(json_file, {**asdict(report), "interrupted": report.interrupted})

    report = campaign(kills, seed, directory, after_round=show)
    missing = {"a snapshot", "a rotation", "a purge", "writes"} - set(report.interrupted)
    if missing:
        click.echo(f"inconclusive: no kill interrupted {', '.join(sorted(missing))}", err=True)
        sys.exit(1)


if __name__ == "__main__":
    main()
