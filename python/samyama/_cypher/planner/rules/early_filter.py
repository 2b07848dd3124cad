"""Push a predicate from a later clause down to the MATCH that binds its variables.

``MATCH (n:Person) WITH n WHERE n.id = 7`` then uses an index. MATCH clauses also become one, even across a WITH that
only passes on or renames variables, so that the planner can begin at any of their nodes. Both give the same rows,
because the order of filters and joins does not matter.

The rule does not apply

- across OPTIONAL MATCH, aggregates, SKIP, LIMIT, or anything that writes,
- to a MATCH with ``shortestPath()``, where a predicate changes which paths are chosen,
- to predicates that compute from variables after a MATCH that drops rows, because that can fail for a row that
  would never have reached them,
- across a WITH after a traversal from given nodes, because average degrees cannot show that the other end is a hub,
- to MATCH clauses that can find the same relationship, if one of them must not repeat a relationship itself.
"""

from collections.abc import Iterable
from copy import copy
from dataclasses import replace
from itertools import combinations, product
from typing import TypeGuard, cast

from samyama._cypher import ast
from samyama._cypher.planner.query_graph import type_names
from samyama._cypher.planner.slots import is_volatile_call
from samyama._cypher.semantic.aggregation import find_aggregate
from samyama._cypher.semantic.signatures import CSV_POSITION
from samyama._cypher.tree import conjuncts, joined, transform, walk

__all__ = ["apply"]

#: Planning takes more than linear time in the size of a pattern.
PATHS_MAX = 6
PROJECTIONS_MAX = 4
_Element = ast.NodePattern | ast.RelationshipPattern
_PLAIN = (
    ast.Variable,
    ast.Property,
    ast.Literal,
    ast.Parameter,
    ast.ListLiteral,
    ast.Comparison,
    ast.HasLabels,
    ast.LabelName,
    ast.LabelOr,
    ast.LabelAnd,
    ast.NodePattern,
    ast.RelationshipPattern,
    ast.PathPattern,
    ast.MapLiteral,
    ast.Quantifier,
    ast.Match,
)
_OPERATORS = (
    "AND",
    "OR",
    "NOT",
    "IN",
    "STARTS WITH",
    "ENDS WITH",
    "CONTAINS",
    "IS NULL",
    "IS NOT NULL",
)
_FUNCTIONS = (
    "id",
    "elementid",
    "nodes",
    "relationships",
    "length",
    "point.distance",
    "point.withinbbox",
)


def apply(clauses: list[ast.Clause]) -> list[ast.Clause]:
    """Returns equivalent clauses without modifying the input."""
    result: list[ast.Clause] = []
    for clause in clauses:
        at = len(result) - 1
        while at >= max(0, len(result) - PROJECTIONS_MAX) and _is_transparent(result[at]):
            at -= 1
        if at >= 0 and _is_plain_match(last := result[at]):
            between = cast("list[ast.Projection]", result[at + 1 :])
            if _is_plain_match(clause) and (merged := _merge(last, between, clause)):
                result[at] = merged
                continue
            if isinstance(clause, ast.Projection) and clause.where:
                result[at], clause = _push_down(last, between, clause)
        result.append(clause)
    return result


def _is_transparent(clause: ast.Clause) -> bool:
    """Returns whether a clause is a cheap WITH that keeps all rows. Names are unique, so it hides nothing."""
    return (
        isinstance(clause, ast.Projection)
        and not clause.has_modifiers
        and all(_is_property_chain(item.expression) for item in clause.items)
    )


def _is_property_chain(root: ast.Expr) -> bool:
    return all(
        isinstance(node, ast.Variable | ast.Property | ast.Literal | ast.Parameter)
        for node in walk(root)
    )


def _inline[N: ast.Node](root: N, projections: list[ast.Projection]) -> N:
    """Returns a copy that uses the variables from before these projections."""
    if not projections:
        return root
    values = {item.name: item.expression for item in projections[-1].items}

    def substitute(node: ast.Node) -> ast.Node:
        if isinstance(node, ast.Variable):
            return values.get(node.name, node)
        clone = copy(node)
        if isinstance(clone, _Element) and isinstance(
            old := values.get(clone.variable or ""), ast.Variable
        ):
            clone.variable = old.name
        return transform(clone, lambda part: None if part is clone else substitute(part))

    return _inline(cast("N", substitute(root)), projections[:-1])


def _conjunction(conditions: list[ast.Expr]) -> ast.Expr | None:
    return joined("AND", conditions) if conditions else None


