"""Fuzzer inputs: mutated TCK queries, output of a loose grammar, and edge cases.

The grammar mostly produces almost-valid Cypher. Edge cases include numbers around 2^63, deep nesting, long tokens,
unusual Unicode and unclosed delimiters.
"""

import functools

from tests.support.generators.choices import Choices
from tests.support.generators.queries import generate_query
from tests.support.generators.writes import generate_write
from tests.support.markdown import blocks
from tests.support.paths import ROOT

__all__ = ["mutate", "generate_input"]

_NUMBERS = (
    "9223372036854775807",
    "9223372036854775808",
    "-9223372036854775808",
    "-9223372036854775809",
    "9223372036854775809",
    "18446744073709551616",
    "0x7FFFFFFFFFFFFFFF",
    "0x8000000000000000",
    "-0x8000000000000000",
    "0xFFFFFFFFFFFFFFFFF",
    "0o777777777777777777777",
    "0o1777777777777777777777",
    "1e308",
    "1e309",
    "1e-400",
    ".5",
    "5.",
    "1.2.3",
    "0x",
    "0o9",
    "1_000",
    "00012",
    "1e",
    "9" * 400,
    "0." + "0" * 400 + "1",
    "1" * 5_000,
    "1e99999999999999999999",
)
_UNICODE = (
    "\ufeff",
    "\u200b",
    "\u2028",
    "\u00a0",
    "\u3000",
    "é",
    "ß",
    "İ",
    "ﬁ",
    "Ω",
    "日本",
    "𝒳",
    "😀",
    "\U0010ffff",
    "\u0000",
    "\u0301",
    "–",
    "—",
    "“",
    "’",
    "\u202e",
)
_WORDS = """
    MATCH OPTIONAL RETURN WITH WHERE UNWIND CREATE MERGE SET REMOVE DELETE DETACH CALL YIELD UNION ALL ORDER
    BY SKIP LIMIT DISTINCT AS AND OR XOR NOT IN STARTS ENDS CONTAINS IS NULL CASE WHEN THEN ELSE END EXISTS
    COUNT COLLECT FOREACH ON CREATE INDEX FOR CONSTRAINT REQUIRE UNIQUE SHOW DROP IF LOAD CSV FROM HEADERS
    FINISH LET FILTER INSERT SHORTEST ANY GROUPS PATHS TYPED LIST INTEGER STRING FLOAT ANY NODE reduce all
    any none single shortestPath allShortestPaths trim BOTH LEADING TRAILING TRANSACTIONS ROWS CONCURRENT
    REPORT STATUS ERROR CONTINUE BREAK FAIL USE CYPHER EXPLAIN PROFILE USING SCAN JOIN SEEK NORMALIZED true
    false null x n r p a b $p $0 `q` A B R
""".split()
_PUNCTUATION = (
    "( ) [ ] { } , . .. : :: ; | || & ! % + - * / ^ = <> < > <= >= =~ += -> <- -- <-- --> -[ ]-> <-[ ]- ' \" "
    "` $ // /* */ \\ ? @ # ~ \n \t"
).split(" ")
_STRINGS = (
    "'a'",
    '"b"',
    "'\\u0041'",
    "'\\U0001F600'",
    "'\\u00'",
    "'\\uH'",
    "'\\x'",
    "'it''s'",
    "'\\'",
    "'",
    '"',
    "`",
    "``",
    "`a``b`",
    "'" + "x" * 10_000 + "'",
    "'\\U00110000'",
    "'\\uD800'",
    "'\\uDE00\\uD83D'",
    "'\\uD83D\\uDE00'",
)


@functools.cache
def corpus() -> tuple[str, ...]:
    """Seed queries from the TCK (if available), the feature scripts and the generators."""
    from tests.support.generators.choices import Seeded

    queries = [generate_query(Choices(Seeded(seed))).text for seed in range(300)]
    queries += [generate_write(Choices(Seeded(seed))).text for seed in range(200)]
    for page in (ROOT / "tests/embedded/features").glob("*.md"):
        queries += [text.strip() for text in blocks(page, "cypher")]
    queries += _suite()
    return tuple(dict.fromkeys(queries))


def _suite() -> list[str]:
    from tests.embedded.tck.steps import Execute, SetUp, read
    from tests.embedded.tck.suite import SuiteMissing, find_suite

    try:
        suite = find_suite()
    except SuiteMissing:
        return []
    actions = (read(step) for scenario in suite.scenarios() for step in scenario.steps)
    return [action.query for action in actions if isinstance(action, Execute | SetUp)]


