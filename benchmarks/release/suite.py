"""Runs the release benchmarks on dedicated processes."""

import os
import platform
import re
import statistics
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

import samyama
from benchmarks.cpu import cpu_seconds
from benchmarks.release.baselines import echo_us, median_us, sqlite_read_us
from benchmarks.release.disk import SyncLatency, sync_latency
from benchmarks.release.goals import METRICS, Metric
from samyama._ops.load_generator import (
    Generator,
    Load,
    Random,
    Report,
    Sequence,
    TextBytes,
    run_load,
)
from samyama.testing import Cluster

__all__ = ["Measurement", "Suite", "machine", "measure"]

CREATE = "CREATE (:U {id: $id, name: $name, age: $age})"
POINT_READ = "MATCH (n:U {id: $id}) RETURN n.name, n.age"
READ_NODES = 100_000
INDEX = "CREATE INDEX FOR (n:U) ON (n.id)"
NODES = f"UNWIND range(0, {READ_NODES - 1}) AS id CREATE (:U {{id: id, name: $name, age: id % 90}})"
PAYLOAD_BYTES = 64
#: Each round replaces ``other`` by a new name, so that no cached plan matches.
FIVE_CLAUSES = (
    "EXPLAIN MATCH (n:U {id: 1})-[:KNOWS]->(other:U) WHERE other.age > 30 WITH n, count(other) AS friends "
    "OPTIONAL MATCH (n)-[:LIKES]->(thing) RETURN n.name, friends, collect(thing) ORDER BY friends LIMIT 10"
)


class Measurement(msgspec.Struct, frozen=True, kw_only=True):
    """A measured metric with its limit and goal, and the load that it comes from."""

    name: str
    value: float
    #: Baseline times, measured right before or after this metric.
    baselines_us: dict[str, float]
    #: What ``limit`` and ``goal`` apply to. See ``Metric.ratio``.
    ratio: float
    limit: float
    goal: float
    reached: bool
    report: Report | None = None
    #: Microseconds of CPU time per operation, by process and thread. ``load`` is the generator
    #: itself.
    cpu_us: dict[str, float] = {}


