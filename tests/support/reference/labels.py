"""Label expressions: ``A``, ``A&B``, ``A|B``, ``!A``, ``%`` (Neo4j Cypher manual, "Label expressions"), ``$(...)``.

Dynamic labels use the bindings known when the entity is reached. A value that depends on a later part of the same
pattern is not supported.
"""

from collections.abc import Callable, Set
from typing import Any

from tests.support.reference.errors import fail
from tests.support.reference.kinds import kind

from samyama._cypher import ast

__all__ = ["matches", "names_in", "names_of"]

#: Evaluates an expression in the current row.
Evaluate = Callable[[ast.Expr], Any]


def names_in(value: Any) -> list[str]:
    """A name, or a list of names."""
    names = value if isinstance(value, list) else [value]
    for name in names:
        if not isinstance(name, str):
            fail("TypeError", "InvalidArgumentType", f"a label is a string, not a {kind(name)}")
        if not name:
            fail("TypeError", "InvalidArgumentValue", "a label cannot be empty")
    return names


def names_of(expression: ast.LabelExpr | None, value_of: Evaluate) -> list[str]:
    """Return all labels of an entity that is being created."""
    match expression:
        case None:
            return []
        case ast.LabelName():
            return [expression.name]
        case ast.DynamicLabel(is_any=False):
            return names_in(value_of(expression.value))
        case ast.LabelAnd():
            return [name for operand in expression.operands for name in names_of(operand, value_of)]
    raise AssertionError("the static checks allow only plain labels")


def matches(expression: ast.LabelExpr | None, names: Set[str], value_of: Evaluate) -> bool:
    """``names``: the labels of a node, or the one type of a relationship."""
    match expression:
        case None:
            return True
        case ast.LabelName():
            return expression.name in names
        case ast.DynamicLabel():
            present = [name in names for name in names_in(value_of(expression.value))]
            return any(present) if expression.is_any else all(present)
        case ast.LabelAny():
            return bool(names)
        case ast.LabelNot():
            return not matches(expression.operand, names, value_of)
        case ast.LabelAnd():
            return all(matches(operand, names, value_of) for operand in expression.operands)
        case ast.LabelOr():
            return any(matches(operand, names, value_of) for operand in expression.operands)
    raise AssertionError(f"not a label expression: {expression}")
