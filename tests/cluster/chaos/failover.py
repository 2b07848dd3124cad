"""Repeatedly kills the leader under load, measures the outage, and checks that no write is lost.

    python -m tests.cluster.chaos.failover --nodes 3 --kills 50 --stops 20 --json failover.json

With ``--leases``, clients continuously read on the leader's lease, so the followers must wait for it to expire
before electing a new leader.

Each round waits for a healthy cluster, kills the leader (or stops it with SIGTERM), and later restarts it. Writers
never pause. A round's *gap* is the longest interval without an acknowledgement that starts within a second of the
kill and before the next one; for the light clients its resolution is about a millisecond. At the end, each
acknowledged number must exist once, no rejected number may exist, and all graphs must be equal.
"""

import contextlib
import itertools
import random
import statistics
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import click
import msgspec
from rich.console import Console
from rich.table import Table
from tests.cluster.chaos.partitions import compare
from tests.cluster.chaos.writers import DriverClients, LightClients, Write, WriterSpecification
from tests.support.reports import write_report

from samyama.testing import Cluster, Worker, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.checkers import SerialsReport

__all__ = ["FailoverReport", "Round", "campaign"]

BEFORE, AFTER = 300, 300
WINDOW_S = 1.0
#: Client errors within this time of a kill are attributed to it.
ERROR_WINDOW_S = 5.0


@dataclass(frozen=True, slots=True)
class Round:
    """One failover. Gaps are in milliseconds, by client group."""

    kind: str
    node: int
    term_before: int
    term_after: int
    gaps_ms: dict[str, float]
    #: When the gap of the light clients began, in milliseconds after the signal.
    gap_start_ms: float
    #: The errors of in-flight writes, counted by code.
    errors: dict[str, int]
    #: By group of clients: writes that ended with an error, after all retries of the driver.
    failed: dict[str, int]


@dataclass(slots=True)
class FailoverReport:
    nodes: int
    seed: int
    rounds: list[Round] = field(default_factory=list)
    serials: SerialsReport | None = None
    fingerprint: str = ""
    driver_retries: int = 0
    #: Acknowledgements of the light clients per second, in steady state.
    light_per_s: float = 0.0
    #: Median microseconds of a light client's write, and of the native generator's on the same cluster.
    light_p50_us: float = 0.0
    native_p50_us: float = 0.0

    def gaps(self, kind: str, group: str) -> list[float]:
        return [round_.gaps_ms[group] for round_ in self.rounds if round_.kind == kind]

    def errors(self) -> Counter[str]:
        return sum((Counter(round_.errors) for round_ in self.rounds), Counter())


def campaign(
    *,
    nodes: int = 3,
    kills: int = 3,
    stops: int = 0,
    seed: int = 0,
    leases: bool = False,
    log: Any = print,
) -> FailoverReport:
    """Run the failover campaign.

    Raises: AssertionError: a guarantee was violated, or a round caused no failover.
    """
    order = ["kill"] * kills + ["stop"] * stops
    random.Random(seed).shuffle(order)
    report = FailoverReport(nodes, seed)
    with Cluster(nodes) as cluster:
        report.native_p50_us, report.light_p50_us = _calibrate(cluster)
        with (
            _lease_readers(cluster) if leases else contextlib.nullcontext(),
            Worker(
                "tests.cluster.chaos.writers", msgspec.to_builtins(_writers(cluster))
            ) as writers,
        ):
            outages: list[Outage] = []
            for number, kind in enumerate(order, 1):
                outages.append(_cause_outage(cluster, writers, kind))
                log(f"{number:>3} of {len(order)}: {kind} of node {outages[-1].node}")
            writers.wait_for("acknowledged", more=AFTER)
            result = writers.stop()
        writes = msgspec.convert(result["writes"], list[Write])
        report.driver_retries = result["retries"]
        ends = [outage.time_s for outage in outages[1:]] + [float("inf")]
        report.rounds = [
            _measure_round(writes, outage, end) for outage, end in zip(outages, ends, strict=True)
        ]
        report.light_per_s = _rate(writes, [outage.time_s for outage in outages])
        statuses = cluster.wait_converged()
        report.fingerprint = next(iter(statuses.values())).fingerprint
        report.serials = compare(cluster, writes)
        assert not cluster.panics(), cluster.panics()
    assert report.serials.passed, _describe_violations(report, outages, writes)
    return report


