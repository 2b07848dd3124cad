"""A short run of ``make long NAME=metamorphic``, and fault injection to show that its checks can fail."""

import dataclasses
from pathlib import Path
from typing import Any

import pytest
from tests.embedded.differential.results import Engine, QueryResult
from tests.embedded.metamorphic.campaign import SMALL_ROUND, Campaign, Finding, Round
from tests.embedded.metamorphic.catalogue import CHECKS
from tests.embedded.metamorphic.findings import describe, save_regression
from tests.embedded.regressions.cases import Regression

SEED = 20_261_126
#: The fault that is injected to test each check.
FAULTS = {
    "differential_reads": "drops a row",
    "differential_writes": "counts wrong",
    "differential_cypher25": "drops a row",
    "partition": "drops a row",
    "path_modes": "drops a row",
    "reversed_paths": "drops a row",
    "windows": "drops a row",
    "lengths": "drops a row",
    "directions": "drops a row",
    "optional": "drops a row",
    "expressions": "drops a row",
    "plan_cache": "drops a row",
    "indexed": "drops a row",
    "replanned": "drops a row",
    "runtimes": "drops a row",
    "components": "counts wrong",
    "subqueries": "drops a row",
    "distinct": "drops a row",
    "inserted_clauses": "drops a row",
    "wrapped_query": "drops a row",
    "split_match": "drops a row",
    "permuted_parts": "drops a row",
    "shuffled_graph": "drops a row",
    "comprehension": "drops a row",
    "equivalent_writes": "writes too much",
    "differential_risky": "drops a row",
    "restricted": "drops a row",
    "restricted_calls": "drops a row",
}


def _run(
    cases: int,
    only: tuple[str, ...] = (),
    seed: int = SEED,
    reductions: int = 3,
    round: Round = SMALL_ROUND,
) -> tuple[Campaign, list[Finding]]:
    findings: list[Finding] = []
    campaign = Campaign(seed, only, on_finding=findings.append, reductions=reductions, round=round)
    try:
        campaign.run(0, cases - cases % round.queries)
    finally:
        campaign.close()
    return campaign, findings


@pytest.mark.parametrize("name", [name for name, check in CHECKS.items() if check.weight])
def test_a_short_campaign_finds_no_difference(name: str) -> None:
    round = Round(queries=max(10, CHECKS[name].weight), graphs=4)
    campaign, findings = _run(round.cases, (name,), round=round)
    assert not findings, "\n\n".join(describe(finding, SEED) for finding in findings[:5])
    assert campaign.tally.checks[name], "the check was always inconclusive"


@pytest.mark.cluster
@pytest.mark.long
def test_a_cluster_matches_a_single_node() -> None:
    campaign, findings = _run(96, ("nodes", "restricted_nodes"))
    assert not findings, "\n\n".join(describe(finding, SEED) for finding in findings[:5])
    assert min(campaign.tally.checks[name] for name in ("nodes", "restricted_nodes")) > 20


def test_most_queries_return_rows() -> None:
    tally = _run(360, ("differential_reads",))[0].tally
    assert tally.nonempty_results / tally.results > 0.5


def test_every_check_has_an_injected_fault() -> None:
    cluster_checks = {"nodes", "restricted_nodes"}
    assert set(FAULTS) == set(CHECKS) - cluster_checks, "their faults are injected elsewhere"


class FaultyEngine:
    """An engine that returns wrong results for a deterministic subset of calls."""

    def __init__(self, fault: str, monkeypatch: pytest.MonkeyPatch) -> None:
        self.fault = fault
        self.real = Engine._result
        self.calls = 0
        monkeypatch.setattr(Engine, "_result", self._method())

    def _method(self) -> Any:
        faulty = self

        def outcome(engine: Engine, result: Any) -> QueryResult:
            correct = faulty.real(engine, result)
            faulty.calls += 1
            # Two calls in five, scattered so as not to align with a check's call pattern.
            is_faulty = (faulty.calls * 2_654_435_761 >> 16) % 5 < 2
            return faulty.corrupt(correct) if is_faulty else correct

        return outcome

    def corrupt(self, outcome: QueryResult) -> QueryResult:
        if self.fault == "drops a row":
            return dataclasses.replace(outcome, rows=outcome.rows[:-1])
        if self.fault == "counts wrong":
            rows = [tuple(_increment(value) for value in row) for row in outcome.rows]
            counters = {name: count + 1 for name, count in outcome.counters.items()}
            return dataclasses.replace(outcome, rows=rows, counters=counters)
        return outcome


def _increment(value: Any) -> Any:
    return ("integer", value[1] + 1) if value[0] == "integer" else value


@pytest.mark.parametrize("name", [n for n, fault in FAULTS.items() if fault != "writes too much"])
@pytest.mark.long
def test_an_injected_fault_is_detected(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    FaultyEngine(FAULTS[name], monkeypatch)
    findings = any(_run(48, (name,), seed, reductions=0)[1] for seed in range(10))
    assert findings


def test_an_injected_write_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    original = Engine.try_write

    def write_extra(engine: Engine, text: str, parameters: Any = None) -> QueryResult:
        return original(engine, text.replace("MERGE (b:", "CREATE (b:"), parameters)

    monkeypatch.setattr(Engine, "try_write", write_extra)
    _, findings = _run(384, ("equivalent_writes",), reductions=0)
    assert findings


def test_a_finding_is_reduced_and_becomes_a_case(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The injected bug drops the rows of any query with UNWIND, so the case shrinks to UNWIND and RETURN."""
    original = Engine.run_query

    def run_query(engine: Engine, text: str, parameters: Any = None) -> QueryResult:
        outcome = original(engine, text, parameters)
        return dataclasses.replace(outcome, rows=[]) if "UNWIND" in text else outcome

    monkeypatch.setattr(Engine, "run_query", run_query)
    _, findings = _run(60, ("differential_reads",), reductions=1)
    finding = findings[0]
    assert len(finding.query.text) < 60, finding.query.text
    assert finding.graph.nodes == []
    path = save_regression(finding, SEED, tmp_path)
    assert path is not None
    case = Regression.read(path)
    assert case.query.text == finding.query.text
    assert f"--case {finding.number}" in path.read_text("utf-8")
    monkeypatch.undo()
    assert case.difference() is None, "the unmodified engine is correct"


def test_a_campaign_is_deterministic(monkeypatch: pytest.MonkeyPatch) -> None:
    # On a busy machine, queries would reach the usual time limit, which makes them inconclusive.
    monkeypatch.setattr("tests.embedded.differential.results.TIMEOUT_MS", 600_000)
    first, second = (_run(60)[0].tally for _ in range(2))
    assert first == second
