"""Types of values: ``valueType(x)`` and ``x IS :: TYPE`` (Neo4j Cypher manual, "Values and types")."""

import re
from collections.abc import Callable
from typing import Any

from tests.support.reference.kinds import kind

__all__ = ["is_of_type", "value_type"]

_NAMES = {
    "boolean": "BOOLEAN",
    "string": "STRING",
    "integer": "INTEGER",
    "float": "FLOAT",
    "date": "DATE",
    "localtime": "LOCAL TIME",
    "time": "ZONED TIME",
    "localdatetime": "LOCAL DATETIME",
    "datetime": "ZONED DATETIME",
    "duration": "DURATION",
    "point": "POINT",
    "node": "NODE",
    "relationship": "RELATIONSHIP",
    "map": "MAP",
    "list": "LIST",
    "path": "PATH",
}
#: The canonical order of types in a union.
_ORDER = list(_NAMES.values())
_STORABLE = {"boolean", "string", "integer", "float", "date", "localtime", "time"}
_STORABLE |= {"localdatetime", "datetime", "duration", "point"}


def value_type(value: Any) -> str:
    """Return the most specific type."""
    if value is None:
        return "NULL"
    if not isinstance(value, list):
        return f"{_NAMES[kind(value)]} NOT NULL"
    if not value:
        return "LIST<NOTHING> NOT NULL"
    inner = {value_type(item) for item in value if item is not None}
    if len(inner) < len({value_type(item) for item in value}):
        inner = {name.removesuffix(" NOT NULL") for name in inner} or {"NULL"}
    return f"LIST<{' | '.join(sorted(inner, key=_rank))}> NOT NULL"


def _rank(name: str) -> tuple[list[int], str]:
    """List types are ordered by their element types."""
    *lists, first = name.split("LIST<")
    head = re.split(r" NOT NULL|[>|]", first)[0].strip()
    last = _ORDER.index(head) if head in _ORDER else len(_ORDER)
    return [_ORDER.index("LIST")] * len(lists) + [last], name


Test = Callable[[Any], bool]


def is_of_type(value: Any, text: str) -> bool:
    """``text``: a type in the parser's canonical spelling, such as ``LIST<INTEGER NOT NULL> | STRING``."""
    test, rest = _union(text)
    assert not rest, f"the type ends before {rest!r}"
    return test(value)


def _union(text: str) -> tuple[Test, str]:
    test, rest = _single_type(text)
    while rest.startswith(" | "):
        other, rest = _single_type(rest[3:])
        test = _either(test, other)
    return test, rest


def _either(a: Test, b: Test) -> Test:
    return lambda value: a(value) or b(value)


def _single_type(text: str) -> tuple[Test, str]:
    if text.startswith("LIST<"):
        inner, rest = _union(text[5:])
        assert rest.startswith(">"), "the list type is closed"
        rest = rest[1:]
        test: Test = lambda value: isinstance(value, list) and all(map(inner, value))  # noqa: E731
    else:
        match = re.match(r"[A-Z]+(?: (?!NOT NULL)[A-Z]+)*", text)
        assert match is not None, f"expected a type at {text!r}"
        test, rest = _type_test(match[0]), text[match.end() :]
    if rest.startswith(" NOT NULL"):
        return test, rest[len(" NOT NULL") :]
    return (lambda value: value is None or test(value)), rest


def _type_test(name: str) -> Test:
    match name:
        case "ANY":
            return lambda value: value is not None
        case "NOTHING" | "NULL":
            return lambda _: False
        case "PROPERTY VALUE":
            return is_storable
    return lambda value: value is not None and _NAMES[kind(value)] == name


def is_storable(value: Any) -> bool:
    """Return whether a value can be a property. A list must hold a single simple type, or numbers."""
    if isinstance(value, list):
        kinds = {kind(item) for item in value}
        return (len(kinds) <= 1 or kinds == {"integer", "float"}) and kinds <= _STORABLE
    return value is not None and kind(value) in _STORABLE
