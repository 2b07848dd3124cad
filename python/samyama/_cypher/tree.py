"""Walks, compares and rewrites syntax trees."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import fields
from functools import cache
from typing import Any

from samyama._cypher import ast

__all__ = [
    "children",
    "conjuncts",
    "joined",
    "label_parts",
    "path_parts",
    "pin_literals",
    "signature",
    "transform",
    "variable_names",
    "variables",
    "walk",
]

#: Types of fields that hold no node, as ``ast`` writes them.
_PLAIN = (
    *("int", "int | None", "str", "str | None", "bool", "list[str]", "list[str] | None", "None"),
    "bool | int | float | str | None",
)
_SEQUENCES = (list, tuple)
#: Fields that ``signature`` ignores, because they do not affect meaning.
_POSITION_FIELDS = ("start", "end", "auto", "stripped")


@cache
def _fields(kind: type) -> tuple[str, ...]:
    """Returns the fields that ``signature`` compares and ``transform`` visits."""
    return tuple(field.name for field in fields(kind) if field.name not in _POSITION_FIELDS)


@cache
def _child_fields(kind: type) -> tuple[str, ...]:
    """Returns the fields that can hold nodes, according to their declared types."""
    return tuple(field.name for field in fields(kind) if field.type not in _PLAIN)


class _LiteralKey:
    """A literal as a part of a signature: equal to every literal of the same type and value.

    The comparison records when its result depends on the value of a stripped literal, because the plan may then not be
    used for a query with other values.
    """

    __slots__ = ("node",)

    def __init__(self, node: ast.Literal) -> None:
        self.node = node

    def __hash__(self) -> int:
        return hash(self.node.value)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, _LiteralKey):
            return False
        left, right = self.node, other.node
        # Python treats 1, 1.0 and True as equal.
        if left.value.__class__ is not right.value.__class__ or left.value != right.value:
            return False
        if left.auto != right.auto:
            for stripped in (left.stripped, right.stripped):
                if stripped is not None:
                    stripped.is_value_used = True
        return True


def signature(node: Any) -> Any:
    """Returns a key that is equal for structurally equal expressions, regardless of their position."""
    kind = node.__class__
    if kind is str or node is None:
        return node
    if kind in _SEQUENCES:
        return tuple(map(signature, node))
    if kind is ast.Call:
        # Names of functions are not case-sensitive: `COUNT(x)` is `count(x)`.
        return kind, node.name.lower(), signature(node.arguments), node.distinct, node.star
    if kind is ast.Literal:
        return _LiteralKey(node)
    if isinstance(node, ast.Node):
        return (kind, *[signature(getattr(node, name)) for name in _fields(kind)])
    # Python treats 1, 1.0 and True as equal, so the class is part of the signature.
    return kind, node


def pin_literals(root: ast.Node) -> None:
    """Keeps the plan from being reused with other values, if there is a stripped literal below ``root``."""
    for node in walk(root):
        if isinstance(node, ast.Literal) and node.stripped is not None:
            node.stripped.is_value_used = True


def children(node: ast.Node) -> Sequence[ast.Node]:
    """Returns the nodes directly below this one, in order."""
    kind: type = node.__class__
    if not (names := _child_fields(kind)):
        return ()
    found: list[ast.Node] = []
    for name in names:
        value = getattr(node, name)
        if value is None:
            continue
        if isinstance(value, ast.Node):
            found.append(value)
        elif value.__class__ in _SEQUENCES:
            _gather(value, found)
    return found


def _gather(values: Iterable[Any], found: list[ast.Node]) -> None:
    """Appends a sequence's nodes to ``found``, recursing into nested sequences."""
    for value in values:
        if isinstance(value, ast.Node):
            found.append(value)
        elif value.__class__ in _SEQUENCES:
            _gather(value, found)


def walk(node: ast.Node) -> Iterator[ast.Node]:
    """Yields the node and all nodes below it, in order; each node comes before its children.

    The children of a node are looked up only when the next node is requested, so the caller may
    change a node that it has just received.
    """
    stack = [node]
    while stack:
        node = stack.pop()
        yield node
        stack += reversed(children(node))


