"""A slice of what a real Neo4j has answered, compared with Samyama without Java."""

from __future__ import annotations

import itertools

import pytest
from tests.language.against_neo4j.answers import EXPRESSIONS, read_answers
from tests.language.against_neo4j.cases import case_files
from tests.language.against_neo4j.forms import all_forms
from tests.language.against_neo4j.known import Difference, KnownDifferences
from tests.language.against_neo4j.matrix import differences
from tests.language.against_neo4j.sides import Side, prepare

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

FORMS = all_forms()
#: A prime, so that the slice meets all values of each place.
EVERY = 97


@pytest.mark.cluster
def test_a_slice_of_neo4js_answers() -> None:
    kept = read_answers(EXPRESSIONS.read_text("utf-8"), FORMS)
    known, wrong = KnownDifferences(), []
    with Cluster(1) as cluster:
        prepare(cluster.nodes[0].bolt)
        samyama = Side(cluster.nodes[0].bolt)
        for number, form in enumerate(FORMS):
            first = number % min(EVERY, len(kept[form.text]))
            slice = dict(itertools.islice(kept[form.text].items(), first, None, EVERY))
            ours = samyama.answers(form.text, list(slice), slice)
            found = differences(form, ours, slice, known)
            wrong += found
    assert_excused(wrong)


@pytest.mark.cluster
def test_the_cases_have_neo4js_answers() -> None:
    known = KnownDifferences()
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt, timeout_s=120) as samyama:
        assert_excused(
            [one for file in case_files() for one in file.compare(samyama, known) if one]
        )


def assert_excused(found: list[Difference]) -> None:
    wrong = (one for one in found if one.excuse is None)
    shown = [f"{one.statement} is {one.ours}, in Neo4j {one.theirs}" for one in wrong]
    assert not shown, (
        "answers differ from Neo4j's: mend them, or name them in docs/cypher/differences.md\n"
        + "\n".join(shown[:40])
    )


def test_answers_are_kept_of_every_expression() -> None:
    kept = read_answers(EXPRESSIONS.read_text("utf-8"), FORMS)
    missing = [form.text for form in FORMS if not kept[form.text]]
    assert not missing, f"run `make against-neo4j KEEP=1`: no answers are kept of {missing}"


def test_a_row_excuses_what_it_names_and_nothing_else() -> None:
    known = KnownDifferences(
        "| `text-of-points` | `toString(POINT)` `'a' \\| *` | `error *` | `'*'` | because |\n"
    )
    assert known.excuse(("toString(p)", "toString(POINT)"), "error TypeError", "'x'")
    assert known.excuse(("'a' | 1",), "error TypeError", "'a1'")
    assert known.excuse(("toString(p)", "toString(POINT)"), "'y'", "'x'") is None
    assert known.excuse(("toString(MAP)",), "error TypeError", "'x'") is None
    assert known.used == {"text-of-points": 2}
    assert known.unused == []