class Suite(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one run of all measurements."""

    machine: dict[str, str]
    fsync_before: SyncLatency
    fsync_after: SyncLatency
    measured: list[Measurement]


def machine() -> dict[str, str]:
    """Describe the machine."""
    return {
        "version": samyama.__version__,
        "date": time.strftime("%Y-%m-%d %H:%M:%S"),
        "cores": str(os.cpu_count()),
        "kernel": platform.release(),
        "architecture": platform.machine(),
        "python": platform.python_version(),
        "load_before": " ".join(f"{load:.2f}" for load in os.getloadavg()),
    }


def measure(
    directory: Path,
    duration_ms: int,
    on_result: Callable[[Measurement], None],
    store_report: str | None,
) -> Suite:
    """Run all benchmarks, with data in ``directory``. ``on_result`` receives each result.

    The metrics of the graph store alone are taken from ``store_report``, and are omitted without it.
    """
    machine_info, before = machine(), sync_latency(directory)
    measured = []
    for result in (
        *_writes(directory, duration_ms),
        *_reads(directory, duration_ms),
        *(_store(store_report) if store_report is not None else ()),
        *_measure_embedded(),
    ):
        on_result(result)
        measured.append(result)
    return Suite(
        machine=machine_info,
        fsync_before=before,
        fsync_after=sync_latency(directory),
        measured=measured,
    )


def _evaluate(
    name: str,
    value: float,
    baselines_us: dict[str, float],
    report: Report | None = None,
    cpu_us: dict[str, float] | None = None,
) -> Measurement:
    metric: Metric = METRICS[name]
    ratio = metric.ratio(value, baselines_us)
    reached = ratio <= metric.limit and (report is None or not report.errors)
    return Measurement(
        name=name,
        value=value,
        baselines_us=baselines_us,
        ratio=ratio,
        limit=metric.limit,
        goal=metric.goal,
        reached=reached,
        report=report,
        cpu_us=cpu_us or {},
    )


def _load(cluster: Cluster, load: Load) -> tuple[Report, dict[str, float]]:
    """Run a load. Return its report and the CPU microseconds per operation by node and thread.

    The CPU time includes the warm-up, so the number of operations is scaled up to include it too.
    """
    before = {node.id: cpu_seconds(node.pid or 0) for node in cluster}
    report = run_load(load)
    operations = report.operations * (load.warmup_ms + load.duration_ms) / load.duration_ms
    cpu_us = {
        f"node {node.id} {thread}": round(
            1e6 * (seconds - before[node.id][thread]) / max(operations, 1), 2
        )
        for node in cluster
        for thread, seconds in cpu_seconds(node.pid or 0).items()
    }
    cpu_us = {
        "load": round(report.cpu_us_per_operation, 2),
        **{name: us for name, us in cpu_us.items() if us >= 0.05},
    }
    return report, cpu_us


def _writes(directory: Path, duration_ms: int) -> Iterator[Measurement]:
    parameters: dict[str, Generator] = {
        "id": Sequence(0),
        "name": TextBytes(PAYLOAD_BYTES),
        "age": Random(18, 90),
    }
    baselines_us = {"flush": sync_latency(directory).p50_us, "echo": echo_us()}
    with Cluster(3, directory=directory / "writes") as cluster:
        leader = cluster.leader()

        def load(connections: int, depth: int) -> tuple[Report, dict[str, float]]:
            return _load(
                cluster,
                Load(
                    addresses=[leader.bolt],
                    statement=CREATE,
                    parameters=parameters,
                    connections=connections,
                    depth=depth,
                    duration_ms=duration_ms,
                ),
            )

        report, cpu_us = load(1, 1)
        yield _evaluate("write_p50_1x1", report.latency.p50_us / 1000, baselines_us, report, cpu_us)
        for name, depth in (("writes_64x1", 1), ("writes_64x16", 16)):
            report, cpu_us = load(64, depth)
            yield _evaluate(name, report.per_s, baselines_us, report, cpu_us)


def _reads(directory: Path, duration_ms: int) -> Iterator[Measurement]:
    baselines_us = {"echo": echo_us()}
    with Cluster(1, directory=directory / "reads") as cluster:
        leader = cluster.leader()
        once = Load(
            addresses=[leader.bolt],
            statement=INDEX,
            warmup_ms=0,
            duration_ms=60_000,
            requests_max=1,
        )
        _must_succeed(once)
        _must_succeed(
            msgspec.structs.replace(
                once, statement=NODES, parameters={"name": TextBytes(PAYLOAD_BYTES)}
            )
        )
        for name, depth in (("reads_64x1", 1), ("reads_64x16", 16)):
            report, cpu_us = _load(
                cluster,
                Load(
                    addresses=[leader.bolt],
                    statement=POINT_READ,
                    parameters={"id": Random(0, READ_NODES)},
                    connections=64,
                    depth=depth,
                    duration_ms=duration_ms,
                ),
            )
            yield _evaluate(name, report.per_s, baselines_us, report, cpu_us)


def _must_succeed(load: Load) -> None:
    report = run_load(load)
    if report.errors:
        raise RuntimeError(f"{load.statement}: {report.errors}")


def _store(text: str) -> Iterator[Measurement]:
    """Read the metrics of the graph store from the output of ``crates/graph/examples/load.rs``."""
    relationship = re.search(r"relationships: .* ([\d.]+) bytes each", text)
    count = re.search(r"3-hop count: ([\d.]+) us", text)
    array = re.search(r"plain array: ([\d.]+) us", text)
    assert array is not None, text
    assert relationship is not None, text
    assert count is not None, text
    yield _evaluate("count_3_hops", float(count[1]), {"array": float(array[1])})
    yield _evaluate("relationship_bytes", float(relationship[1]), {})


def _measure_embedded() -> Iterator[Measurement]:
    with samyama.open() as db:
        db.execute(INDEX).consume()
        db.execute(NODES, name="x" * PAYLOAD_BYTES).consume()
        baselines_us = {"sqlite": sqlite_read_us(READ_NODES, "x" * PAYLOAD_BYTES)}
        read_us = median_us(lambda id: db.execute(POINT_READ, id=id).consume())
        yield _evaluate("embedded_read", read_us, baselines_us)
        rounds = [db._engine.node.plan_hit_ns(POINT_READ, {"id": 1}, 10_000) for _ in range(25)]
        hit_ns = statistics.median(ns for ns in rounds if ns is not None)
        yield _evaluate("plan_hit", hit_ns / 1000, baselines_us)
        miss_us = median_us(
            lambda number: db.execute(FIVE_CLAUSES.replace("other", f"other{number}")).consume(),
            200,
        )
        yield _evaluate("plan_miss", miss_us / 1000, baselines_us)
