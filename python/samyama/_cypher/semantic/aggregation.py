"""Checks where aggregates may appear, and what may appear inside and alongside them.

It follows openCypher 9's rules for implicit grouping keys, as the TCK tests them in ReturnOrderBy6, Return6, With6 and
WithOrderBy4.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.scope import display_name
from samyama._cypher.semantic.signatures import AGGREGATES
from samyama._cypher.tree import children, signature

if TYPE_CHECKING:
    from samyama._cypher.semantic.analyser import Analyser

__all__ = [
    "argument",
    "check_outside_aggregates",
    "find_aggregate",
    "is_aggregate",
    "is_simple_key",
]

_INSIDE_ANOTHER = "inside another aggregate"
#: An aggregate inside one of these applies to the subquery's rows, not the clause's.
_SUBQUERIES = (ast.Subquery, ast.PatternComprehension, ast.PatternPredicate)

#: Neo4j rejects only these in aggregates. It allows other volatile functions, such as ``uuid`` and
#: ``apoc.text.random``.
_RANDOM = frozenset({"rand", "randomuuid"})


def is_aggregate(node: object) -> bool:
    return isinstance(node, ast.Call) and node.name.lower() in AGGREGATES


def find_aggregate(node: ast.Node) -> ast.Call | None:
    """Returns the first aggregate over the rows of the clause, or None."""
    if isinstance(node, ast.Call) and node.name.lower() in AGGREGATES:
        return node
    if isinstance(node, _SUBQUERIES):
        return None
    for child in children(node):
        found = find_aggregate(child)
        if found is not None:
            return found
    return None


@contextmanager
def argument(analyser: Analyser, call: ast.Call) -> Iterator[None]:
    """Checks that the aggregate can appear here and, while the context is open, rejects aggregates inside it."""
    if analyser.no_aggregates == _INSIDE_ANOTHER:
        message = f"Aggregating functions cannot be nested: {call.name}() is {_INSIDE_ANOTHER}"
        analyser.fail(call, e.AGGREGATE_NESTED, message)
    if analyser.no_aggregates:
        message = f"Invalid use of the aggregating function {call.name}() {analyser.no_aggregates}"
        analyser.fail(call, e.MISPLACED_AGGREGATE, message)
    stack = list[ast.Node](call.arguments)
    while stack:
        node = stack.pop()
        if isinstance(node, ast.Call) and node.name.lower() in _RANDOM:
            message = (
                f"{node.name}() is non-deterministic and cannot be used inside"
                f" {call.name}(): use WITH {node.name}() AS x first"
            )
            analyser.fail(node, e.AGGREGATE_OF_RANDOM, message)
        # CASE may contain random values, as in Neo4j: `count(CASE WHEN rand() < 0.5 THEN 1 END)`
        # counts about half of the rows.
        if not isinstance(node, ast.Case):
            stack += children(node)
    with analyser.aggregates(_INSIDE_ANOTHER):
        yield


def is_simple_key(node: ast.Expr) -> bool:
    """Returns whether a projected expression may appear alongside an aggregate: a variable or its property."""
    is_property = isinstance(node, ast.Property) and isinstance(node.entity, ast.Variable)
    return is_property or isinstance(node, ast.Variable)


def check_outside_aggregates(
    analyser: Analyser, node: ast.Node, keys: set[Any], outside: set[str]
) -> None:
    """Checks that everything outside an aggregate is constant or consists of grouping keys.

    Args:
        node: An item that contains an aggregate. Its variables are resolved.
        keys: The signatures of the simple grouping keys.
        outside: The names of the variables before the projection. Other variables belong to the item
            itself, for example to a list comprehension.
    """
    if is_aggregate(node) or signature(node) in keys:
        return
    name = None
    if isinstance(node, ast.Variable):
        name = node.name
    elif isinstance(node, ast.Property) and isinstance(node.entity, ast.Variable):
        name = node.entity.name
        if signature(node.entity) in keys:
            return
    elif isinstance(node, ast.NodePattern | ast.RelationshipPattern) and node.variable is not None:
        name = node.variable
        if signature(ast.Variable(0, 0, name)) in keys:
            name = None
    if name in outside:
        text = (
            f"{display_name(name)}.{node.key}"
            if isinstance(node, ast.Property)
            else display_name(name)
        )
        message = (
            f"`{text}` is "
            f"used with an aggregate but is not a grouping key; project it separately, or use WITH {text} AS x first"
        )
        analyser.fail(node, e.AMBIGUOUS_GROUPING, message)
    for child in children(node):
        check_outside_aggregates(analyser, child, keys, outside)
