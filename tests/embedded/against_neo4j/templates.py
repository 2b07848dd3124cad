"""A template for every function and operator, and the values to try for each argument.

A placeholder is written as a parameter: ``left($a, $b)``. A template that begins with CREATE is a whole statement.
"""

import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass

from tests.embedded.against_neo4j.values import (
    BY_TYPE,
    REPRESENTATIVES,
    TEMPORAL_INPUTS,
    TYPES,
    VALUES,
)

from samyama._cypher.semantic.signatures import FUNCTIONS, SYNTAX, Argument, Function
from samyama._cypher.semantic.types import ANY

__all__ = ["Template", "all_templates"]

#: Not comparable: time-dependent, random, or missing in Neo4j.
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
    # Neo4j Community has no composite databases.
    *("graph.names", "graph.propertiesByName"),
}
#: Neo4j 5 does not have these. The case files compare them with the current Neo4j.
_CYPHER_25_ONLY = {
    *("format", "uuid", "uuid.leastSignificantBits", "uuid.mostSignificantBits"),
    *("vector", "vector_dimension_count", "vector_distance", "vector_norm"),
    *("sinh", "cosh", "tanh", "coth"),
}
#: Neo4j 5 takes fewer arguments, or only a keyword as the last one.
_ARGUMENTS_MAX = {"replace": 3, "normalize": 1}
_CLOCKS = (".realtime", ".statement", ".transaction")
_TEMPORAL = {"date", "time", "datetime", "localtime", "localdatetime", "duration"}


@dataclass(frozen=True)
class Template:
    """``text`` has the placeholders ``$a``, ``$b`` and ``$c``; ``domains`` lists the values for each."""

    text: str
    domains: tuple[tuple[str, ...], ...]
    #: Whether ``make test`` compares all combinations, and not a sample.
    is_always_compared: bool = False

    def combinations(self) -> Iterator[tuple[str, ...]]:
        """For two untyped arguments: all pairs within a type, and each value with the first of every other type."""
        for combination in itertools.product(*self.domains):
            if self.domains != (VALUES, VALUES) or _is_informative(*combination):
                yield combination


def _is_informative(a: str, b: str) -> bool:
    return a in REPRESENTATIVES or b in REPRESENTATIVES or TYPES[a] == TYPES[b]


def all_templates() -> list[Template]:
    templates = [Template(text, (VALUES,) * (2 if "$b" in text else 1)) for text in _OPERATORS]
    for function in FUNCTIONS:
        if function.name not in NOT_COMPARED | SYNTAX | _CYPHER_25_ONLY and not (
            function.body or function.name.startswith(("apoc.", "gds."))
        ):
            calls = list(_calls(function))
            templates += [*calls, *(_uppercase_call(function, call) for call in calls[:1])]
    return [*templates, _STORED, *_temporal_fields(), *_selections(), *_spelling_variants()]


#: Property values, including overwrites of another value.
_STORED = Template(
    "CREATE (q {v: $a}) SET q.v = $b WITH q, q.v AS stored DELETE q RETURN stored",
    (("null", "[1, 2, 3]", "'a'"), VALUES),
)


_COMPARISONS = ("=", "<>", "<", "<=", ">", ">=")
_BINARY = ("+", "-", "*", "/", "%", "^", "AND", "OR", "XOR", "IN", "=~", "||")
_STRING_OPERATORS = ("STARTS WITH", "ENDS WITH", "CONTAINS")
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
    *(f"$a {operator} $b" for operator in (*_COMPARISONS, *_BINARY, *_STRING_OPERATORS)),
    "$a[$b]",
    "$a[$b..]",
    "[1, 2, 3][$a..$b]",
    "CASE $a WHEN $b THEN 1 ELSE 2 END",
    "COLLECT { UNWIND [$a, $b] AS x RETURN x ORDER BY x }",
    "COLLECT { UNWIND [$a, $b] AS x RETURN DISTINCT x }",
)


