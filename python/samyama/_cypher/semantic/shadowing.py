"""Rewrites an expression before its names are resolved, and tracks which of them a local variable shadows."""

from collections.abc import Callable, Set
from typing import cast

from samyama._cypher import ast
from samyama._cypher.tree import pin_literals, signature, transform, variable_names, variables, walk

__all__ = ["ITERATIONS", "free_variables", "transform_scoped", "use_repeated_items"]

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


def free_variables(root: ast.Expr) -> set[str]:
    """Returns the variables of an expression that none of its iterations binds."""
    names: set[str] = set()

    def collect(node: ast.Node, local: Set[str]) -> None:
        names.update({*variable_names(node)} - local)

    transform_scoped(root, frozenset(), collect)
    return names


def _shape(root: ast.Expr) -> tuple[object, ...]:
    """Returns a key that is equal for expressions that differ only in their literals."""
    return tuple((type(node), getattr(node, "operator", None)) for node in walk(root))


def _is_repeatable(item: ast.Item, clause: ast.Projection, rebound: Set[str]) -> bool:
    """Returns whether an item uses a rebound name, and Neo4j recognizes it nevertheless."""
    patterns = (node for node in walk(item) if isinstance(node, ast.PatternComprehension))
    if any(free_variables(pattern) & rebound for pattern in patterns):
        return False
    # With GROUP BY, the item itself must rebind the name.
    return bool(variables(item) & (rebound if clause.group_by is False else rebound & {item.name}))


def use_repeated_items(clause: ast.Projection) -> None:
    """Replaces a sort key or a WHERE with its alias, if it repeats an item whose variable the clause rebinds.

    After ``RETURN 2 - x AS x``, ``ORDER BY 2 - x`` means the old ``x``. As in Neo4j, ``ORDER BY 5 - x`` and
    ``ORDER BY abs(2 - x)`` mean the new one. So the plan may not be reused with other literals.
    """
    roots = [*(key.expression for key in clause.order), *filter(None, [clause.where])]
    rebound = {item.name for item in clause.items if not item.is_passed_on}
    shapes = {
        _shape(root)
        for root in roots
        if not isinstance(root, ast.Variable) and variables(root) & rebound
    }
    items = [item for item in clause.items if shapes and _shape(item.expression) in shapes]
    names = {
        signature(item.expression): item.name
        for item in items
        if _is_repeatable(item, clause, rebound)
    }
    if not names:
        return
    pin_literals(clause)

    def replace(root: ast.Expr) -> ast.Expr:
        name = names.get(signature(root))
        return root if name is None else ast.Variable(root.start, root.end, name)

    for key in clause.order:
        key.expression = replace(key.expression)
    clause.where = clause.where and replace(clause.where)
