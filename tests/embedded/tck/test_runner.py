"""The TCK runner accepts correct results, and detects and classifies each kind of wrong one."""

import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from tests.embedded.tck import literals, temporal
from tests.embedded.tck.adapter import Graph, QueryFailure, State, Table
from tests.embedded.tck.embedded import Embedded
from tests.embedded.tck.runner import run_scenario
from tests.embedded.tck.steps import TableProcedure, read
from tests.embedded.tck.suite import Scenario, Step, Suite
from tests.embedded.tck.values import Node, Relationship, key, render
from tests.embedded.tck.values import Path as GraphPath

CORRECT_RESULTS = Path(__file__).with_name("correct_results.feature")


@pytest.fixture(scope="module")
def suite(tmp_path_factory: pytest.TempPathFactory) -> Suite:
    directory = tmp_path_factory.mktemp("tck")
    (directory / "features" / "basics").mkdir(parents=True)
    shutil.copy(CORRECT_RESULTS, directory / "features" / "basics")
    (directory / "graphs" / "binary-tree-1").mkdir(parents=True)
    graph = directory / "graphs" / "binary-tree-1" / "binary-tree-1.cypher"
    graph.write_text("CREATE (:X)", "utf-8")
    return Suite(directory)


def scenario_named(suite: Suite, name: str) -> Scenario:
    (result,) = suite.scenarios(name=name)
    return result


Outcome = Table | QueryFailure


class FaultyAdapter:
    """The embedded adapter, with faults injected into its results and states."""

    name = "faulty"

    def __init__(
        self,
        result: Callable[[Outcome], Outcome] = lambda result: result,
        state: Callable[[State], State] = lambda state: state,
        trigger: str = "",
    ) -> None:
        self.result, self.corrupt_state, self.trigger = result, state, trigger

    @contextmanager
    def open(self, scenario: Scenario, procedures: Sequence[TableProcedure]) -> Iterator[Graph]:
        with Embedded().open(scenario, procedures) as graph:
            yield _FaultyGraph(graph, self)

    def close(self) -> None:
        pass


class _FaultyGraph:
    def __init__(self, graph: Graph, adapter: FaultyAdapter) -> None:
        self.graph, self.adapter = graph, adapter
        self.has_run = False

    def execute(self, query: str, parameters: dict[str, Any]) -> Outcome:
        result = self.graph.execute(query, parameters)
        if self.adapter.trigger in query and not query.startswith("CREATE (:"):
            self.has_run = True
            return self.adapter.result(result)
        return result

    def state(self) -> State:
        state = self.graph.state()
        return self.adapter.corrupt_state(state) if self.has_run else state


def test_correct_results_pass(suite: Suite) -> None:
    scenarios = list(suite.scenarios())
    assert len(scenarios) == 7
    for scenario in scenarios:
        verdict = run_scenario(suite, scenario, Embedded())
        assert verdict.passed, verdict


def cell(row: int, column: int, value: Any) -> Callable[[Outcome], Outcome]:
    def corrupt(result: Outcome) -> Outcome:
        assert isinstance(result, Table), result
        rows = [list(cells) for cells in result.rows]
        rows[row][column] = value
        return replace(result, rows=tuple(map(tuple, rows)))

    return corrupt


def rows(change: Callable[[tuple[Any, ...]], tuple[Any, ...]]) -> Callable[[Outcome], Outcome]:
    def corrupt(result: Outcome) -> Outcome:
        assert isinstance(result, Table), result
        return replace(result, rows=change(result.rows))

    return corrupt


def columns(*names: str) -> Callable[[Outcome], Outcome]:
    def corrupt(result: Outcome) -> Outcome:
        assert isinstance(result, Table), result
        return replace(result, columns=names)

    return corrupt


A = Node(frozenset({"A"}), {"num": 1, "list": [1, 2]})
B = Node(frozenset({"B"}), {"name": "it's"})
T = Relationship("T", {"w": 0.5})
FAULT = QueryFailure("TypeError", "runtime", "InvalidArgumentType", "injected")

