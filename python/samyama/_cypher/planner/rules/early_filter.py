"""Push a predicate from a later clause down to the MATCH that binds its variables.

``MATCH (n:Person) WITH n WHERE n.id = 7`` then uses an index. Consecutive MATCH clauses also become one, so that the
planner can begin at any of their nodes. Both give the same rows, because the order of filters and joins does not
matter.

The rule does not apply

- across OPTIONAL MATCH, aggregates, SKIP, LIMIT, or anything that writes,
- to a MATCH with ``shortestPath()``, where a predicate changes which paths are chosen,
- to predicates that compute from variables after a MATCH that drops rows, because that can fail for a row that
  would never have reached them,
- to MATCH clauses that can find the same relationship, which a single clause must not.
"""

from __future__ import annotations

from copy import copy
from dataclasses import replace
from typing import TypeGuard

from samyama._cypher import ast
from samyama._cypher.planner.query_graph import type_names
from samyama._cypher.planner.slots import is_volatile_call
from samyama._cypher.semantic.aggregation import find_aggregate
from samyama._cypher.semantic.signatures import CSV_POSITION
from samyama._cypher.tree import conjuncts, joined, transform, walk

__all__ = ["apply"]

#: Planning takes more than linear time in the size of a pattern.
PATHS_MAX = 6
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
        if result and _is_plain_match(last := result[-1]):
            if _is_plain_match(clause) and _can_merge(last, clause):
                result[-1] = replace(
                    last,
                    paths=last.paths + clause.paths,
                    where=_conjunction([*conjuncts(last.where), *conjuncts(clause.where)]),
                )
                continue
            if isinstance(clause, ast.Projection) and clause.where:
                result[-1:] = _push_down(last, clause)
                continue
        result.append(clause)
    return result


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


def _can_merge(first: ast.Match, second: ast.Match) -> bool:
    paths = first.paths + second.paths
    if len(paths) > PATHS_MAX or any(path.selector or path.mode != "trail" for path in paths):
        return False
    if not (_only_compares(first) and _only_compares(second)):
        return False
    first_rels, second_rels = (
        [node for node in walk(clause) if isinstance(node, ast.RelationshipPattern)]
        for clause in (first, second)
    )
    # A condition on each relationship of a path must be bound before the search.
    if any(rel.length for rel in second_rels):
        return False
    return all(
        (a := type_names(rel.types))
        and (b := type_names(other.types))
        and not {*a} & {*b}
        and (not rel.variable or rel.variable != other.variable)
        for rel in first_rels
        for other in second_rels
    )


def _push_down(match: ast.Match, projection: ast.Projection) -> list[ast.Clause]:
    if (
        projection.skip
        or projection.limit
        or any(find_aggregate(item.expression) for item in projection.items)
    ):
        return [match, projection]
    values = {item.name: item.expression for item in projection.items}

    def inline(node: ast.Node) -> ast.Node:
        if isinstance(node, ast.Variable):
            return values.get(node.name, node)
        clone = copy(node)
        return transform(clone, lambda part: None if part is clone else inline(part))

    early = conjuncts(match.where)
    late: list[ast.Expr] = []
    for condition in conjuncts(projection.where):
        may_move = _is_pure if _keeps_every_row(match) and not late else _only_compares
        if (
            may_move(condition)
            and isinstance(before := inline(condition), ast.Expr)
            and may_move(before)
        ):
            early.append(before)
        else:
            late.append(condition)
    return [
        replace(match, where=_conjunction(early)),
        replace(projection, where=_conjunction(late)),
    ]
