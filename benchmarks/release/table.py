"""Prints measurements as tables on a terminal."""

from rich.table import Table

from benchmarks.release.baselines import BASELINES
from benchmarks.release.disk import SyncLatency
from benchmarks.release.goals import METRICS
from benchmarks.release.suite import Suite
from samyama._cli.terminal import Console

__all__ = ["print_suite"]


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 1000 else f"{value:.3g}"


def _milliseconds(us: float) -> str:
    return f"{us / 1000:.2f}"


def print_suite(console: Console, suite: Suite) -> None:
    """Print all metrics with their limits and goals."""
    table = Table(
        title="Release benchmarks",
        caption="A ratio is an operation's time divided by its baseline. It must not exceed the limit.",
    )
    for column in (
        "metric",
        "measured",
        "baseline",
        "ratio",
        "limit",
        "goal",
        "",
        "P50 / P99 ms",
        "CPU us per operation",
    ):
        table.add_column(column, justify="left" if column == "metric" else "right")
    for result in suite.measured:
        metric = METRICS[result.name]
        reached = result.ratio <= result.goal and result.reached
        verdict = "goal met" if reached else "limit met" if result.reached else "[bold red]MISSED"
        latency = result.report.latency if result.report else None
        table.add_row(
            metric.title,
            f"{_number(result.value)} {metric.unit}",
            " + ".join(_baseline_term(name, count) for name, count in metric.baseline.items()),
            _number(result.ratio) if metric.baseline else "",
            _number(result.limit),
            _number(result.goal),
            verdict,
            f"{_milliseconds(latency.p50_us)} / {_milliseconds(latency.p99_us)}" if latency else "",
            f"{sum(result.cpu_us.values()):.1f}" if result.cpu_us else "",
        )
    console.print(table)
    for name, description in BASELINES.items():
        times = [
            result.baselines_us[name] for result in suite.measured if name in result.baselines_us
        ]
        if times:
            output = ", then ".join(map(_number, dict.fromkeys(times)))
            console.print(f"{name}: {description}: {output} us", highlight=False)
    for phase, sync in (("before", suite.fsync_before), ("after", suite.fsync_after)):
        console.print(f"This disk makes 4 KiB durable, {phase}: {_sync(sync)}", highlight=False)


def _baseline_term(name: str, count: float) -> str:
    if count < 1:
        return f"{name}/{1 / count:g}"
    return name if count == 1 else f"{count:g} {name}"


def _sync(sync: SyncLatency) -> str:
    return f"P50 {sync.p50_us:.0f}, P99 {sync.p99_us:.0f}, max {sync.max_us:.0f} us over {sync.syncs} syncs"
