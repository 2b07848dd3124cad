"""Runs one scenario and checks its expectations."""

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

__all__ = ["ScenarioResult", "run_scenario"]


@dataclass(frozen=True, slots=True)
class ScenarioResult:
    """``mismatch`` is the kind of mismatch (values, order, columns, side effects, ...), or empty on success."""

    mismatch: str = ""
    query: str = ""
    expected: str = ""
    actual: str = ""

    @property
    def passed(self) -> bool:
        return not self.mismatch


class _Mismatch(Exception):
    def __init__(self, mismatch: str, expected: str, actual: str) -> None:
        super().__init__(mismatch)
        self.mismatch, self.expected, self.actual = mismatch, expected, actual


def run_scenario(suite: Suite, scenario: Scenario, adapter: Adapter) -> ScenarioResult:
    """Run a scenario. The result captures every failure, including bugs in the runner."""
    run = None
    try:
        actions = [read(step) for step in scenario.steps]
        procedures = [a.procedure for a in actions if isinstance(a, DefineProcedure)]
        with adapter.open(scenario, procedures) as graph:
            run = _ScenarioRun(suite, graph)
            for action in actions:
                run.do(action)
            run.end()
    except _Mismatch as result:
        return ScenarioResult(
            result.mismatch, run.query if run else "", result.expected, result.actual
        )
    except Exception:
        query = run.query if run else ""
        return ScenarioResult(
            "the runner or the engine crashed", query, "", traceback.format_exc(limit=6)
        )
    return ScenarioResult()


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
            raise _Mismatch("set-up", "the set-up succeeds", show_failure(result))

    def _expect_success(self) -> Table:
        self.result_checked = True
        assert self.result is not None, "an expectation follows a query"
        if isinstance(self.result, QueryFailure):
            raise _Mismatch("unexpected error", "no error", show_failure(self.result))
        return self.result

    def _expect_table(self, expected: ExpectTable) -> None:
        if isinstance(self.result, QueryFailure):
            raise _Mismatch("unexpected error", show_table(expected), show_failure(self.result))
        result = self._expect_success()
        mismatch = compare(expected, result)
        if mismatch:
            raise _Mismatch(mismatch, show_table(expected), show_table(result))

    def _expect_effects(self, expected: dict[str, int]) -> None:
        self.effects_checked = True
        result = self.before.effects_until(self.graph.state())
        expected = {name: count for name, count in expected.items() if count}
        if result != expected:
            raise _Mismatch("side effects", show_effects(expected), show_effects(result))

    def _expect_error(self, expectation: ExpectError) -> None:
        self.result_checked = True
        expected = f"{expectation.type} at {expectation.phase}: {expectation.detail}"
        if isinstance(self.result, Table):
            raise _Mismatch("no error", expected, show_table(self.result))
        assert self.result is not None, "an expectation follows a query"
        for name, left, right in (
            ("error type", expectation.type, self.result.type),
            ("error phase", expectation.phase, self.result.phase),
            ("error detail", expectation.detail, self.result.detail),
        ):
            if left not in (right, "any time", "*"):
                raise _Mismatch(name, expected, show_failure(self.result))


def compare(expected: ExpectTable, result: Table) -> str:
    """Return the kind of mismatch, or an empty string."""
    if expected.columns != result.columns:
        return "columns"
    expected_keys = [
        tuple(key(v, ordered=expected.list_order) for v in row) for row in expected.rows
    ]
    actual_keys = [tuple(key(v, ordered=expected.list_order) for v in row) for row in result.rows]
    if expected_keys == actual_keys:
        return ""
    if Counter(expected_keys) == Counter(actual_keys):
        return "order" if expected.in_order else ""
    return "values" if len(expected_keys) == len(actual_keys) else "rows"


def show_table(table: Table | ExpectTable) -> str:
    if not table.columns and not table.rows:
        return "(empty)"
    lines = [" | ".join(table.columns)]
    lines += [" | ".join(map(render, row)) for row in table.rows]
    return "\n".join(lines)


def show_effects(counts: dict[str, int]) -> str:
    return "\n".join(f"{name} {count}" for name, count in sorted(counts.items())) or "(none)"


def show_failure(failure: QueryFailure) -> str:
    return f"{failure.type} at {failure.phase}: {failure.detail}\n{failure.message}"
