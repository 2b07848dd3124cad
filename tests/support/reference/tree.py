"""Generic traversal, comparison and rewriting of syntax trees."""

import dataclasses
from collections.abc import Callable, Iterator
from typing import Any

from samyama._cypher import ast

__all__ = ["AGGREGATES", "aggregates_in", "children", "names_in", "replace", "shape", "walk"]

AGGREGATES = frozenset(
    [
        "count",
        "sum",
        "avg",
        "min",
        "max",
        "collect",
        "percentilecont",
        "percentiledisc",
        "stdev",
        "stdevp",
    ]
)
_POSITION_FIELDS = ("start", "end", "auto")
_FIELDS: dict[type, tuple[str, ...]] = {}


def _fields(node: Any) -> tuple[str, ...]:
    kind = type(node)
    if kind not in _FIELDS:
        _FIELDS[kind] = tuple(
            f.name for f in dataclasses.fields(node) if f.name not in _POSITION_FIELDS
        )
    return _FIELDS[kind]


def _parts(value: Any) -> Iterator[ast.Node]:
    if isinstance(value, ast.Node):
        yield value
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _parts(item)


def children(node: ast.Node) -> Iterator[ast.Node]:
    for name in _fields(node):
        yield from _parts(getattr(node, name))


def walk(node: ast.Node) -> Iterator[ast.Node]:
    """Yield the node and its descendants in preorder. Fuzzed trees can be deeper than Python's stack."""
    pending = [node]
    while pending:
        yield (current := pending.pop())
        pending += reversed([*children(current)])


def names_in(node: ast.Node) -> set[str]:
    """Return all variable names in the tree, including local ones."""
    result = set()
    for part in walk(node):
        if isinstance(part, ast.Variable):
            result.add(part.name)
        elif isinstance(part, ast.NodePattern | ast.RelationshipPattern | ast.PathPattern):
            result |= {part.variable} - {None}
    return result


def shape(value: Any) -> Any:
    """Return a key that compares trees while ignoring source positions."""
    if dataclasses.is_dataclass(value):
        return (type(value).__name__, *(shape(getattr(value, name)) for name in _fields(value)))
    if isinstance(value, list | tuple):
        return tuple(shape(item) for item in value)
    # 1, 1.0 and true are equal in Python.
    return (type(value).__name__, repr(value))


def replace(value: Any, substitute: Callable[[ast.Node], ast.Node | None]) -> Any:
    """Return a copy, replacing each outermost node for which ``substitute`` returns a value."""
    if isinstance(value, ast.Node):
        result = substitute(value)
        if result is not None:
            return result
        changed = {
            name: replace(getattr(value, name), substitute)
            for name in _fields(value)
            if name not in ("is_return",)
        }
        copied = dataclasses.replace(value)
        for name, part in changed.items():
            setattr(copied, name, part)
        return copied
    if isinstance(value, list):
        return [replace(item, substitute) for item in value]
    if isinstance(value, tuple):
        return tuple(replace(item, substitute) for item in value)
    return value


def is_aggregate(node: ast.Node) -> bool:
    return isinstance(node, ast.Call) and node.name.lower() in AGGREGATES


def aggregates_in(node: ast.Node) -> list[ast.Call]:
    """Return the outermost aggregates of an expression, excluding those in subqueries."""
    if isinstance(node, ast.Subquery):
        return []
    if isinstance(node, ast.Call) and is_aggregate(node):
        return [node]
    return [result for child in children(node) for result in aggregates_in(child)]
