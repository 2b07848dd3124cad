"""Runs traffic, maintenance and faults on three nodes. Fails if a write is lost, or memory, disk or p99 still grow."""

import argparse
import itertools
import logging
import statistics
import sys
import threading
import time
from collections import defaultdict
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import psutil

from benchmarks.live_traffic.load import LiveLoad, Samples, execute
from benchmarks.soak.chart import Series, draw
from benchmarks.soak.cycle import TIMEOUT_S, run_cycle, setup, traffic
from samyama.testing import Cluster, Node

WORKERS = 4
SAMPLE_INTERVAL_S = 5
MEMORY, DISK, LATENCY = "resident memory, MB", "disk, MB", "p99 of each cycle, ms"
#: How much the median of the last third may exceed that of the middle third. The first third is the warm-up.
GROWTH_MAX = {MEMORY: 1.1, DISK: 1.2, LATENCY: 2.0}
#: The default history would take most of the run to fill.
SETTINGS = {"history": {"bytes_max": 256 << 20}}
Figures = dict[str, dict[str, Series]]


def _disk_bytes(node: Node) -> int:
    total = 0
    for path in (node.directory / "data").rglob("*"):
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def _sample(cluster: Cluster, figures: Figures, began_s: float, stop: threading.Event) -> None:
    while not stop.wait(SAMPLE_INTERVAL_S):
        for node in cluster.nodes:
            with suppress(psutil.Error, FileNotFoundError):
                if pid := node.pid:
                    at_s, name = time.monotonic() - began_s, f"node {node.id}"
                    figures[MEMORY][name].append(
                        (at_s, psutil.Process(pid).memory_info().rss / 1e6)
                    )
                    figures[DISK][name].append((at_s, _disk_bytes(node) / 1e6))


def _report_progress(figures: Figures, samples: Samples, chart: Path) -> None:
    """Print the latest figures and redraw the chart, so that a run that fails still leaves one."""
    elapsed_s, p99_ms = figures[LATENCY]["clients"][-1]
    latest = {
        name: " / ".join(f"{series[-1][1]:,.0f}" for series in figures[name].values())
        for name in (MEMORY, DISK)
    }
    print(
        f"{elapsed_s / 60:.1f} min: p99 {p99_ms:,.0f} ms, memory {latest[MEMORY]} MB, "
        f"disk {latest[DISK]} MB, failures: {samples.failures}",
        file=sys.stderr,
    )
    chart.write_text(draw(figures))


def _soak(cluster: Cluster, nodes: int, duration_s: float, chart: Path) -> Figures:
    figures: Figures = {name: defaultdict(list) for name in GROWTH_MAX}
    pattern, stop = traffic(nodes), threading.Event()
    with ExitStack() as stack:
        admin, *drivers = (stack.enter_context(cluster.driver()) for _ in range(1 + WORKERS))
        execute(admin, *setup(nodes))
        load, began_s = LiveLoad(drivers, pattern), time.monotonic()
        sampler = threading.Thread(target=_sample, args=(cluster, figures, began_s, stop))
        sampler.start()
        stack.callback(sampler.join)
        stack.callback(stop.set)
        for cycle in itertools.count():
            work = partial(run_cycle, cluster, admin, nodes, cycle)
            samples = load.run_during(work, WORKERS, pattern.rate_per_s)
            elapsed_s = time.monotonic() - began_s
            figures[LATENCY]["clients"].append((elapsed_s, samples.latency_ms(0.99)))
            _report_progress(figures, samples, chart)
            # Each third needs a cycle.
            if elapsed_s >= duration_s and cycle >= 2:
                break
        cluster.wait_converged(TIMEOUT_S)
        [[applied]] = admin.execute_query(pattern.applied).records
        [[people]] = admin.execute_query("MATCH (p:Person) RETURN count(p)").records
    sent = sum(len(phase.times_s) for phase in load.phases)
    acknowledged = sent - sum(len(phase.failures) for phase in load.phases)
    print(
        f"{len(load.phases)} cycles. Transactions sent: {sent:,}, acknowledged: {acknowledged:,}, applied: {applied:,}."
    )
    assert acknowledged <= applied <= sent, "a write was lost or applied twice"
    assert people == nodes, "a job has not done all its work"
    return figures


def _has_leveled_off(name: str, source: str, series: Series) -> bool:
    values, third = [value for _, value in series], len(series) // 3
    middle, last = (
        statistics.median(values[-2 * third : -third]),
        statistics.median(values[-third:]),
    )
    print(f"| {name} | {source} | {middle:,.0f} | {last:,.0f} |")
    return last <= GROWTH_MAX[name] * middle


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=120)
    parser.add_argument("--nodes", type=int, default=2_000_000, help="the size of the graph")
    parser.add_argument("--chart", type=Path, default=Path("target/soak.svg"))
    options = parser.parse_args()
    # The driver logs each retry.
    logging.getLogger("neo4j").setLevel(logging.CRITICAL)
    with Cluster(3, settings=SETTINGS) as cluster:
        figures = _soak(cluster, options.nodes, 60 * options.minutes, options.chart)
    print("| median | of | middle third | last third |\n| --- | --- | --- | --- |")
    growing = [
        f"{name} of {source}"
        for name, sources in figures.items()
        for source, series in sources.items()
        if not _has_leveled_off(name, source, series)
    ]
    if growing:
        sys.exit(f"Still growing: {'; '.join(growing)}")


if __name__ == "__main__":
    main()
