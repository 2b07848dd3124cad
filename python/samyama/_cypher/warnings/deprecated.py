"""Warns about deprecated syntax, which later Cypher versions may remove."""

import itertools

from samyama._base import codes
from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.semantic.types import NODE, RELATIONSHIP
from samyama._cypher.tree import walk
from samyama._cypher.warnings.nodes import Nodes

__all__ = ["check_deprecated"]

TITLE = "This feature is deprecated and will be removed in future versions."
GQL_STATUS = "01N01"

FUNCTIONS = {
    "id": "id() is deprecated; use elementId()",
    "exists": "exists(n.key) is deprecated; use n.key IS NOT NULL, or EXISTS { } for a pattern",
}


#: Kinds of nodes that can contain a deprecated form.
CHECKED_NODES: tuple[type[ast.Node], ...] = (
    ast.Call,
    ast.PatternPredicate,
    ast.CallSubquery,
    ast.RelationshipPattern,
    ast.SetProperties,
)


def check_deprecated(context: Context, nodes: Nodes) -> None:
    for kind in CHECKED_NODES:
        for node in nodes.of(kind):
            found = _deprecation(context, node)
            if found:
                context.notify(
                    node,
                    codes.FEATURE_DEPRECATION_WARNING,
                    TITLE,
                    f"{found}.",
                    "DEPRECATION",
                    GQL_STATUS,
                )


def _deprecation(context: Context, node: ast.Node) -> str:
    """Returns why a node is deprecated, or an empty string if it is not."""
    match node:
        case ast.Call():
            return FUNCTIONS.get(node.name.lower(), "")
        case ast.PatternPredicate() if node.explicit:
            return "exists(pattern) is deprecated; use EXISTS { }"
        case ast.CallSubquery() if node.imports is None and not node.import_all:
            return "CALL { } without a variable scope clause is deprecated; list the imports: CALL (x) { }, CALL () { }"
        case ast.RelationshipPattern() if _has_two_colons(context, node.types):
            return "A colon before each type is deprecated; write [:A|B]"
        case ast.SetProperties() if _is_entity(context, node.value):
            return "SET from a node or relationship is deprecated; use properties()"
        case _:
            return ""


def _has_two_colons(context: Context, types: ast.LabelExpr | None) -> bool:
    if not isinstance(types, ast.LabelOr):
        return False
    names = [node for node in walk(types) if isinstance(node, ast.LabelName)]
    return any(
        ":" in context.text[left.end : right.start] for left, right in itertools.pairwise(names)
    )


def _is_entity(context: Context, value: ast.Expr) -> bool:
    return isinstance(value, ast.Variable) and context.analysis.types[value.name] in (
        NODE,
        RELATIONSHIP,
    )
