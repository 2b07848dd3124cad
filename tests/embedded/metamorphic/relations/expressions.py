"""Equivalent expressions give equal results, including for null.

``x`` is ``CASE WHEN true THEN x END``; ``p`` is ``NOT NOT p``; De Morgan's laws hold in three-valued logic;
``x IN [a, b]`` is ``x = a OR x = b``; ``a < b < c`` is ``a < b AND b < c``; ``a <= b`` is ``b >= a``; ``p XOR q`` is
``(p OR q) AND NOT (p AND q)``. (Dinkel.)
"""

import dataclasses
from functools import reduce

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, replace_node, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.tree import aggregates_in, children

from samyama._cypher import ast

__all__ = ["Expressions"]

_MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<=", "=": "=", "<>": "<>"}
_DUAL = {"AND": "OR", "OR": "AND"}


def _not(node: ast.Expr) -> ast.Expr:
    return ast.Unary(0, 0, "NOT", node)


def _logic(operator: str, left: ast.Expr, right: ast.Expr) -> ast.Expr:
    return ast.Binary(0, 0, operator, left, right)


def _case(node: ast.Expr) -> ast.Expr:
    return ast.Case(0, 0, None, [ast.Literal(0, 0, True)], [node], None)


def _equivalent(node: ast.Expr) -> list[ast.Expr]:
    result: list[ast.Expr] = [_case(node)]
    match node:
        case ast.Binary(operator=("AND" | "OR") as operator, left=left, right=right):
            result.append(_not(_logic(_DUAL[operator], _not(left), _not(right))))
        case ast.Binary(operator="XOR", left=left, right=right):
            both = _logic("AND", left, right)
            result.append(_logic("AND", _logic("OR", left, right), _not(both)))
        case ast.Binary(operator="IN", left=left, right=ast.ListLiteral(items=items)) if items:
            comparisons = [ast.Comparison(0, 0, [left, item], ["="]) for item in items]
            result.append(reduce(lambda a, b: _logic("OR", a, b), comparisons))
        case ast.Comparison(operands=operands, operators=operators):
            links = [
                ast.Comparison(0, 0, [right, left], [_MIRRORED[operator]])
                for left, right, operator in zip(operands, operands[1:], operators, strict=False)
            ]
            result.append(reduce(lambda a, b: _logic("AND", a, b), links))
        case ast.Unary(operator="IS NULL"):
            result.append(_not(dataclasses.replace(node, operator="IS NOT NULL")))
    if isinstance(node, ast.Comparison | ast.HasLabels | ast.Quantifier | ast.Subquery):
        is_boolean = not isinstance(node, ast.Subquery) or node.kind == "exists"
        result += [_not(_not(node))] if is_boolean else []
    return result


class Expressions:
    name, weight = "expressions", 12

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        tree = tree_of(query)
        candidates = [node for node in _replaceable(tree) if not isinstance(node, ast.Literal)]
        if not candidates:
            raise Inconclusive
        target = choices.pick(candidates)
        other = choices.pick(_equivalent(target))
        changed = replace_node(tree, target, other)
        assert isinstance(changed, ast.Query), "the rewrite returns a query"
        return check_equivalent(harness, query, [unparse_query(changed, "\n")])


def _replaceable(node: ast.Node) -> list[ast.Expr]:
    """Expressions that can be rewritten: not grouping keys, and not required by the syntax."""
    result: list[ast.Expr] = []
    for child in children(node):
        match node:
            case ast.Projection() if isinstance(child, ast.SortItem):
                continue
            case ast.MapProjection() if child is node.subject:
                continue
            case ast.Item() if isinstance(child, ast.Variable):
                continue
            case ast.NodePattern() | ast.RelationshipPattern() if child is node.properties:
                result += [part for value in children(child) for part in _with_inner(value)]
                continue
        if isinstance(child, ast.Match) or not isinstance(child, ast.Expr):
            result += _replaceable(child)
        elif isinstance(node, ast.Item) and aggregates_in(child):
            # Expressions next to an aggregate are matched textually.
            result += [part for call in aggregates_in(child) for part in _replaceable(call)]
        else:
            result += _with_inner(child)
    return result


def _with_inner(node: ast.Node) -> list[ast.Expr]:
    current = [node] if isinstance(node, ast.Expr) else []
    if isinstance(node, ast.PatternPredicate):
        return []
    return [*current, *_replaceable(node)]