def generate_input(choices: Choices) -> str:
    form = choices.weighted((55, mutate), (30, grammar), (14, nested), (1, long))
    return form(choices)


# ---------------------------------------------------------------------------------------------------- mutations


def _token(choices: Choices) -> str:
    pool = choices.weighted(
        (40, _WORDS), (35, _PUNCTUATION), (10, _NUMBERS), (8, _STRINGS), (7, _UNICODE)
    )
    return choices.pick(pool)


def mutate(choices: Choices) -> str:
    """Delete, duplicate, swap, replace or splice parts of a query."""
    text = choices.pick(corpus())
    for _ in range(choices.between(1, 4)):
        offset = choices.below(len(text) + 1)
        end = min(len(text), offset + choices.between(0, 12))
        form = choices.below(7)
        if form == 0:
            text = text[:offset] + text[end:]
        elif form == 1:
            text = text[:offset] + _token(choices) + text[offset:]
        elif form == 2:
            text = text[:offset] + " " + _token(choices) + " " + text[end:]
        elif form == 3:
            text = text[:end] + text[offset:]
        elif form == 4:
            other = choices.pick(corpus())
            split_at = choices.below(len(other) + 1)
            text = text[:offset] + other[split_at : split_at + 40] + text[offset:]
        elif form == 5:
            text = (
                text[:offset]
                + (chr(choices.below(0x250)) if choices.chance(70) else _token(choices))
                + text[end:]
            )
        else:
            text = text[:offset]
    return text


# ------------------------------------------------------------------------------------------------------ grammar

_RULES: dict[str, tuple[str, ...]] = {
    "query": (
        "{clause} {clause} {return}",
        "{clause} {return}",
        "{return}",
        "{query} UNION {query}",
    ),
    "clause": (
        "MATCH {path} {where}",
        "OPTIONAL MATCH {path}, {path} {where}",
        "WITH {expr} AS {name} {where}",
        "UNWIND {expr} AS {name}",
        "CREATE {path}",
        "MERGE {path} ON CREATE SET {name}.{name} = {expr}",
        "SET {name}.{name} = {expr}, {name}:{name}",
        "REMOVE {name}.{name}",
        "DETACH DELETE {expr}",
        "FOREACH ({name} IN {expr} | {clause})",
        "CALL {{ {query} }}",
        "CALL ({name}) {{ {query} }} IN TRANSACTIONS OF {expr} ROWS",
        "CALL {name}.{name}({expr}) YIELD {name} AS {name}",
        "LOAD CSV WITH HEADERS FROM {expr} AS {name}",
    ),
    "return": (
        "RETURN {expr} AS {name} ORDER BY {expr} SKIP {expr} LIMIT {expr}",
        "RETURN DISTINCT {expr}",
        "RETURN *",
    ),
    "where": ("", "WHERE {expr}", "WHERE {path}"),
    "path": (
        "({name})",
        "({name}:{labels} {map})-[{name}:{labels}*1..2 {map}]->({name})",
        "{name} = shortestPath(({name})-[*]-({name}))",
        "(({name})-[{name}]->({name}) WHERE {expr}){{1,2}}",
        "ANY SHORTEST ({name})-->+({name})",
        "({name} WHERE {expr})<--({name})--{path}",
    ),
    "labels": ("{name}", "{labels}&{labels}", "!{labels}", "({labels}|{labels})", "%"),
    "map": ("", "{{{name}: {expr}, {name}: {expr}}}", "$p"),
    "expr": (
        "{name}",
        "{atom}",
        "{expr} + {expr}",
        "NOT {expr}",
        "{expr} AND {expr}",
        "{expr} IN {expr}",
        "{expr} IS NOT NULL",
        "{expr} < {expr} <= {expr}",
        "-{expr} ^ {expr}",
        "{expr}.{name}",
        "{expr}[{expr}..{expr}]",
        "[{expr}, {expr}]",
        "[{name} IN {expr} WHERE {expr} | {expr}]",
        "[{path} WHERE {expr} | {expr}]",
        "{map}",
        "{name}({expr}, {expr})",
        "CASE {expr} WHEN {expr} THEN {expr} ELSE {expr} END",
        "EXISTS {{ {query} }}",
        "COUNT {{ {path} {where} }}",
        "all({name} IN {expr} WHERE {expr})",
        "reduce({name} = {expr}, {name} IN {expr} | {expr})",
        "{name} {{.*, .{name}, {name}: {expr}}}",
        "{expr} IS :: LIST<INTEGER | STRING NOT NULL>",
        "{name}:{labels}",
        "({expr})",
    ),
    "name": (
        "a",
        "b",
        "n",
        "r",
        "p",
        "count",
        "exists",
        "match",
        "`a b`",
        "case",
        "where",
        "type",
        "null",
    ),
    "atom": ("1", "-1", "1.5", "'a'", "true", "null", "$p", "0x1F", "[]", "{{}}"),
}