@contextlib.contextmanager
def _lease_readers(cluster: Cluster) -> Iterator[None]:
    """During the block, read at the level ``lease`` on every node, so that each leader has a lease."""
    stop = threading.Event()

    def read() -> None:
        while not stop.wait(0.02):
            for node in cluster:
                with (
                    contextlib.suppress(BoltFailure, ConnectionLost),
                    BoltConnection(node.bolt) as connection,
                ):
                    connection.run("RETURN 1", mode="r", tx_metadata={"samyama.read": "lease"})

    reader = threading.Thread(target=read, daemon=True)
    reader.start()
    try:
        yield
    finally:
        stop.set()
        reader.join()


def _describe_violations(report: FailoverReport, outages: list[Outage], writes: list[Write]) -> str:
    """Describe each violation: the guarantee, the client, and the time since the preceding outage."""
    serials = report.serials
    assert serials is not None, "the comparison has not run"
    violations = {*serials.lost, *serials.duplicated, *serials.resurrected, *serials.phantom}
    lines = [f"a guarantee was violated: {serials}"]
    for write in writes:
        if write.serial in violations:
            called, completed = write.called_ns / 1e9, write.returned_ns / 1e9
            outage = max(
                (candidate for candidate in outages if candidate.time_s <= completed),
                key=lambda d: d.time_s,
            )
            lines.append(
                f"  serial {write.serial} by {write.group}: {write.outcome} {write.code}, called "
                f"{1000 * (called - outage.time_s):+.1f} ms and returned {1000 * (completed - outage.time_s):+.1f} ms "
                f"after the {outage.kind} of node {outage.node}"
            )
    return "\n".join(lines)


def _writers(cluster: Cluster) -> WriterSpecification:
    known = [node.bolt for node in cluster]
    groups: dict[str, LightClients | DriverClients] = {
        "light": LightClients(known),
        "neo4j://": DriverClients(cluster.uri, known, count=2),
    }
    for node in cluster:
        groups[f"bolt://{node.id}"] = DriverClients(node.bolt_uri, [], count=1)
    return WriterSpecification(groups)


@dataclass(frozen=True, slots=True)
class Outage:
    """``time_s`` is the monotonic time just before the signal."""

    kind: str
    time_s: float
    node: int
    term_before: int
    term_after: int


def _cause_outage(cluster: Cluster, writers: Worker, kind: str) -> Outage:
    writers.wait_for("acknowledged", more=BEFORE)
    leader = cluster.leader()
    term = leader.status().term
    timestamp = time.monotonic()
    if kind == "kill":
        leader.kill()
        assert leader.exit_code == -9, (
            f"node {leader.id} did not die of SIGKILL: {leader.exit_code}"
        )
    else:
        assert leader.stop() == 0, f"node {leader.id} did not stop gracefully"
    after = cluster.wait_for_leader(other_than=leader.id).status().term
    assert after > term, f"term {after} after {term}: no leader was elected"
    writers.wait_for("acknowledged", more=AFTER)
    leader.start()
    leader.wait_ready()
    _wait_for_catch_up(cluster)
    return Outage(kind, timestamp, leader.id, term, after)


def _wait_for_catch_up(cluster: Cluster) -> None:
    """Wait until all nodes are up and nearly caught up, so that the cluster can survive the next kill."""

    def caught_up() -> bool:
        statuses = cluster.statuses()
        applied = [status.applied_index for status in statuses.values()]
        return len(applied) == len(cluster.nodes) and max(applied) - min(applied) < 1_000

    wait_until("all nodes to catch up", caught_up)


def _measure_round(writes: list[Write], outage: Outage, next_outage: float) -> Round:
    begin_ns = int(outage.time_s * 1e9)
    end_ns = int(min(outage.time_s + WINDOW_S, next_outage) * 1e9)
    gaps, gap_start_ms = {}, 0.0
    for group in sorted({write.group for write in writes}):
        acknowledged = sorted(
            write.returned_ns
            for write in writes
            if write.group == group and write.outcome == "acknowledged"
        )
        gaps[group], start_ms = _gap_ms(acknowledged, begin_ns, end_ns)
        if group == "light":
            gap_start_ms = start_ms
    affected = [
        write
        for write in writes
        if write.outcome != "acknowledged"
        and begin_ns <= write.returned_ns < min(begin_ns + ERROR_WINDOW_S * 1e9, next_outage * 1e9)
    ]
    return Round(
        outage.kind,
        outage.node,
        outage.term_before,
        outage.term_after,
        gaps,
        gap_start_ms,
        dict(Counter(write.code for write in affected)),
        {group: sum(1 for write in affected if write.group == group) for group in gaps},
    )


