"""The benchmark tooling: counts, parameters and regression detection. Performance itself is not checked."""

from pathlib import Path

import pytest
from benchmarks.cpu import cpu_seconds
from benchmarks.partitions import MACHINES, Partitions, chart, estimate_seconds, measure_partitions
from benchmarks.release.baselines import BASELINES, echo_us, sqlite_read_us
from benchmarks.release.disk import sync_latency
from benchmarks.release.goals import METRICS
from benchmarks.release.suite import _evaluate
from click.testing import CliRunner

import samyama
from samyama._cli import main
from samyama._cli.bench import run
from samyama._ops.load_generator import Load, Random, Sequence, TextBytes, run_load
from samyama.testing import Cluster


@pytest.mark.cluster
def test_a_load_runs_as_specified() -> None:
    with Cluster(1) as cluster:
        leader = cluster.leader()
        writes = Load(
            addresses=[leader.bolt],
            statement="CREATE (:U {id: $id, name: $name, age: $age})",
            parameters={"id": Sequence(100), "name": TextBytes(10), "age": Random(18, 20)},
            connections=4,
            depth=8,
            warmup_ms=0,
            duration_ms=60_000,
            requests_max=500,
        )
        report = run_load(writes)
        assert (report.operations, report.errors, report.connections_lost) == (500, {}, 0)
        query = (
            "MATCH (n:U) RETURN count(DISTINCT n.id), min(n.id), max(n.id), "
            "collect(DISTINCT size(n.name)), max(n.age)"
        )
        with cluster.driver() as driver:
            (record,) = driver.execute_query(query).records
        assert list(record)[:4] == [500, 100, 599, [10]], (
            "each request is made once, with the next number"
        )
        assert record[4] == 19, "in the range [18, 20)"
        assert leader.pid is not None
        assert sum(cpu_seconds(leader.pid).values()) > 0, (
            "the threads of a live process are sampled"
        )

        options = [
            "--address",
            leader.bolt,
            "--duration-s",
            "0.2",
            "--warmup-s",
            "0",
            "--connections",
            "2",
        ]
        result = CliRunner().invoke(
            run,
            ["MATCH (n:U {id: $id}) RETURN n.age", *options, "--param", "id=random:100:600"],
        )
        assert result.exit_code == 0, result.output
        assert "operations per second" in result.output
        failed = CliRunner().invoke(run, ["RETURN $missing", *options])
        assert failed.exit_code == 1, "errors are not counted as samples"
        assert "ParameterMissing" in failed.output


def test_a_plan_is_found_only_after_its_query_was_run() -> None:
    with samyama.open() as db:
        query = "RETURN $a + 1 AS b"
        assert db._engine.node.plan_hit_ns(query, {"a": 1}, 10) is None
        db.execute(query, a=1).consume()
        actual = db._engine.node.plan_hit_ns(query, {"a": 1}, 10)
        assert actual is not None
        assert actual > 0
        assert db._engine.node.plan_hit_ns(query, {"a": "x"}, 10) is None, (
            "each type has its own plan"
        )
        with samyama.open() as other:
            assert other._engine.node.plan_hit_ns(query, {"a": 1}, 10) is None, "a separate cache"


@pytest.mark.cluster
def test_partitioned_results_match_the_full_result_and_scaling_is_computed(
    tmp_path: Path,
) -> None:
    # It raises an error if the results differ.
    actual = measure_partitions(tmp_path, 4_000, partitions=4, rounds=1, on_progress=lambda _: None)
    assert actual.sales == 4_000
    assert min(actual.unpartitioned, actual.joined, actual.single, actual.overhead) > 0
    steady = Partitions(
        sales=4,
        partitions=4,
        cpus=2,
        unpartitioned=1.0,
        joined=0.6,
        single=0.25,
        overhead=0.01,
    )
    assert estimate_seconds(steady, 4) == pytest.approx(0.25 * 4 / 8 + 0.02)
    assert len(list(chart(steady))) == 1 + len(MACHINES)


def test_an_invalid_load_is_rejected_with_a_message(tmp_path: Path) -> None:
    unreachable = ["--address", "127.0.0.1:1", "--duration-s", "0.1"]
    assert CliRunner().invoke(main, ["bench", "run", "RETURN 1", *unreachable]).exit_code == 3
    result = CliRunner().invoke(run, ["RETURN 1", "--param", "id"])
    assert "NAME=VALUE" in result.output
    latency = sync_latency(tmp_path, 0.05)
    assert 0 < latency.p50_us <= latency.p99_us <= latency.max_us
    assert list(tmp_path.iterdir()) == [], "nothing is left behind"


def test_a_ratio_is_the_time_of_one_operation_over_its_baseline() -> None:
    assert METRICS["writes_64x1"].ratio(20_000, {"flush": 128, "echo": 8}) == 50 / (2 + 8)
    assert METRICS["write_p50_1x1"].ratio(0.6, {"flush": 100, "echo": 10}) == 600 / (100 + 20)
    assert METRICS["relationship_bytes"].ratio(38, {}) == 38
    for metric in METRICS.values():
        assert metric.goal <= metric.limit
        assert metric.baseline.keys() <= BASELINES.keys()


def test_a_slower_program_exceeds_its_limit_and_a_slower_machine_does_not() -> None:
    required_per_s = 1.01 * 1e6 / (10 * METRICS["reads_64x1"].limit)
    assert _evaluate("reads_64x1", required_per_s, {"echo": 10}).reached
    assert not _evaluate("reads_64x1", required_per_s * 0.98, {"echo": 10}).reached
    assert _evaluate("reads_64x1", required_per_s / 4, {"echo": 40}).reached
    assert not _evaluate("reads_64x1", 0, {"echo": 10}).reached


def test_baselines_are_in_microseconds() -> None:
    assert 0.1 < echo_us(rounds=200) < 10_000
    assert 0.1 < sqlite_read_us(100, "a name", rounds=200) < 10_000