FAULTS: list[tuple[str, str, Callable[[Outcome], Outcome]]] = [
    ("scalars", "values", cell(0, 0, 2)),
    ("scalars", "values", cell(0, 0, 1.0)),
    ("scalars", "values", cell(1, 0, 2)),
    ("scalars", "values", cell(2, 0, "y")),
    ("scalars", "values", cell(3, 0, "null")),
    ("scalars", "values", cell(4, 0, 1)),
    ("scalars", "values", cell(0, 1, [1, 1.0])),
    ("scalars", "values", cell(0, 1, [1])),
    ("scalars", "order", rows(lambda result: result[::-1])),
    ("scalars", "rows", rows(lambda result: result[1:])),
    ("scalars", "rows", rows(lambda result: (*result, result[0]))),
    ("scalars", "columns", columns("a", "c")),
    ("scalars", "columns", columns("b", "a")),
    ("scalars", "unexpected error", lambda _: FAULT),
    ("entities", "values", cell(0, 0, replace(A, labels=frozenset()))),
    ("entities", "values", cell(0, 0, replace(A, labels=frozenset("AB")))),
    ("entities", "values", cell(0, 0, replace(A, properties={"num": 1, "list": [2, 1]}))),
    ("entities", "values", cell(0, 0, replace(A, properties={"num": 1}))),
    ("entities", "values", cell(0, 0, {"num": 1, "list": [1, 2]})),
    ("entities", "values", cell(0, 1, replace(T, type="U"))),
    ("entities", "values", cell(0, 1, replace(T, properties={}))),
    ("entities", "values", cell(0, 3, GraphPath(B, ((T, True, A),)))),
    ("entities", "values", cell(0, 3, GraphPath(A, ((T, False, B),)))),
    ("entities", "values", cell(0, 3, GraphPath(B, ()))),
    ("entities", "values", cell(0, 4, {"k": [1, 2], "l": None})),
    ("lists", "values", cell(0, 0, [2, 3, 3])),
    ("writes", "rows", rows(lambda _: ((),))),
    ("writes", "columns", columns("a")),
    (
        "an error",
        "error type",
        lambda _: QueryFailure("TypeError", "compile time", "UndefinedVariable", ""),
    ),
    (
        "an error",
        "error phase",
        lambda _: QueryFailure("SyntaxError", "runtime", "UndefinedVariable", ""),
    ),
    (
        "an error",
        "error detail",
        lambda _: QueryFailure("SyntaxError", "compile time", "Other", ""),
    ),
    ("an error", "no error", lambda _: Table(("missing",), ((1,),))),
    ("procedures", "values", cell(0, 0, "yes")),
]


@pytest.mark.parametrize(("name", "mismatch", "corrupt"), FAULTS)
def test_an_injected_wrong_result_is_caught(
    suite: Suite, name: str, mismatch: str, corrupt: Callable[[Outcome], Outcome]
) -> None:
    assert (
        run_scenario(suite, scenario_named(suite, name), FaultyAdapter(corrupt)).mismatch
        == mismatch
    )


@pytest.mark.parametrize(
    ("name", "corrupt"),
    [
        ("scalars", cell(0, 0, 1)),
        ("entities", rows(lambda actual: actual[::-1])),
        ("lists", cell(0, 0, [1, 2, 3])),
    ],
)
def test_permitted_differences_pass(
    suite: Suite, name: str, corrupt: Callable[[Outcome], Outcome]
) -> None:
    assert run_scenario(suite, scenario_named(suite, name), FaultyAdapter(corrupt)).passed


@pytest.mark.parametrize("name", ["scalars", "writes", "an error"])
@pytest.mark.parametrize("kind", ["nodes", "relationships", "labels", "properties"])
@pytest.mark.parametrize("adds", [True, False])
def test_an_injected_side_effect_is_caught(suite: Suite, name: str, kind: str, adds: bool) -> None:
    def corrupt(state: State) -> State:
        actual = sorted(getattr(state, kind), key=repr)
        return replace(state, **{kind: frozenset([*actual, "injected"] if adds else actual[1:])})

    # An error implies that nothing was changed, although no step says so.
    assert (
        run_scenario(suite, scenario_named(suite, name), FaultyAdapter(state=corrupt)).mismatch
        == "side effects"
    )