def _gap_ms(acknowledged: list[int], begin_ns: int, end_ns: int) -> tuple[float, float]:
    """Find the longest gap between acknowledgements that spans the kill or starts within the window after it.

    Returns: its length, and its start relative to the kill, in milliseconds.
    """
    longest, started = 0, 0
    for earlier, later in itertools.pairwise(acknowledged):
        in_window = later >= begin_ns and earlier < end_ns
        if in_window and later - earlier > longest:
            longest, started = later - earlier, earlier - begin_ns
    return longest / 1e6, started / 1e6


def _rate(writes: list[Write], timestamps: list[float]) -> float:
    """Return the light clients' throughput in the half second before each kill."""
    completed = [write.returned_ns / 1e9 for write in writes if write.group == "light"]
    count = sum(
        1 for time_s in completed for timestamp in timestamps if 0 <= timestamp - time_s < 0.5
    )
    return count / (0.5 * len(timestamps)) if timestamps else 0.0


def _calibrate(cluster: Cluster) -> tuple[float, float]:
    """Measure the light client's overhead: its median latency and the native generator's, on one connection each."""
    from samyama._ops.load_generator import Load, run_load

    leader = cluster.leader().bolt
    load = Load(addresses=[leader], statement="CREATE (:Warm)", warmup_ms=500, duration_ms=1_000)
    native = run_load(load).latency.p50_us
    times = []
    with BoltConnection(leader) as connection:
        for _ in range(1_000):
            started = time.perf_counter_ns()
            connection.run("CREATE (:Warm)")
            times.append((time.perf_counter_ns() - started) / 1000)
    return float(native), statistics.median(times)


# ------------------------------------------------------------------------------------------------------- output


def show(report: FailoverReport, console: Console) -> None:
    table = Table(
        "Event", "Clients", "Rounds", "Median ms", "90 % ms", "Worst ms", "Failed writes",
        title=f"{report.nodes} nodes: longest time without an acknowledgement", title_justify="left",
    )  # fmt: skip
    for kind in sorted({round_.kind for round_ in report.rounds}):
        groups = report.rounds[0].gaps_ms
        for group in sorted(groups, key=lambda group: (group.startswith("bolt"), group)):
            gaps = sorted(report.gaps(kind, group))
            p90 = gaps[min(len(gaps) - 1, int(0.9 * len(gaps)))]
            values = (statistics.median(gaps), p90, gaps[-1])
            failed = sum(round_.failed[group] for round_ in report.rounds if round_.kind == kind)
            cells = (f"{value:.1f}" for value in values)
            table.add_row(kind, group, str(len(gaps)), *cells, str(failed))
    console.print(table)
    serials = report.serials
    assert serials is not None, "the comparison has not run"
    console.print(
        f"{serials.acknowledged} writes acknowledged: lost {len(serials.lost)}, duplicated {len(serials.duplicated)}. "
        f"Rejected but applied: {len(serials.resurrected)}. Outcome unknown: {serials.unknown}, of which "
        f"{serials.unknown_applied} were applied."
    )
    console.print(f"All {report.nodes} graphs are equal: fingerprint {report.fingerprint}.")
    console.print(
        f"Light clients: {report.light_per_s:.0f} acknowledgements/s; a write takes one of them "
        f"{report.light_p50_us:.0f} us, the native generator {report.native_p50_us:.0f} us. "
        f"Retries of the drivers: {report.driver_retries}."
    )
    for code, count in report.errors().most_common():
        console.print(f"  errors within {ERROR_WINDOW_S:.0f} s of a kill: {count} x {code}")


@click.command()
@click.option("--nodes", default=3, show_default=True)
@click.option("--kills", default=50, show_default=True)
@click.option("--stops", default=0, show_default=True, help="Planned stops (SIGTERM), mixed in.")
@click.option("--seed", default=0, show_default=True)
@click.option("--leases", is_flag=True, help="Read on the leader's lease all the time.")
@click.option("--json", "path", type=click.Path(path_type=Path), help="JSON report file.")
def main(nodes: int, kills: int, stops: int, seed: int, leases: bool, path: Path | None) -> None:
    """Repeatedly kill the leader under load, measure the gaps, and check all acknowledged writes."""
    console = Console()
    progress = Console(stderr=True)
    report = campaign(
        nodes=nodes, kills=kills, stops=stops, seed=seed, leases=leases, log=progress.print
    )
    show(report, console)
    if path is not None:
        write_report(path, report)


if __name__ == "__main__":
    sys.exit(main())
