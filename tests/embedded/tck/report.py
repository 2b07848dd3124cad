"""Reports a run: counts by folder, the failures, and a JSON document."""

from collections import Counter
from pathlib import Path

from tests.embedded.tck.runner import ScenarioResult
from tests.embedded.tck.suite import Scenario
from tests.support.reports import write_report

__all__ = ["side_by_side", "summary", "write_json"]

Outcomes = list[tuple[Scenario, ScenarioResult]]
WIDTH = 78
#: Longer queries are truncated, except in the JSON report.
QUERY_LINES_MAX = 20


def summary(outcomes: Outcomes) -> str:
    """One line per folder, then the failed scenarios and the total."""
    by_folder: dict[str, Counter[bool]] = {}
    for scenario, result in outcomes:
        by_folder.setdefault(scenario.folder, Counter())[result.passed] += 1
    lines = [f"{'':{WIDTH - 16}}{'passed':>8}{'failed':>8}"]
    for folder, counts in by_folder.items():
        lines.append(f"{folder:{WIDTH - 16}}{counts[True]:8,}{counts[False]:8,}")
    failed = [(scenario, result) for scenario, result in outcomes if not result.passed]
    if failed:
        lines += ["", "Failed:"]
        lines += [f"  {scenario}  ({result.mismatch})" for scenario, result in failed]
    passed = len(outcomes) - len(failed)
    lines += [
        "",
        f"{passed:,} of {len(outcomes):,} passed; values, types, columns, order, error type, phase and detail,"
        " and side effects checked.",
    ]
    return "\n".join(lines)


def side_by_side(scenario: Scenario, result: ScenarioResult) -> str:
    """Format a failure: the query, then the expected and actual results side by side."""
    half = WIDTH // 2
    query = result.query.splitlines()
    if len(query) > QUERY_LINES_MAX:
        query = [*query[:QUERY_LINES_MAX], f"... ({len(query)} lines)"]
    lines = [f"--- {scenario}", f"    wrong: {result.mismatch}", *_indent(query)]
    left, right = result.expected.splitlines(), result.actual.splitlines()
    if max(map(len, left + right), default=0) >= half:
        return "\n".join(
            [*lines, "    expected:", *_indent(left), "    actual:", *_indent(right), ""]
        )
    lines.append(f"    {'expected':{half}}| actual")
    for row in range(max(len(left), len(right))):
        cell = left[row] if row < len(left) else ""
        other = right[row] if row < len(right) else ""
        lines.append(f"    {cell:{half}}| {other}")
    return "\n".join([*lines, ""])


def _indent(lines: list[str]) -> list[str]:
    return [f"      {line}" for line in lines]


def write_json(path: Path, adapter: str, outcomes: Outcomes, seconds: float) -> None:
    failures = [
        {
            "id": scenario.id,
            "name": scenario.name,
            "wrong": result.mismatch,
            "query": result.query,
            "expected": result.expected,
            "actual": result.actual,
        }
        for scenario, result in outcomes
        if not result.passed
    ]
    folders: dict[str, dict[str, int]] = {}
    for scenario, result in outcomes:
        counts = folders.setdefault(scenario.folder, {"passed": 0, "failed": 0})
        counts["passed" if result.passed else "failed"] += 1
    document = {
        "adapter": adapter,
        "scenarios": len(outcomes),
        "passed": len(outcomes) - len(failures),
        "seconds": round(seconds, 1),
        "folders": folders,
        "failures": failures,
    }
    write_report(path, document)
