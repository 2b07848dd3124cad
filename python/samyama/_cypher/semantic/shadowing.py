"""Rewrites an expression before its names are resolved, and tracks which of them a local variable shadows."""

from collections.abc import Callable, Set
from typing import cast

from samyama._cypher import ast
from samyama._cypher.tree import transform

__all__ = ["ITERATIONS", "transform_scoped"]

#: The expressions that bind a variable to each element of a list.
ITERATIONS = (ast.ListComprehension, ast.Quantifier, ast.Reduce)


def transform_scoped(
    root: ast.Expr, shadowed: Set[str], replace: Callable[[ast.Node, Set[str]], ast.Node | None]
) -> ast.Expr:
    """Works like ``transform``, but also passes ``shadowed`` and the variables of the enclosing iterations."""

    def visit(node: ast.Node) -> ast.Node | None:
        found = replace(node, shadowed)
        if found is not None or not isinstance(node, ITERATIONS):
            return found
        node.list = transform_scoped(node.list, shadowed, replace)
        inside = shadowed | {node.variable}
        if isinstance(node, ast.Reduce):
            node.initial = transform_scoped(node.initial, shadowed, replace)
            node.body = transform_scoped(node.body, inside | {node.accumulator}, replace)
            return node
        if node.where is not None:
            node.where = transform_scoped(node.where, inside, replace)
        if isinstance(node, ast.ListComprehension) and node.projection is not None:
            node.projection = transform_scoped(node.projection, inside, replace)
        return node

    return cast("ast.Expr", transform(root, visit))
