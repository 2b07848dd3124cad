"""Expression depth and length limits are generous, and exceeding them is an error rather than a crash."""

from __future__ import annotations

import pytest

import samyama
from samyama.errors import SamyamaError

LEVELS, LINKS = 600, 2_000

#: A query and the value of its only column.
DEEP: dict[str, tuple[str, object]] = {
    "parentheses": ("(" * LEVELS + "1" + ")" * LEVELS, 1),
    "sums to the right": ("(1 + " * LEVELS + "1" + ")" * LEVELS, LEVELS + 1),
    "sums to the left": ("(" * LEVELS + "1" + " + 1)" * LEVELS, LEVELS + 1),
    "functions": ("abs(" * LEVELS + "1" + ")" * LEVELS, 1),
    "cases": ("CASE WHEN true THEN " * LEVELS + "1" + " END" * LEVELS, 1),
    "conditions": ("(true AND " * LEVELS + "true" + ")" * LEVELS, True),
    "negations": ("NOT " * LEVELS + "true", True),
    "comprehensions": ("size(" + "[x IN " * LEVELS + "[1]" + "]" * LEVELS + ")", 1),
    "subqueries": (
        "EXISTS { RETURN 1 AS x UNION RETURN " * 50 + "1 AS x" + " } AS x" * 49 + " }",
        True,
    ),
    "additions": (" + ".join(["1"] * LINKS), LINKS),
    "texts": ("size(" + " + ".join(["'ab'"] * LINKS) + ")", 2 * LINKS),
    "additions and subtractions": (" + 1 - ".join(["1"] * (LINKS // 2)), 1),
    "factors": (" * ".join(["1"] * LINKS), 1),
    "ands": (" AND ".join(["true"] * LINKS), True),
    "ors": (" OR ".join(["false"] * LINKS), False),
    "items": ("size([" + ", ".join(["1"] * LINKS) + "])", LINKS),
}

#: Each is opened repeatedly and never closed.
ENDLESS = [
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


@pytest.mark.parametrize("opening", ENDLESS)
def test_unbounded_nesting_is_rejected(db: samyama.Database, opening: str) -> None:
    with pytest.raises(SamyamaError, match="levels deep"):
        db.execute("RETURN " + opening * 20_000)
    assert db.execute("RETURN 1 AS one").value() == [1]


def test_a_chain_that_cannot_be_folded_has_a_limit(db: samyama.Database) -> None:
    with pytest.raises(SamyamaError, match="operators in a row"):
        db.execute("WITH {a: null} AS a RETURN a" + ".a" * 20_000)