def _calls(function: Function) -> Iterator[Template]:
    """Calls of a function with each supported arity."""
    if function.name.endswith(_CLOCKS):
        return
    if function.is_aggregating:
        yield from _aggregates(function)
        return
    if function.name in _TEMPORAL:
        yield Template(f"{function.name}($a)", ((*VALUES, *TEMPORAL_INPUTS),))
        return
    if function.name.endswith(".truncate"):
        yield from _truncations(function.name)
        return
    max_arity = _ARGUMENTS_MAX.get(function.name, function.max_arity or 2)
    for count in range(function.min_arity, max_arity + 1):
        placeholders = ", ".join(f"${letter}" for letter in "abcd"[:count])
        candidates = [_sample_values(argument, count) for argument in function.arguments[:count]]
        if function.max_arity is None:
            candidates = [VALUES] * count
        yield Template(f"{function.name}({placeholders})", tuple(candidates))


def _uppercase_call(function: Function, call: Template) -> Template:
    """The call with the function's name in upper case, and a sample of its arguments."""
    text = call.text.replace(f"{function.name}(", f"{function.name.upper()}(")
    return Template(text, tuple(values[1::7] for values in call.domains))


def _sample_values(argument: Argument, count: int) -> tuple[str, ...]:
    """All values of the accepted types and one of every other type; fewer if there are many arguments."""
    if argument.expected_type == ANY or count == 1:
        return VALUES
    matching = [
        value
        for name, values in BY_TYPE.items()
        if name in argument.expected_type.names
        for value in (values if count == 2 else values[:6])
    ]
    others = REPRESENTATIVES if count == 2 else ("null", "'a'", "1.5", "2")
    return tuple(dict.fromkeys([*matching, *others]))


def _aggregates(function: Function) -> Iterator[Template]:
    if function.min_arity == 2:
        percentiles = ("0.5", "0", "1.0", "1.5", "null", "'a'")
        text = f"COLLECT {{ UNWIND [$a, $b] AS x RETURN {function.name}(x, $c) }}"
        yield Template(text, (VALUES, ("2", "1.5", "null", "'a'"), percentiles))
        return
    for distinct in ("", "DISTINCT "):
        text = f"COLLECT {{ UNWIND [$a, $b] AS x RETURN {function.name}({distinct}x) }}"
        yield Template(text, (VALUES, REPRESENTATIVES))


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


def _truncations(name: str) -> Iterator[Template]:
    units = tuple(f"'{unit}'" for unit in _UNITS)
    values = (*_TEMPORAL_VALUES, "null", "'a'", "'2024-02-29'", "{year: 2024, month: 2}")
    yield Template(f"{name}($a, $b)", ((*units, "null", "2"), values))
    yield Template(f"{name}($a, $b, $c)", (units, _TEMPORAL_VALUES, _FIELDS))


_COMPONENTS = (
    "year quarter month week weekYear dayOfQuarter quarterDay dayOfWeek weekDay ordinalDay day hour minute second"
    " millisecond microsecond nanosecond timezone offset offsetMinutes offsetSeconds epochSeconds epochMillis years"
    " quarters months weeks days hours minutes seconds milliseconds microseconds nanoseconds quartersOfYear"
    " monthsOfYear monthsOfQuarter daysOfWeek minutesOfHour secondsOfMinute millisecondsOfSecond"
    " microsecondsOfSecond nanosecondsOfSecond x y z longitude latitude height crs srid"
).split()


def _temporal_fields() -> Iterator[Template]:
    kinds = ("DATE", "LOCAL_TIME", "ZONED_TIME", "LOCAL_DATETIME", "ZONED_DATETIME", "DURATION")
    values = tuple(value for name in (*kinds, "POINT") for value in BY_TYPE[name])
    for component in _COMPONENTS:
        yield Template(f"$a.{component}", (values,))
    variants = {spelling for name in _COMPONENTS for spelling in _spellings(name)}
    for name in sorted(variants - set(_COMPONENTS)):
        yield Template(f"$a.{name}", (_WITH_ALL_FIELDS,), is_always_compared=True)


