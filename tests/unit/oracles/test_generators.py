"""The generators are deterministic, and their queries round-trip, shrink and often return rows."""

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from tests.support.generators.choices import Choices, Recorded, Seeded, shrink
from tests.support.generators.graphs import GraphSpec, generate_graph
from tests.support.generators.hypothesis_source import HypothesisSource
from tests.support.generators.queries import generate_query
from tests.support.generators.reduce import reduce_graph, reduce_query
from tests.support.generators.unparse import unparse
from tests.support.generators.writes import generate_write
from tests.support.reference.tree import shape, walk

from samyama._cypher import ast
from samyama._cypher.parser import parse


def _strip_names(tree: ast.Statement) -> object:
    for node in walk(tree):
        if isinstance(node, ast.Item) and not node.aliased:
            node.name = ""
    return shape(tree)


def test_a_case_is_replayed_from_its_decisions() -> None:
    for seed in range(30):
        first = Choices(Seeded(seed))
        text = generate_query(first).text
        assert generate_query(Choices(Recorded(first.decisions))).text == text


@settings(max_examples=40, deadline=None, derandomize=True, suppress_health_check=list(HealthCheck))
@given(st.data())
def test_generated_queries_round_trip(data: st.DataObject) -> None:
    choices = Choices(HypothesisSource(data))
    text = generate_query(choices).text if choices.chance(60) else generate_write(choices).text
    tree = parse(text)
    assert _strip_names(parse(unparse(tree))) == _strip_names(tree)


def test_the_simplest_graph_and_query_are_simple() -> None:
    assert generate_graph(Choices(Recorded([]))) == GraphSpec()
    assert len(generate_query(Choices(Recorded([]))).text) < 60


def test_a_list_of_decisions_shrinks() -> None:
    def still_fails(decisions: list[int]) -> bool:
        return "OPTIONAL" in generate_query(Choices(Recorded(decisions))).text

    decisions = next(
        choices.decisions
        for seed in range(200)
        if "OPTIONAL" in generate_query(choices := Choices(Seeded(seed))).text
    )
    small = shrink(decisions, still_fails, tries=2_000)
    assert still_fails(small)
    assert len(small) < len(decisions)


def test_a_query_and_a_graph_are_minimized() -> None:
    text = next(
        text
        for seed in range(200)
        if "UNWIND" in (text := generate_query(Choices(Seeded(seed))).text) and len(text) > 300
    )
    small = reduce_query(text, lambda candidate: "UNWIND" in candidate)
    assert len(small) < 40
    graph = next(
        graph
        for seed in range(200)
        if len((graph := generate_graph(Choices(Seeded(seed)))).relationships) > 5
    )
    smallest = reduce_graph(
        graph, lambda candidate: any(r.type == "S" for r in candidate.relationships)
    )
    assert len(smallest.nodes) <= 2
    assert len(smallest.relationships) == 1