def _is_plain_match(clause: ast.Clause) -> TypeGuard[ast.Match]:
    return isinstance(clause, ast.Match) and not (
        clause.optional
        or clause.hints
        or clause.search
        or any(path.shortest for path in clause.paths)
    )


def _only_compares(root: ast.Node) -> bool:
    return all(
        isinstance(node, _PLAIN)
        or (isinstance(node, ast.Unary | ast.Binary) and node.operator in _OPERATORS)
        or (isinstance(node, ast.Call) and node.name.lower() in _FUNCTIONS)
        or (isinstance(node, ast.Expr) and _is_constant(node))
        for node in walk(root)
    )


def _is_pure(root: ast.Node) -> bool:
    """Returns whether an expression has no pattern, subquery, random value or position of LOAD CSV."""
    return not any(
        isinstance(node, ast.PathPattern | ast.Subquery)
        or is_volatile_call(node)
        or (isinstance(node, ast.Call) and node.name.lower() in CSV_POSITION)
        for node in walk(root)
    )


def _is_constant(root: ast.Node) -> bool:
    return _is_pure(root) and not any(isinstance(node, ast.Variable) for node in walk(root))


def _keeps_every_row(match: ast.Match) -> bool:
    """Returns whether a MATCH only scans labels, so that every node reaches a later predicate."""
    return all(
        isinstance(node, ast.Match | ast.PathPattern | ast.NodePattern | ast.LabelName)
        for node in walk(match)
    )


def _relationships(match: ast.Match) -> list[ast.RelationshipPattern]:
    return [node for node in walk(match) if isinstance(node, ast.RelationshipPattern)]


def _have_distinct_types(
    pairs: Iterable[tuple[ast.RelationshipPattern, ast.RelationshipPattern]],
) -> bool:
    return all(
        (a := type_names(rel.types)) and (b := type_names(other.types)) and not {*a} & {*b}
        for rel, other in pairs
    )


def _equals_walk(match: ast.Match) -> bool:
    """Returns whether a MATCH has a fixed length, and needs no check for repeated relationships."""
    rels, mode = _relationships(match), match.paths[0].mode
    return not any(rel.length for rel in rels) and (
        mode == "walk" or (mode == "trail" and _have_distinct_types(combinations(rels, 2)))
    )


def _is_anchored_traversal(match: ast.Match) -> bool:
    return bool(_relationships(match)) and any(
        isinstance(node, ast.MapLiteral)
        or (isinstance(node, ast.Comparison) and "=" in node.operators)
        for node in walk(match)
    )


def _merge(first: ast.Match, between: list[ast.Projection], second: ast.Match) -> ast.Match | None:
    if len(first.paths + second.paths) > PATHS_MAX or not (
        _only_compares(first) and _only_compares(second)
    ):
        return None
    if between and _is_anchored_traversal(first):
        return None
    second = _inline(second, between)
    computed = {
        item.name
        for clause in between
        for item in clause.items
        if not isinstance(item.expression, ast.Variable)
    }
    paths, pairs = (
        first.paths + second.paths,
        [*product(_relationships(first), _relationships(second))],
    )
    if (
        any(path.selector for path in paths)
        or any(isinstance(node, _Element) and node.variable in computed for node in walk(second))
        or any(rel.variable and rel.variable == other.variable for rel, other in pairs)
        # A condition on each relationship of a path must be bound before the search.
        or any(rel.length for rel in _relationships(second))
    ):
        return None
    if any(path.mode != "trail" for path in paths) or not _have_distinct_types(pairs):
        if not (_equals_walk(first) and _equals_walk(second)):
            return None
        paths = [replace(path, mode="walk") for path in paths]
    return replace(
        first, paths=paths, where=_conjunction([*conjuncts(first.where), *conjuncts(second.where)])
    )


def _push_down(
    match: ast.Match, between: list[ast.Projection], projection: ast.Projection
) -> tuple[ast.Match, ast.Projection]:
    if (
        projection.skip
        or projection.limit
        or any(find_aggregate(item.expression) for item in projection.items)
    ):
        return match, projection
    early = conjuncts(match.where)
    late: list[ast.Expr] = []
    for condition in conjuncts(projection.where):
        may_move = _is_pure if _keeps_every_row(match) and not late else _only_compares
        if may_move(condition) and may_move(before := _inline(condition, [*between, projection])):
            early.append(before)
        else:
            late.append(condition)
    return replace(match, where=_conjunction(early)), replace(projection, where=_conjunction(late))
