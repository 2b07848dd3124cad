"""The Neo4j comparison chart and the quoted measurements match the benchmark results."""

import re
from dataclasses import asdict
from typing import Any

import pytest
from benchmarks.against_neo4j import chart
from benchmarks.against_neo4j.measure import Measurements
from tests.support.paths import ROOT

RUNS = chart.read_runs(chart.PAGE.read_text("utf-8"))


def report(relationships: int, **ratios: float | None) -> dict[str, Any]:
    results = [
        asdict(Measurements(name, elapsed_ms={"samyama": 1, "neo4j": ratio or 0}, ratio=ratio))
        for name, ratio in ratios.items()
    ]
    return {"relationships": relationships, "results": results}


def test_the_chart_shows_the_committed_results() -> None:
    assert chart.CHART.read_text("utf-8") == chart.draw(RUNS), "run: make chart"


def test_the_readme_quotes_the_means_and_the_worst_query() -> None:
    text = " ".join((ROOT / "README.md").read_text("utf-8").split())
    ratio, name = min((run.ratios[run.worst], run.worst) for run in RUNS)
    assert f"`{name}`, is {ratio:.1f} times" in text
    for run in RUNS:
        assert f"{run.mean:.1f} times as fast with {run.size}" in text
        assert f"{len(run.ratios)} queries" in text


def test_new_reports_become_runs_in_the_order_of_their_sizes() -> None:
    table = chart.table([report(10_000_000, a=8, b=2), report(50_000, a=0.5, b=2)])
    actual = [(run.size, round(run.mean, 6), run.worst) for run in chart.read_runs(table)]
    assert actual == [("0.05 M", 1, "a"), ("10 M", 4, "b")]


def test_a_report_with_a_failed_query_is_rejected() -> None:
    with pytest.raises(ValueError, match="b was not measured"):
        chart.table([report(1_000_000, a=8, b=None)])


def test_a_query_in_which_neo4j_is_faster_stays_on_the_axis() -> None:
    image = chart.draw([chart.Run("1 M", {"a": 0.1, "b": 1, "c": 10})])
    _legend, *dots = map(float, re.findall(r'cx="(\S+)"', image))
    assert dots == [chart.LEFT, (chart.LEFT + chart.RIGHT) / 2, chart.RIGHT]