def test_a_wrong_control_query_result_is_caught(suite: Suite) -> None:
    adapter = FaultyAdapter(cell(0, 0, 2), trigger="(c:C)")
    assert run_scenario(suite, scenario_named(suite, "writes"), adapter).mismatch == "values"


def test_an_unexpected_error_is_caught(suite: Suite) -> None:
    scenario = scenario_named(suite, "an error")
    unchecked = replace(scenario, steps=scenario.steps[:-1])
    assert run_scenario(suite, unchecked, Embedded()).mismatch == "unexpected error"


def test_a_failed_setup_is_reported(suite: Suite) -> None:
    broken = Step("having executed:", "CREATE (:A", ())
    scenario = scenario_named(suite, "scalars")
    assert (
        run_scenario(suite, replace(scenario, steps=(broken, *scenario.steps)), Embedded()).mismatch
        == "set-up"
    )


def test_an_unknown_step_is_reported(suite: Suite) -> None:
    unknown = Step("the moon should be full", None, ())
    scenario = scenario_named(suite, "scalars")
    verdict = run_scenario(suite, replace(scenario, steps=(*scenario.steps, unknown)), Embedded())
    assert not verdict.passed
    assert "the moon should be full" in verdict.actual


@pytest.mark.parametrize(
    "text",
    [
        "null",
        "true",
        "-3",
        "1.5",
        "1e+20",
        "NaN",
        "-Inf",
        r"'a \'quoted\' \\ text'",
        "[1, [2.0], {k: null}]",
        "{}",
        "(:A:B {k: 'v', l: [1]})",
        "()",
        "[:T {k: 1}]",
        "<(:A)-[:T]->({k: 1})<-[:U {w: 0.5}]-()>",
    ],
)
def test_literals_are_read_and_written(text: str) -> None:
    assert render(literals.parse(text)) == text


@pytest.mark.parametrize("text", ["", "1 2", "[1", "'open", "(:A", "{k 1}", "<()-[:T]-()>", "no"])
def test_invalid_literals_are_rejected(text: str) -> None:
    with pytest.raises(literals.LiteralError):
        literals.parse(text)


def test_equality_is_exact_where_it_must_be() -> None:
    assert key(0.0) == key(-0.0)
    assert key(float("nan")) == key(float("nan"))
    assert key(1) != key(1.0)
    assert key(True) != key(1)
    assert key("1") != key(1)
    assert key([1, 2]) != key([2, 1])
    assert key([[2, 1], 3], ordered=False) == key([3, [1, 2]], ordered=False)
    assert key({"a": None}) != key({})


@pytest.mark.parametrize(
    ("kind", "parts", "text"),
    [
        ("date", (0,), "1970-01-01"),
        ("date", (-719_529,), "-0001-12-31"),
        ("date", (365_241_780_471,), "+999999999-12-31"),
        ("local_time", (43_260_000_000_000,), "12:01"),
        ("local_time", (1_500_000_000,), "00:00:01.500"),
        ("time", (0, -3_599), "00:00-00:59:59"),
        ("local_datetime", (-1, 1_000), "1969-12-31T23:59:59.000001"),
        ("datetime", (0, 0, 3_600, "Europe/Stockholm"), "1970-01-01T01:00+01:00[Europe/Stockholm]"),
        ("duration", (0, 0, 0, 0), "PT0S"),
        ("duration", (14, -3, -60, -1_000_000), "P1Y2M-3DT-1M-0.001S"),
        ("duration", (-13, 0, -2, 1_000_000), "P-1Y-1MT-1.999S"),
        ("duration", (0, 1, -1, 999_000_000), "P1DT-0.001S"),
    ],
)
def test_temporal_text(kind: str, parts: tuple[Any, ...], text: str) -> None:
    assert temporal.text(kind, parts) == text


def test_an_unknown_side_effect_is_rejected() -> None:
    sentence = "the side effects should be:"
    with pytest.raises(ValueError, match=r"no side effect \+triples"):
        read(Step(sentence, None, (("+triples", "1"),)))


def test_the_suite_is_found_by_name_and_by_folder(suite: Suite, tmp_path: Path) -> None:
    assert not list(suite.scenarios(folder="elsewhere"))
    assert not list(Suite(tmp_path).scenarios())