def grammar(choices: Choices) -> str:
    """Expand grammar rules, with deeper expansions less likely."""
    import re

    def expand(symbol: str, depth: int) -> str:
        options = _RULES[symbol]
        if depth <= 0:
            options = options[:1] if symbol != "expr" else options[:2]
        selected = choices.pick(options)
        parts = re.split(r"(\{\{|\}\}|\{[a-z]+\})", selected)
        text = ""
        for part in parts:
            if part in ("{{", "}}"):
                text += part[0]
            elif part.startswith("{"):
                inner = part[1:-1]
                text += expand(inner, depth - 1) if depth > -6 else "a"
            else:
                text += part
        return text

    return expand("query", choices.between(2, 6))


# --------------------------------------------------------------------------------------------------- edge cases

_DELIMITERS = (
    ("(", ")", "1"),
    ("[", "]", "1"),
    ("{a: ", "}", "1"),
    ("-", "", "1"),
    ("NOT ", "", "true"),
    ("[x IN ", "]", "[1]"),
    ("CASE WHEN true THEN ", " END", "1"),
    ("coalesce(", ")", "1"),
    ("EXISTS { RETURN ", " }", "1"),
    ("COUNT { MATCH (n) WHERE ", " }", "true"),
    ("[(a)-->(b) WHERE ", " | 1]", "true"),
    ("reduce(a = ", ", x IN [1] | a)", "1"),
    ("all(x IN ", " WHERE true)", "[true]"),
    ("a {.x, b: ", "}", "1"),
    ("1 + (", ")", "1"),
    ("x.", "", "y"),
    ("[1][", "]", "0"),
    ("(n:", ")", "A"),
)
_CONTEXTS = (
    "RETURN {}",
    "MATCH (n) WHERE {} RETURN n",
    "WITH {} AS x RETURN x",
    "UNWIND {} AS x RETURN x",
    "{}",
)
_STATEMENTS = (
    ("CALL { ", " }", "RETURN 1 AS x"),
    ("FOREACH (x IN [1] | ", ")", "CREATE (n)"),
    ("MATCH (n:", ")", "A"),
    ("MATCH (n:(", ")) RETURN n", "A"),
    ("MATCH (n:!", ") RETURN n", "A"),
    ("MATCH ((", ")) RETURN 1", ""),
    ("RETURN 1 UNION ", "", "RETURN 1"),
    ("EXPLAIN ", "", "RETURN 1"),
    ("RETURN 1 IS :: LIST<", ">", "INTEGER"),
)


def nested(choices: Choices) -> str:
    """Generate a deeply nested construct, possibly unclosed."""
    depth = choices.pick((3, 30, 119, 121, 130, 400, 3_000))
    if choices.chance(30):
        opening, closing, core = choices.pick(_STATEMENTS)
        return opening * depth + core + closing * (depth - choices.below(2))
    opening, closing, core = choices.pick(_DELIMITERS)
    inner = opening * depth + core + closing * (depth - choices.below(2))
    return choices.pick(_CONTEXTS).replace("{}", inner)


def long(choices: Choices) -> str:
    """Generate a long repetition."""
    count = choices.pick((10, 1_000, 20_000))
    part = choices.pick(
        (
            "1 + ",
            "true AND ",
            "x, ",
            "MATCH (n) ",
            "(a)-->",
            "WITH 1 AS x ",
            "'a' + ",
            ":A",
            "n.x = 1 OR ",
            "/* c */ ",
            " ",
            "1 < ",
            "a.",
            "[1]",
            "|A",
            "x IS NULL ",
        )
    )
    return (
        choices.pick(("RETURN ", "MATCH (n", "", "RETURN x"))
        + part * count
        + choices.pick(("1", ")", ""))
    )