def _spellings(name: str) -> list[str]:
    """The name in upper and lower case, and with a plural `s` added or removed."""
    misspelled = name.removesuffix("s") if name.endswith("s") else f"{name}s"
    return sorted({name.upper(), name.lower(), misspelled} - {name})


_WITH_ALL_FIELDS = (
    BY_TYPE["ZONED_DATETIME"][0],
    BY_TYPE["DURATION"][0],
    "point({longitude: 1, latitude: 2, height: 3})",
)
_INSTANT = "datetime('2024-05-17T12:34:56.123456789Z')"
#: For each call, arguments that together contain every key and option name that it accepts.
_NAMES_IN_ARGUMENTS = {
    "date($a)": (
        "{year: 2024, month: 2, day: 3}",
        "{year: 2024, week: 2, dayOfWeek: 3}",
        "{year: 2024, quarter: 2, dayOfQuarter: 3}",
        "{year: 2024, ordinalDay: 33}",
    ),
    "time($a)": (
        "{hour: 1, minute: 2, second: 3, millisecond: 4, microsecond: 5, nanosecond: 6, timezone: '+01:00'}",
    ),
    "datetime($a)": (
        "{epochSeconds: 1}",
        "{epochMillis: 1}",
        f"{{datetime: {_INSTANT}}}",
        f"{{date: {_INSTANT}, time: {_INSTANT}}}",
    ),
    "duration($a)": (
        "{years: 1, months: 1, weeks: 1, days: 1}",
        "{hours: 1, minutes: 1, seconds: 1, milliseconds: 1, microseconds: 1, nanoseconds: 1}",
    ),
    "point($a)": (
        "{x: 1, y: 2, z: 3}",
        "{longitude: 1, latitude: 2, height: 3}",
        "{x: 1, y: 2, srid: 4326}",
        "{x: 1, y: 2, crs: 'wgs-84'}",
    ),
    f"datetime.truncate($a, {_INSTANT})": tuple(f"'{unit}'" for unit in _UNITS),
    f"datetime.truncate('year', {_INSTANT}, $a)": ("{day: 2, hour: 3, timezone: '+01:00'}",),
    "round(2.5, 0, $a)": tuple(
        f"'{mode}'" for mode in "UP DOWN CEILING FLOOR HALF_UP HALF_DOWN HALF_EVEN".split()
    ),
    "toBoolean($a)": ("'true'", "'false'"),
    "toFloat($a)": ("'NaN'", "'Infinity'"),
}
_KEY_OR_OPTION = re.compile(r"[A-Za-z]+(?=: )|(?<=')[A-Za-z][\w-]+(?=')")


def _spelling_variants() -> Iterator[Template]:
    """Calls in whose argument one map key or option name is spelled differently."""
    for call, arguments in _NAMES_IN_ARGUMENTS.items():
        values = tuple(
            argument[: name.start()] + spelling + argument[name.end() :]
            for argument in arguments
            for name in _KEY_OR_OPTION.finditer(argument)
            for spelling in _spellings(name[0])
        )
        # The parentheses make the text unique: results are stored under it.
        yield Template(f"({call})", (values,), is_always_compared=True)


def _selections() -> Iterator[Template]:
    """Temporal values derived from others, with a field changed."""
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
    )
    for name in sorted(_TEMPORAL - {"duration"}):
        # A time of day gets the zone's current offset, so its zone must not have daylight saving time.
        zone = "Asia/Almaty" if name == "time" else "America/New_York"
        for key in ("date", "time", "datetime"):
            yield Template(f"{name}({{{key}: $a}})", (_TEMPORAL_VALUES,))
            for change in (*changes, f"timezone: '{zone}'", "timezone: '+02:00'"):
                yield Template(f"{name}({{{key}: $a, {change}}})", (_TEMPORAL_VALUES,))
        yield Template(f"{name}({{date: $a, time: $b}})", (_TEMPORAL_VALUES, _TEMPORAL_VALUES))
