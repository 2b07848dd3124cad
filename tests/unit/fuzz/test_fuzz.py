"""A short run of ``make long NAME=fuzz-cypher``, and parser edge cases."""

import pytest
from tests.support.generators.choices import Choices, Seeded
from tests.unit.fuzz.inputs import corpus, generate_input, mutate
from tests.unit.fuzz.properties import PropertyViolation, check_text

from samyama._cypher.compile import compile as compile_text
from samyama._cypher.errors import CypherError
from samyama._cypher.parser.cursor import DEPTH_MAX

INPUTS = 500


def test_a_short_fuzz_run_passes() -> None:
    counts = {True: 0, False: 0}
    for number in range(INPUTS):
        counts[check_text(generate_input(Choices(Seeded(number))))] += 1
    assert counts[True] > INPUTS / 10, "some inputs are valid"
    assert counts[False] > INPUTS / 10, "some inputs are invalid"


@pytest.mark.long
def test_the_corpus_round_trips() -> None:
    assert sum(map(check_text, corpus())) > 600


#: Each reproduces a bug found by ``make long NAME=fuzz-cypher`` or the corpus.
REGRESSIONS = [
    "DETACH DELETE[[a IN EXISTS{MATCH()MATCH()RETURN a ORDER BY a SKIP 1 LIMIT a}WHERE a:a|(a)]^a]RETURN a ORDER BY a",
    "RETURN [a IN [1] WHERE (a:X|a) | a]",
    "MATCH (d) SEARCH d IN (VECTOR INDEX i FOR [1] WHERE 1 <= d.a <= 2 AND 1 < d.b < 2 AND d.c <> 1 AND d.d IN [1]"
    " AND d.e IS NULL AND d.f IS NOT NULL AND NOT d.g LIMIT 1) WHERE d.h RETURN vector_norm(d.v, MANHATTAN)",
]


@pytest.mark.parametrize("text", REGRESSIONS)
def test_fuzzer_regressions(text: str) -> None:
    assert check_text(text), "the input is valid"


def test_mutations_change_the_input() -> None:
    changed = [mutate(Choices(Seeded(number))) not in corpus() for number in range(50)]
    assert sum(changed) > 40


@pytest.mark.parametrize(
    ("literal", "is_valid"),
    [
        ("9223372036854775807", True),
        ("-9223372036854775808", True),
        ("9223372036854775808", False),
        ("-9223372036854775809", False),
        ("0x7FFFFFFFFFFFFFFF", True),
        ("-0x8000000000000000", True),
        ("0x8000000000000000", False),
        ("- 9223372036854775808", True),
        ("--9223372036854775808", True),
        ("1" + "0" * 5_000, False),
        ("1e308", True),
        ("1e309", False),
    ],
)
def test_boundary_numbers(literal: str, is_valid: bool) -> None:
    text = f"RETURN {literal} AS x"
    check_text(text)
    if is_valid:
        compile_text(text)
        return
    with pytest.raises(CypherError) as caught:
        compile_text(text)
    assert caught.value.detail in (
        "IntegerOverflow",
        "FloatingPointOverflow",
        "InvalidNumberLiteral",
    )


@pytest.mark.parametrize(
    ("opening", "closing", "core"),
    [
        ("(", ")", "1"),
        ("[", "]", "1"),
        ("{a: ", "}", "1"),
        ("coalesce(", ")", "1"),
        ("NOT ", "", "true"),
        ("- ", "", "1"),
        ("CASE WHEN true THEN ", " END", "1"),
        ("EXISTS { RETURN ", " AS x }", "1"),
    ],
)
def test_excessive_nesting_has_a_specific_error(opening: str, closing: str, core: str) -> None:
    def text(depth: int) -> str:
        return f"RETURN {opening * depth}{core}{closing * depth} AS x"

    compile_text(text(20))
    for depth in (DEPTH_MAX + 5, 2_000, 30_000):
        with pytest.raises(CypherError) as caught:
            compile_text(text(depth))
        assert caught.value.detail == "NestingTooDeep"
        check_text(text(depth))


def test_violations_are_reported() -> None:
    """The properties can fail: an error outside its text, and an exception of another kind."""

    class UnexpectedError(Exception):
        pass

    from tests.unit.fuzz import properties

    error = CypherError.__new__(CypherError)
    error.offset, error.line, error.column = 7, 1, 8
    with pytest.raises(PropertyViolation, match="is at 7"):
        properties._check_error("abc", error)

    def fails(_: str) -> None:
        raise UnexpectedError("injected")

    with pytest.raises(PropertyViolation, match="UnexpectedError: injected"):
        properties._call_checked("abc", fails, "parse")
