"""Expression depth and length limits are generous, and exceeding them is an error rather than a crash."""

import pytest

import samyama
from samyama.errors import SamyamaError

LEVELS, TERMS = 600, 2_000

#: A query and the value of its only column.
DEEP: dict[str, tuple[str, object]] = {
    "parentheses": ("(" * LEVELS + "1" + ")" * LEVELS, 1),
    "right-nested sums": ("(1 + " * LEVELS + "1" + ")" * LEVELS, LEVELS + 1),
    "left-nested sums": ("(" * LEVELS + "1" + " + 1)" * LEVELS, LEVELS + 1),
    "functions": ("abs(" * LEVELS + "1" + ")" * LEVELS, 1),
    "cases": ("CASE WHEN true THEN " * LEVELS + "1" + " END" * LEVELS, 1),
    "conditions": ("(true AND " * LEVELS + "true" + ")" * LEVELS, True),
    "negations": ("NOT " * LEVELS + "true", True),
    "comprehensions": ("size(" + "[x IN " * LEVELS + "[1]" + "]" * LEVELS + ")", 1),
    "subqueries": (
        "EXISTS { RETURN 1 AS x UNION RETURN " * 50 + "1 AS x" + " } AS x" * 49 + " }",
        True,
    ),
    "additions": (" + ".join(["1"] * TERMS), TERMS),
    "strings": ("size(" + " + ".join(["'ab'"] * TERMS) + ")", 2 * TERMS),
    "additions and subtractions": (" + 1 - ".join(["1"] * (TERMS // 2)), 1),
    "factors": (" * ".join(["1"] * TERMS), 1),
    "ands": (" AND ".join(["true"] * TERMS), True),
    "ors": (" OR ".join(["false"] * TERMS), False),
    "items": ("size([" + ", ".join(["1"] * TERMS) + "])", TERMS),
}

#: Each is opened repeatedly and never closed.
OPENERS = [
    "(",
    "[",
    "{a: ",
    "NOT ",
    "- ",
    "abs(",
    "CASE WHEN ",
    "EXISTS { RETURN ",
    "[x IN ",
    "(1 + ",
]


@pytest.fixture(scope="module")
def db() -> samyama.Database:
    with samyama.open() as database:
        yield database


@pytest.mark.parametrize("name", DEEP)
def test_deep_and_long_expressions_evaluate(db: samyama.Database, name: str) -> None:
    text, value = DEEP[name]
    assert db.execute(f"RETURN {text} AS value").value() == [value]


@pytest.mark.parametrize("opening", OPENERS)
def test_unbounded_nesting_is_rejected(db: samyama.Database, opening: str) -> None:
    with pytest.raises(SamyamaError, match="levels deep"):
        db.execute("RETURN " + opening * 20_000)
    assert db.execute("RETURN 1 AS one").value() == [1]


def test_a_chain_that_cannot_be_folded_has_a_limit(db: samyama.Database) -> None:
    with pytest.raises(SamyamaError, match="operators in a row"):
        db.execute("WITH {a: null} AS a RETURN a" + ".a" * 20_000)