def variable_names(node: ast.Node) -> Sequence[str]:
    """Returns the variables that an expression, a pattern or a hint names itself, without those of its children."""
    match node:
        case ast.Variable():
            return [node.name]
        case ast.NodePattern() | ast.RelationshipPattern() | ast.PathPattern() if (
            node.variable is not None
        ):
            return [node.variable]
        case ast.Hint():
            return node.variables
    return ()


def variables(root: ast.Node) -> set[str]:
    """Returns the ``variable_names`` of a node and of all nodes below it."""
    return {name for node in walk(root) for name in variable_names(node)}


#: A longer chain of one logical operator becomes a balanced tree, so that it does not nest deeply.
CHAIN_MAX = 16


def joined(operator: str, operands: list[ast.Expr]) -> ast.Expr:
    """Joins operands with AND, OR, XOR, or + for strings.

    A short chain is joined from the left. A chain of more than ``CHAIN_MAX`` operands is split into
    halves, so that a thousand operands do not nest a thousand levels deep. These operators are
    associative, so the meaning is the same.
    """
    if len(operands) > CHAIN_MAX:
        middle = len(operands) // 2
        operands = [joined(operator, operands[:middle]), joined(operator, operands[middle:])]
    left = operands[0]
    for right in operands[1:]:
        left = ast.Binary(left.start, right.end, operator, left, right)
    return left


def label_parts(
    labels: ast.LabelExpr | None,
) -> tuple[list[str], list[ast.Expr], ast.LabelExpr | None]:
    """Splits the labels that a clause creates, sets or removes.

    Returns the plain names, the expressions of labels written as ``$(...)``, and the first part
    that is neither of these, such as ``A|B``. The last one is None if there is no such part.
    """
    names: list[str] = []
    values: list[ast.Expr] = []
    stack = [] if labels is None else [labels]
    while stack:
        match stack.pop():
            case ast.LabelName(name=name):
                names.append(name)
            case ast.DynamicLabel(value=value, is_any=False):
                values.append(value)
            case ast.LabelAnd(operands=operands):
                stack += reversed(operands)
            case other:
                return names, values, other
    return names, values, None


def conjuncts(node: ast.Expr | None) -> list[ast.Expr]:
    """Returns the operands of AND, however deeply they nest. Returns an empty list for None."""
    if node is None:
        return []
    if isinstance(node, ast.Binary) and node.operator == "AND":
        return [*conjuncts(node.left), *conjuncts(node.right)]
    return [node]


def path_parts(
    path: ast.PathPattern,
) -> list[ast.NodePattern | ast.RelationshipPattern | ast.Quantified]:
    """Returns the nodes of a path and the relationships between them, in order."""
    parts: list[ast.NodePattern | ast.RelationshipPattern | ast.Quantified] = [path.nodes[0]]
    for relationship, node in zip(path.relationships, path.nodes[1:], strict=True):
        parts += [relationship, node]
    return parts


def transform(node: ast.Node, replace: Callable[[ast.Node], ast.Node | None]) -> ast.Node:
    """Replaces parts of a tree in place, from the top down, and returns the new root.

    ``replace`` returns the new node for a given node, or None to keep the node and visit its
    children.
    """
    found = replace(node)
    if found is not None:
        return found
    kind: type = type(node)
    for name in _fields(kind):
        value = getattr(node, name)
        changed = _transform_value(value, replace)
        if changed is not value:
            setattr(node, name, changed)
    return node


def _transform_value(value: Any, replace: Callable[[ast.Node], ast.Node | None]) -> Any:
    if isinstance(value, ast.Node):
        return transform(value, replace)
    if isinstance(value, list):
        return [_transform_value(item, replace) for item in value]
    if isinstance(value, tuple):
        return tuple(_transform_value(item, replace) for item in value)
    return value
