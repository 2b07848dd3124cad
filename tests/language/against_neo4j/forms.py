"""Every function and operator as a text with places for values, and the values that are tried in each place.

A place is written as a parameter: ``left($a, $b)``. A text that begins with CREATE is a whole statement.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from dataclasses import dataclass

from tests.language.against_neo4j.values import (
    BY_TYPE,
    REPRESENTATIVES,
    TEMPORAL_INPUTS,
    TYPES,
    VALUES,
)

from samyama.cypher.semantic.signatures import FUNCTIONS, SYNTAX, Argument, Function
from samyama.cypher.semantic.types import ANY

__all__ = ["Form", "all_forms"]

#: These have no answer to compare: they depend on the moment or on chance, or Neo4j itself does not have them.
NOT_COMPARED = {
    *(
        "rand",
        "randomUUID",
        "timestamp",
        "file",
        "linenumber",
        "id",
        "elementId",
        "db.nameFromElementId",
    ),
    # The free edition of Neo4j has no composite databases.
    *("graph.names", "graph.propertiesByName"),
}
#: Neo4j 5 does not have these. The case files compare them with the current Neo4j.
_OF_CYPHER_25 = {
    *("format", "uuid", "uuid.leastSignificantBits", "uuid.mostSignificantBits"),
    *("vector", "vector_dimension_count", "vector_distance", "vector_norm"),
}
#: Neo4j 5 takes fewer arguments.
_ARGUMENTS_MAX = {"replace": 3}
_CLOCKS = (".realtime", ".statement", ".transaction")
_TEMPORAL = {"date", "time", "datetime", "localtime", "localdatetime", "duration"}


@dataclass(frozen=True)
class Form:
    """``text`` has ``$a``, ``$b``, ``$c`` where values go. ``places``: the values tried in each."""

    text: str
    places: tuple[tuple[str, ...], ...]

    def combinations(self) -> Iterator[tuple[str, ...]]:
        """Of two places for any value: values of one type each with each, others with the first of each type."""
        for one in itertools.product(*self.places):
            if self.places != (VALUES, VALUES) or _is_telling(*one):
                yield one


def _is_telling(a: str, b: str) -> bool:
    return a in REPRESENTATIVES or b in REPRESENTATIVES or TYPES[a] == TYPES[b]


def all_forms() -> list[Form]:
    forms = [Form(text, (VALUES,) * (2 if "$b" in text else 1)) for text in _OPERATORS]
    for function in FUNCTIONS:
        if function.name not in NOT_COMPARED | SYNTAX | _OF_CYPHER_25 and not (
            function.body or function.name.startswith(("apoc.", "gds."))
        ):
            forms += _calls(function)
    return [*forms, _STORED, *_temporal_fields(), *_selections()]


#: What may be a property, also in the place of another value.
_STORED = Form(
    "CREATE (q {v: $a}) SET q.v = $b WITH q, q.v AS stored DELETE q RETURN stored",
    (("null", "[1, 2, 3]", "'a'"), VALUES),
)


_COMPARISONS = ("=", "<>", "<", "<=", ">", ">=")
_BINARY = ("+", "-", "*", "/", "%", "^", "AND", "OR", "XOR", "IN", "=~", "||")
_TEXT = ("STARTS WITH", "ENDS WITH", "CONTAINS")
_TYPES = ("INTEGER", "FLOAT", "STRING NOT NULL", "LIST<INTEGER>", "ANY NOT NULL", "PROPERTY VALUE")
_OPERATORS = (
    "$a",
    "-$a",
    "+$a",
    "NOT $a",
    "$a IS NULL",
    "$a IS NOT NULL",
    *(f"$a IS :: {name}" for name in _TYPES),
    "$a.a",
    "$a[..2]",
    "$a[1..]",
    "$a[-2..]",
    "[x IN $a | x]",
    "all(x IN $a WHERE x IS NOT NULL)",
    "any(x IN $a WHERE x IS NOT NULL)",
    "none(x IN $a WHERE x IS NOT NULL)",
    "single(x IN $a WHERE x IS NOT NULL)",
    "reduce(s = 0, x IN $a | s + 1)",
    "CASE WHEN $a THEN 1 ELSE 2 END",
    *(f"$a {operator} $b" for operator in (*_COMPARISONS, *_BINARY, *_TEXT)),
    "$a[$b]",
    "$a[$b..]",
    "[1, 2, 3][$a..$b]",
    "CASE $a WHEN $b THEN 1 ELSE 2 END",
    "COLLECT { UNWIND [$a, $b] AS x RETURN x ORDER BY x }",
    "COLLECT { UNWIND [$a, $b] AS x RETURN DISTINCT x }",
)


def _calls(function: Function) -> Iterator[Form]:
    """A function with each number of arguments that it takes."""
    if function.name.endswith(_CLOCKS):
        return
    if function.is_aggregating:
        yield from _aggregates(function)
        return
    if function.name in _TEMPORAL:
        yield Form(f"{function.name}($a)", ((*VALUES, *TEMPORAL_INPUTS),))
        return
    if function.name.endswith(".truncate"):
        yield from _truncations(function.name)
        return
    most = _ARGUMENTS_MAX.get(function.name, function.most or 2)
    for count in range(function.least, most + 1):
        places = ", ".join(f"${letter}" for letter in "abcd"[:count])
        wanted = [_tried(argument, count) for argument in function.arguments[:count]]
        if function.most is None:
            wanted = [VALUES] * count
        yield Form(f"{function.name}({places})", tuple(wanted))


def _tried(argument: Argument, count: int) -> tuple[str, ...]:
    """All values of the types that it takes, and one of every other type; fewer where there are many places."""
    if argument.wanted == ANY or count == 1:
        return VALUES
    fitting = [
        value
        for name, values in BY_TYPE.items()
        if name in argument.wanted.names
        for value in (values if count == 2 else values[:6])
    ]
    others = REPRESENTATIVES if count == 2 else ("null", "'a'", "1.5", "2")
    return tuple(dict.fromkeys([*fitting, *others]))


def _aggregates(function: Function) -> Iterator[Form]:
    if function.least == 2:
        shares = ("0.5", "0", "1.0", "1.5", "null", "'a'")
        text = f"COLLECT {{ UNWIND [$a, $b] AS x RETURN {function.name}(x, $c) }}"
        yield Form(text, (VALUES, ("2", "1.5", "null", "'a'"), shares))
        return
    for distinct in ("", "DISTINCT "):
        call = f"{function.name}({distinct}x)"
        yield Form(f"COLLECT {{ UNWIND [$a, $b] AS x RETURN {call} }}", (VALUES, REPRESENTATIVES))


_UNITS = (
    "millennium century decade year weekYear quarter month week day hour minute second millisecond microsecond"
    " fortnight"
).split()
_TEMPORAL_VALUES = tuple(
    value
    for name, values in BY_TYPE.items()
    if "TIME" in name or name == "DATE"
    for value in values
)
_FIELDS = ("{day: 2}", "{dayOfWeek: 3}", "{nanosecond: 5}", "{hour: 1, minute: 2}", "{month: 2}")


def _truncations(name: str) -> Iterator[Form]:
    units = tuple(f"'{unit}'" for unit in _UNITS)
    values = (*_TEMPORAL_VALUES, "null", "'a'", "'2024-02-29'", "{year: 2024, month: 2}")
    yield Form(f"{name}($a, $b)", ((*units, "null", "2"), values))
    yield Form(f"{name}($a, $b, $c)", (units, _TEMPORAL_VALUES, _FIELDS))


_COMPONENTS = (
    "year quarter month week weekYear dayOfQuarter quarterDay dayOfWeek weekDay ordinalDay day hour minute second"
    " millisecond microsecond nanosecond timezone offset offsetMinutes offsetSeconds epochSeconds epochMillis years"
    " quarters months weeks days hours minutes seconds milliseconds microseconds nanoseconds quartersOfYear"
    " monthsOfYear monthsOfQuarter daysOfWeek minutesOfHour secondsOfMinute millisecondsOfSecond"
    " microsecondsOfSecond nanosecondsOfSecond x y z longitude latitude height crs srid"
).split()


def _temporal_fields() -> Iterator[Form]:
    kinds = ("DATE", "LOCAL_TIME", "ZONED_TIME", "LOCAL_DATETIME", "ZONED_DATETIME", "DURATION")
    values = tuple(value for name in (*kinds, "POINT") for value in BY_TYPE[name])
    for component in _COMPONENTS:
        yield Form(f"$a.{component}", (values,))


def _selections() -> Iterator[Form]:
    """Temporal values made of others, with a field changed."""
    changes = (
        "year: 2023",
        "quarter: 2",
        "month: 2",
        "month: 4",
        "week: 1",
        "dayOfWeek: 7",
        "dayOfQuarter: 3",
        "ordinalDay: 366",
        "day: 31",
        "hour: 2",
        "second: 7",
        "nanosecond: 1",
        "timezone: 'America/New_York'",
        "timezone: '+02:00'",
    )
    for name in sorted(_TEMPORAL - {"duration"}):
        for key in ("date", "time", "datetime"):
            yield Form(f"{name}({{{key}: $a}})", (_TEMPORAL_VALUES,))
            for change in changes:
                yield Form(f"{name}({{{key}: $a, {change}}})", (_TEMPORAL_VALUES,))
        yield Form(f"{name}({{date: $a, time: $b}})", (_TEMPORAL_VALUES, _TEMPORAL_VALUES))
