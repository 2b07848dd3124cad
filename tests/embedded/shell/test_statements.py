"""Statement splitting and completion."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from samyama._cli.shell.completion import Names, complete
from samyama._cypher.statements import Splitter


def split(*chunks: str) -> list[tuple[str, int]]:
    splitter = Splitter()
    result = [s for chunk in chunks for s in splitter.feed(chunk)]
    if (last := splitter.finish()) is not None:
        result.append(last)
    return [(s.text, s.line) for s in result]


@pytest.mark.parametrize(
    ("text", "statements"),
    [
        ("RETURN 1; RETURN 2;", [("RETURN 1", 1), ("RETURN 2", 1)]),
        ("RETURN ';' AS x; RETURN 2", [("RETURN ';' AS x", 1), ("RETURN 2", 1)]),
        ('RETURN "a\\";b";\nRETURN `x;y`;', [('RETURN "a\\";b"', 1), ("RETURN `x;y`", 2)]),
        ("// a;b\nRETURN 1; /* ; */ ;;\n", [("// a;b\nRETURN 1", 1)]),
        ("RETURN 1 // no;\n + 1;", [("RETURN 1 // no;\n + 1", 1)]),
        (":begin\nRETURN 1;\n:commit", [(":begin", 1), ("RETURN 1", 2), (":commit", 3)]),
        ("MATCH (n\n:Label) RETURN n;", [("MATCH (n\n:Label) RETURN n", 1)]),
        ("\n\n  RETURN 1;", [("RETURN 1", 3)]),
        ("// nothing", []),
        (":param x => 1;\n", [(":param x => 1", 1)]),
        ("// why\n:param x => 1\nRETURN $x;", [(":param x => 1", 2), ("RETURN $x", 3)]),
        ("/* a\nb */ :begin\n", [(":begin", 2)]),
        ("RETURN 1;\nexit\n", [("RETURN 1", 1), (":exit", 2)]),
        ("QUIT;\n", [(":quit", 1)]),
        ("help", [(":help", 1)]),
        ("MATCH (exit)\nRETURN exit;", [("MATCH (exit)\nRETURN exit", 1)]),
        (
            ":auto MATCH (n)\nRETURN n; RETURN 2;",
            [(":auto MATCH (n)\nRETURN n", 1), ("RETURN 2", 2)],
        ),
    ],
)
def test_statement_boundaries(text: str, statements: list[tuple[str, int]]) -> None:
    assert split(text + "\n") == statements


@given(
    st.one_of(
        st.text("ab;:'\"`\\/*\n ", max_size=40),
        st.lists(st.sampled_from(["exit", ":auto ", ":a", ";", "\n", "//", "/*", "*/", "x"])).map(
            "".join
        ),
    ),
    st.integers(0, 40),
)
def test_splitting_is_independent_of_chunking(text: str, split_at: int) -> None:
    text += "\n"
    assert split(text) == split(text[:split_at], text[split_at:])


NAMES = Names(
    labels=["Person", "Has Space"],
    types=["KNOWS", "KEEPS"],
    keys=["name", "born"],
    procedures=["db.labels", "db.ping"],
    functions=["toLower", "toUpper", "point.distance"],
)


@pytest.mark.parametrize(
    ("before", "completions"),
    [
        ("MATCH (p:P", ["Person"]),
        ("MATCH (p:", ["Person", "`Has Space`"]),
        ("MATCH ()-[:K", ["KEEPS", "KNOWS"]),
        ("MATCH ()-[r:KEEPS|KN", ["KNOWS"]),
        ("MATCH (p)-[:K]->(:Per", ["Person"]),
        ("CALL db.l", ["db.labels"]),
        ("MATCH (p) RETURN p.n", ["p.name"]),
        ("RETURN toL", ["toLower("]),
        ("RETURN point.d", ["point.distance("]),
        ("MATCH (person) RETURN per", ["person"]),
        ("mat", ["match "]),
        ("OPT", ["OPTIONAL ", "OPTIONS "]),
        (":co", [":commit"]),
    ],
)
def test_completion_depends_on_context(before: str, completions: list[str]) -> None:
    assert complete(before, NAMES, [":commit", ":begin"]) == completions
