"""Measures application patterns and maintenance jobs under live traffic. Writes report.md and latency.svg."""

import argparse
import logging
import re
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import neo4j
from tests.embedded.against_neo4j.neo4j import CURRENT, Neo4j
from tests.support.paths import ROOT

from benchmarks.against_neo4j.servers import JAVA_OPTIONS, SETTINGS
from benchmarks.live_traffic.chart import draw
from benchmarks.live_traffic.disk import longest_fsync_s
from benchmarks.live_traffic.failover import failovers_s
from benchmarks.live_traffic.jobs import JOBS, ORDERS, SIGNUPS, Job, graph
from benchmarks.live_traffic.load import LiveLoad, Samples, execute, reset
from benchmarks.live_traffic.patterns import PATTERNS
from samyama.testing import Cluster

_SIZES = {"1-node": 1, "3-nodes": 3, "failover": 3}
_SYSTEMS = ["1-node", "3-nodes", "neo4j", "failover"]
_PATTERN_COLUMNS = (
    "pattern | system | tx/s, 1 worker | tx/s | p99 ms | max ms | retries | failures | serializable"
)
_JOB_COLUMNS = "job | system | duration s | p99 ms | max ms | retries | failures | max fsync ms"
_FAILOVER_COLUMNS = "job | system | during it, s | right after it, s"
#: The name of a workload, its samples in the open loop, and the cells of its row.
_Results = Iterator[tuple[str, Samples | None, list[object]]]


@contextmanager
def _serve(system: str, workers: int) -> Iterator[tuple[list[neo4j.Driver], Cluster | None]]:
    with ExitStack() as stack:
        cluster = None
        if system in _SIZES:
            cluster = stack.enter_context(Cluster(_SIZES[system], spares=1, settings=SETTINGS))
            uri = cluster.uri
        else:
            uri = f"neo4j://{stack.enter_context(Neo4j(None, JAVA_OPTIONS, CURRENT)).address}"
        yield (
            [stack.enter_context(neo4j.GraphDatabase.driver(uri)) for _ in range(workers)],
            cluster,
        )


def _latency_cells(samples: Samples, phases: list[Samples]) -> list[object]:
    latencies = [f"{samples.latency_ms(quantile):.0f}" for quantile in (0.99, 1)]
    return [
        *latencies,
        sum(phase.retries for phase in phases),
        sum(len(phase.failures) for phase in phases),
    ]


def _patterns(
    drivers: list[neo4j.Driver], cluster: Cluster | None, options: argparse.Namespace
) -> _Results:
    wait = partial(time.sleep, options.seconds)
    for pattern in (
        candidate for candidate in PATTERNS if re.search(options.patterns, candidate.name)
    ):
        for level in ["serializable"] + ["snapshot"] * (
            pattern.has_conflict and cluster is not None
        ):
            load = LiveLoad(drivers, pattern, level)
            # The warm-up is not timed, but its retries count.
            load.run_during(wait, options.workers)
            rates = [
                round(load.run_during(wait, workers).throughput_per_s())
                for workers in (1, options.workers)
            ]
            samples = load.run_during(wait, options.workers, options.rate * pattern.rate_per_s)
            name = pattern.name + " (snapshot)" * (level == "snapshot")
            yield (
                name,
                samples,
                [
                    *rates,
                    *_latency_cells(samples, load.phases),
                    "yes" if load.is_serializable() else "no",
                ],
            )
            reset(drivers[0])


def _load_jobs(
    driver: neo4j.Driver, cluster: Cluster | None, options: argparse.Namespace
) -> list[Job]:
    """Return the chosen jobs, after creating their graph."""
    jobs = [job for job in JOBS if re.search(options.jobs, job.name) and (cluster or job.in_neo4j)]
    if jobs:
        execute(driver, *graph(options.nodes, options.degree))
    return jobs


def _jobs(
    drivers: list[neo4j.Driver], cluster: Cluster | None, options: argparse.Namespace
) -> _Results:
    def run(job: Job) -> None:
        time.sleep(0.5)
        job.run(drivers[0], cluster)
        time.sleep(0.5)

    if jobs := _load_jobs(drivers[0], cluster, options):
        loads = {pattern: LiveLoad(drivers, pattern) for pattern in (ORDERS, SIGNUPS)}
        for load in loads.values():
            load.run_during(partial(time.sleep, options.seconds), options.workers)
        for job in jobs:
            with longest_fsync_s() as fsync_s:
                samples = loads[job.traffic].run_during(
                    partial(run, job), options.workers, job.traffic.rate_per_s
                )
            cells = [f"{samples.duration_s - 1:.1f}", *_latency_cells(samples, [samples])]
            yield job.name, samples, [*cells, round(1_000 * fsync_s.result())]


def _failovers(
    drivers: list[neo4j.Driver], cluster: Cluster | None, options: argparse.Namespace
) -> _Results:
    assert cluster is not None, "Neo4j's Community Edition has no clusters"
    for job in _load_jobs(drivers[0], cluster, options):
        yield (
            job.name,
            None,
            [f"{seconds:.2f}" for seconds in failovers_s(job, drivers[0], cluster)],
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--systems", nargs="+", choices=_SYSTEMS, default=_SYSTEMS)
    parser.add_argument("--patterns", default="", help="a regular expression for their names")
    parser.add_argument("--jobs", default="", help="a regular expression for their names")
    parser.add_argument(
        "--seconds", type=float, default=10, help="duration of each phase of a pattern"
    )
    parser.add_argument("--rate", type=float, default=1, help="scales the patterns' arrival rates")
    parser.add_argument("--workers", type=int, default=16)
    parser.add_argument("--nodes", type=int, default=2_000_000, help="in the graph of the jobs")
    parser.add_argument("--degree", type=int, default=5, help="relationships per node")
    parser.add_argument("--to", type=Path, default=ROOT / "target" / "bench-live")
    options = parser.parse_args()
    if min(options.rate, options.seconds, options.workers, options.nodes) <= 0:
        parser.error("--rate, --seconds, --workers and --nodes must be positive")
    logging.basicConfig(format="%(asctime)s %(message)s", level=logging.ERROR)
    # The driver logs the cause of each retry.
    logging.getLogger("neo4j.session").setLevel(logging.WARNING)
    results: dict[str, dict[str, Samples]] = defaultdict(dict)
    tables: dict[str, list[str]] = defaultdict(list)
    for system in options.systems:
        parts = [(_PATTERN_COLUMNS, _patterns), (_JOB_COLUMNS, _jobs)]
        with _serve(system, options.workers) as (drivers, cluster):
            for columns, measure in (
                [(_FAILOVER_COLUMNS, _failovers)] if system == "failover" else parts
            ):
                for name, samples, cells in measure(drivers, cluster, options):
                    if samples:
                        results[name][system] = samples
                    tables[columns].append(f"| {' | '.join(map(str, [name, system, *cells]))} |")
                    print(
                        tables[columns][-1], *set(samples.failures if samples else ()), flush=True
                    )
    lines = []
    for columns, rows in tables.items():
        lines += [f"| {columns} |", "|---" * (columns.count("|") + 1) + "|", *sorted(rows), ""]
    options.to.mkdir(parents=True, exist_ok=True)
    (options.to / "report.md").write_text("\n".join(lines))
    (options.to / "latency.svg").write_text(draw(results), encoding="utf-8")


if __name__ == "__main__":
    main()
