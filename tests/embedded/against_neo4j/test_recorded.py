"""Compares Samyama with a sample of recorded Neo4j results."""

import itertools

import msgspec
import pytest
from tests.embedded.against_neo4j.cases import case_files
from tests.embedded.against_neo4j.known import Difference, KnownDifferences
from tests.embedded.against_neo4j.matrix import differences
from tests.embedded.against_neo4j.recorded import EXPRESSIONS, read_results
from tests.embedded.against_neo4j.runner import Runner, prepare
from tests.embedded.against_neo4j.templates import all_templates
from tests.embedded.tck.suite import find_suite

import samyama
from samyama._cypher.semantic.signatures import FUNCTIONS, SYNTAX
from samyama.errors import ClientError
from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

TEMPLATES = all_templates()
#: A prime stride, so that the sample covers all values of each argument.
SAMPLE_STRIDE = 97


@pytest.mark.cluster
def test_sampled_expressions_match_neo4j() -> None:
    recorded = read_results(EXPRESSIONS.read_text("utf-8"), TEMPLATES)
    known, unexpected = KnownDifferences(), []
    with Cluster(1) as cluster:
        prepare(cluster.nodes[0].bolt)
        connection = Runner(cluster.nodes[0].bolt)
        for number, template in enumerate(TEMPLATES):
            step = 1 if template.is_always_compared else SAMPLE_STRIDE
            first = number % min(step, len(recorded[template.text]))
            sample = dict(itertools.islice(recorded[template.text].items(), first, None, step))
            ours = connection.results(template.text, list(sample), sample)
            mismatches = differences(template, ours, sample, known)
            unexpected += mismatches
    assert_allowed(unexpected)


@pytest.mark.cluster
def test_cases_match_neo4j() -> None:
    known = KnownDifferences()
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt, timeout_s=120) as ours:
        assert_allowed(
            [
                difference
                for file in case_files()
                for difference in file.compare(ours, known)
                if difference
            ]
        )


def test_function_names_ignore_case_but_not_spelling() -> None:
    names = {function.name.lower() for function in FUNCTIONS}
    with samyama.open() as db:

        def is_known(name: str) -> bool:
            try:
                db.execute(f"EXPLAIN RETURN {name}()").consume()
            except ClientError as error:
                return "Unknown function" not in str(error)
            return True

        for name in sorted(names - SYNTAX):
            assert is_known(name.upper()), name
            assert is_known(f"{name}s") == (f"{name}s" in names), name


def assert_allowed(mismatches: list[Difference]) -> None:
    unexpected = (difference for difference in mismatches if difference.exemption is None)
    lines = [
        f"{difference.statement} is {difference.ours}, in Neo4j {difference.theirs}"
        for difference in unexpected
    ]
    assert not lines, (
        "results differ from Neo4j's: fix them (known.py says which exceptions are allowed)\n"
        + "\n".join(lines[:40])
    )


def test_every_expression_has_recorded_results() -> None:
    recorded = read_results(EXPRESSIONS.read_text("utf-8"), TEMPLATES)
    missing = [template.text for template in TEMPLATES if not recorded[template.text]]
    assert not missing, (
        f"run `make long NAME=against-neo4j ARGS=--record`: no recorded results for {missing}"
    )


PATTERNS = """
[both_fail.codes]
why = "because"
statements = ["*"]
here = ["error TypeError"]
neo4j = ["error *"]

[only_samyama_fails.points]
why = "because"
statements = ["toString(POINT)"]
here = ["error *"]

[only_neo4j_fails.fields]
why = "because"
statements = ["DURATION.*"]
neo4j = ["error *"]

[different.product]
neo4j_bug = "because"
cases = [["2 * 3", "6", "7"]]
"""


@pytest.mark.parametrize(
    ("statement", "ours", "theirs", "exemption"),
    [
        ("x", "error TypeError", "error SyntaxError", "codes"),
        ("x", "error TypeError", "1", None),
        ("toString(POINT)", "error TypeError", "'x'", "points"),
        ("toString(POINT)", "'y'", "'x'", None),
        ("DURATION.day", "3", "error TypeError", "fields"),
        ("DURATION.day", "null", "error TypeError", None),
        ("DURATION.day", "[1, null]", "error TypeError: no such field", None),
        ("DURATION.day", "3", "4", None),
        ("2 * 3", "6", "7", "product"),
        ("2 + 3", "6", "7", None),
        ("2 * 3", "5", "7", None),
        ("2 * 3", "6", "8", None),
    ],
)
def test_an_entry_allows_only_what_it_names(
    statement: str, ours: str, theirs: str, exemption: str | None
) -> None:
    assert KnownDifferences(PATTERNS).exemption((statement,), ours, theirs) == exemption


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ('different.x = {cases = [["a", "1", "2"]]}', "exactly one"),
        ('different.x = {neo4j_bug = "b", cases = [["a"]]}', "both results"),
        ('different.x = {unspecified = "b", cases = [["a"]]}', "both results"),
        ('different.x = {unspecified = "b", statements = ["*"]}', "unknown field"),
        ('only_neo4j_fails.x = {why = "b", statements = ["*"], neo4j = ["error *"]}', "message"),
    ],
)
def test_a_broad_or_unjustified_entry_is_rejected(entry: str, message: str) -> None:
    with pytest.raises(msgspec.ValidationError, match=message):
        KnownDifferences(entry)


def test_the_cited_tck_scenarios_exist() -> None:
    for entry in KnownDifferences().entries.different.values():
        if entry.tck:
            assert any(find_suite().scenarios(*entry.tck.split(" ", 1))), entry.tck
