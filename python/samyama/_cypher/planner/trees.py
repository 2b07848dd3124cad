"""Walks and rewrites the operators and expressions of a plan."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import astuple, replace

from samyama._cypher import plan as p

__all__ = ["conjunction", "let", "rebuild", "walk_plan", "transform_plan"]


def walk_plan(root: Any) -> Iterator[Any]:
    """Yields an operator or expression and everything in it, including plans inside expressions."""
    stack = [root]
    while stack:
        if isinstance(value := stack.pop(), list):
            stack += value
        elif isinstance(value, Struct):
            yield value
            stack += astuple(value)


def transform_plan(value: Any, change: Callable[[Any], Any]) -> Any:
    """Returns a copy in which ``change`` has been applied to every part, from the bottom up."""
    if isinstance(value, list):
        return [transform_plan(item, change) for item in value]
    if not isinstance(value, Struct):
        return value
    fields = zip(value.__struct_fields__, astuple(value), strict=True)
    return change(replace(value, **{name: transform_plan(old, change) for name, old in fields}))


def rebuild(ancestors: Sequence[Any], source: p.Operator) -> p.Operator:
    """Stacks a chain of operators, listed from the top down, on a new input."""
    for operator in reversed(ancestors):
        source = replace(operator, input=source)
    return source


def conjunction(conditions: Sequence[p.Expression | None]) -> p.Expression | None:
    """Joins the conditions that are not None by AND. Returns None if there are none."""
    operands = [condition for condition in conditions if condition is not None]
    return p.And(operands) if len(operands) > 1 else next(iter(operands), None)


def let(slot: int, value: p.Expression, condition: p.Expression) -> p.Expression:
    """Returns a condition evaluated with ``value`` bound to ``slot``."""
    return p.Quantifier("all", slot, p.ListLiteral([value]), condition)
