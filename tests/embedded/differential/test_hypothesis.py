"""Differential tests of the engine against the reference, with Hypothesis for exploration and shrinking."""

from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st
from tests.embedded.differential.checks import Reads, Writes
from tests.embedded.metamorphic.check import Inconclusive
from tests.embedded.metamorphic.harness import Harness
from tests.support.generators.choices import Choices
from tests.support.generators.graphs import generate_graph
from tests.support.generators.hypothesis_source import HypothesisSource

EXAMPLES = settings(
    max_examples=60,
    deadline=None,
    derandomize=True,
    suppress_health_check=list(HealthCheck),
)


@pytest.fixture(scope="module")
def harness() -> Iterator[Harness]:
    harness = Harness()
    yield harness
    harness.close()


def _check(harness: Harness, data: st.DataObject, check: Reads | Writes) -> None:
    choices = Choices(HypothesisSource(data))
    graph, query = generate_graph(choices, 5), check.make(choices)
    harness.load(graph)
    try:
        violation = check.run(harness, query, choices)
    except Inconclusive:
        assume(False)
        return
    assert violation is None, (
        f"{violation.kind}\n{graph.create()}\n{query.text}\n{violation.executed}"
    )


@EXAMPLES
@given(st.data())
def test_reads_agree(harness: Harness, data: st.DataObject) -> None:
    _check(harness, data, Reads())


@EXAMPLES
@given(st.data())
def test_writes_agree(harness: Harness, data: st.DataObject) -> None:
    _check(harness, data, Writes())
