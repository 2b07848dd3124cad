"""Runs one scenario and checks its expectations."""

from __future__ import annotations

import traceback
from collections import Counter
from dataclasses import dataclass
from typing import Any

from tests.embedded.tck.adapter import Adapter, Graph, QueryFailure, State, Table
from tests.embedded.tck.steps import (
    Action,
    DefineProcedure,
    Execute,
    ExpectEffects,
    ExpectError,
    ExpectTable,
    Given,
    Parameters,
    SetUp,
    read,
)
from tests.embedded.tck.suite import Scenario, Suite
from tests.embedded.tck.values import key, render

__all__ = ["ScenarioVerdict", "run_scenario"]


@dataclass(frozen=True, slots=True)
class ScenarioVerdict:
    """``wrong`` is the kind of mismatch (values, order, columns, side effects, ...), or empty on success."""

    wrong: str = ""
    query: str = ""
    expected: str = ""
    actual: str = ""

    @property
    def passed(self) -> bool:
        return not self.wrong


class _Mismatch(Exception):
    def __init__(self, wrong: str, expected: str, actual: str) -> None:
        super().__init__(wrong)
        self.wrong, self.expected, self.actual = wrong, expected, actual


def run_scenario(suite: Suite, scenario: Scenario, adapter: Adapter) -> ScenarioVerdict:
    """Run a scenario. The verdict captures every failure, including bugs in the runner."""
    trial = None
    try:
        actions = [read(step) for step in scenario.steps]
        procedures = [a.procedure for a in actions if isinstance(a, DefineProcedure)]
        with adapter.open(scenario, procedures) as graph:
            trial = _ScenarioRun(suite, graph)
            for action in actions:
                trial.do(action)
            trial.end()
    except _Mismatch as found:
        return ScenarioVerdict(
            found.wrong, trial.query if trial else "", found.expected, found.actual
        )
    except Exception:
        query = trial.query if trial else ""
        return ScenarioVerdict(
            "the runner or the engine broke", query, "", traceback.format_exc(limit=6)
        )
    return ScenarioVerdict()


class _ScenarioRun:
    """A running scenario: the last result, the state before it, and whether it was checked."""

    def __init__(self, suite: Suite, graph: Graph) -> None:
        self.suite, self.graph = suite, graph
        self.parameters: dict[str, Any] = {}
        self.query = ""
        self.result: Table | QueryFailure | None = None
        self.before = State()
        self.result_checked = self.effects_checked = True

    def do(self, action: Action) -> None:
        match action:
            case Given():
                if action.graph is not None:
                    self._set_up(self.suite.graph(action.graph))
            case SetUp():
                self._set_up(action.query)
            case Parameters():
                self.parameters = action.values
            case DefineProcedure():
                pass  # The graph was opened with them.
            case Execute():
                self.end()
                self.query = action.query
                self.before = self.graph.state()
                self.result = self.graph.execute(action.query, self.parameters)
                self.result_checked = self.effects_checked = False
            case ExpectTable():
                self._expect_table(action)
            case ExpectEffects():
                self._expect_effects(action.counts)
            case ExpectError():
                self._expect_error(action)

    def end(self) -> None:
        """Fail on an unexpected error, or on side effects of a failed query."""
        if not self.result_checked:
            self._expect_success()
        if isinstance(self.result, QueryFailure) and not self.effects_checked:
            self._expect_effects({})

    def _set_up(self, query: str) -> None:
        self.query = query
        result = self.graph.execute(query, self.parameters)
        if isinstance(result, QueryFailure):
            raise _Mismatch("set-up", "the set-up succeeds", show_fault(result))

    def _expect_success(self) -> Table:
        self.result_checked = True
        assert self.result is not None, "an expectation follows a query"
        if isinstance(self.result, QueryFailure):
            raise _Mismatch("unexpected error", "no error", show_fault(self.result))
        return self.result

    def _expect_table(self, wanted: ExpectTable) -> None:
        if isinstance(self.result, QueryFailure):
            raise _Mismatch("unexpected error", show_table(wanted), show_fault(self.result))
        found = self._expect_success()
        wrong = compare(wanted, found)
        if wrong:
            raise _Mismatch(wrong, show_table(wanted), show_table(found))

    def _expect_effects(self, wanted: dict[str, int]) -> None:
        self.effects_checked = True
        found = self.before.effects_until(self.graph.state())
        wanted = {name: count for name, count in wanted.items() if count}
        if found != wanted:
            raise _Mismatch("side effects", show_effects(wanted), show_effects(found))

    def _expect_error(self, wanted: ExpectError) -> None:
        self.result_checked = True
        expected = f"{wanted.type} at {wanted.phase}: {wanted.detail}"
        if isinstance(self.result, Table):
            raise _Mismatch("no error", expected, show_table(self.result))
        assert self.result is not None, "an expectation follows a query"
        for name, left, right in (
            ("error type", wanted.type, self.result.type),
            ("error phase", wanted.phase, self.result.phase),
            ("error detail", wanted.detail, self.result.detail),
        ):
            if left not in (right, "any time", "*"):
                raise _Mismatch(name, expected, show_fault(self.result))


def compare(wanted: ExpectTable, found: Table) -> str:
    """Return the kind of mismatch, or an empty string."""
    if wanted.columns != found.columns:
        return "columns"
    want = [tuple(key(v, ordered=wanted.list_order) for v in row) for row in wanted.rows]
    have = [tuple(key(v, ordered=wanted.list_order) for v in row) for row in found.rows]
    if want == have:
        return ""
    if Counter(want) == Counter(have):
        return "order" if wanted.in_order else ""
    return "values" if len(want) == len(have) else "rows"


def show_table(table: Table | ExpectTable) -> str:
    if not table.columns and not table.rows:
        return "(empty)"
    lines = [" | ".join(table.columns)]
    lines += [" | ".join(map(render, row)) for row in table.rows]
    return "\n".join(lines)


def show_effects(counts: dict[str, int]) -> str:
    return "\n".join(f"{name} {count}" for name, count in sorted(counts.items())) or "(none)"


def show_fault(fault: QueryFailure) -> str:
    return f"{fault.type} at {fault.phase}: {fault.detail}\n{fault.message}"
