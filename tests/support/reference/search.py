"""SEARCH: a match must have one of the entities that are nearest to a vector (Neo4j Cypher manual, "SEARCH").

The conditions inside SEARCH choose the entities among which the nearest are taken. The pattern and the WHERE of the
MATCH only filter afterwards, so there can be fewer rows than the limit.
"""

from collections.abc import Callable
from typing import Any

from tests.support.reference.comparability import less, less_or_equal
from tests.support.reference.context import Context, Env
from tests.support.reference.equality import equals
from tests.support.reference.expressions import evaluate, holds
from tests.support.reference.functions.lists import FUNCTIONS
from tests.support.reference.graph import Node, Relationship
from tests.support.reference.matching import match_paths

from samyama._cypher import ast

__all__ = ["match_with_search"]

_OPERATORS: dict[str, Callable[[Any, Any], bool | None]] = {
    "eq": equals,
    "ne": lambda value, operand: equals(value, operand) is False,
    "lt": less,
    "lte": less_or_equal,
    "gt": lambda value, operand: less(operand, value),
    "gte": lambda value, operand: less_or_equal(operand, value),
    "in": lambda value, operand: any(equals(value, item) for item in operand or ()),
    "isNull": lambda value, operand: (value is None) == operand,
}


def match_with_search(
    context: Context, clause: ast.Match, search: ast.Search, row: Env
) -> list[Env]:
    scores = _nearest(context, search, row)
    matches = [
        {**match, **({search.score: scores[match[search.variable]]} if search.score else {})}
        for match in match_paths(context, clause.paths, None, row)
        if match[search.variable] in scores
    ]
    return [match for match in matches if holds(context, clause.where, match)]


def _nearest(context: Context, search: ast.Search, row: Env) -> dict[Node | Relationship, float]:
    graph, vector = context.graph, evaluate(context, search.vector, row)
    index = graph.vector_indexes[search.index]
    covered: list[Node | Relationship] = (
        [node for node in graph.nodes.values() if index.name in node.labels]
        if search.is_node
        else [entity for entity in graph.relationships.values() if entity.type == index.name]
    )
    for condition in search.conditions:
        operand, test = evaluate(context, condition.operand, row), _OPERATORS[condition.operator]
        covered = [
            entity for entity in covered if test(entity.properties.get(condition.key), operand)
        ]
    similarity = FUNCTIONS[f"vector.similarity.{index.similarity}"]
    scores = {
        entity: similarity(entity.properties[index.key], vector)
        for entity in covered
        if vector is not None and index.key in entity.properties
    }
    best = sorted(scores.items(), key=lambda scored: -scored[1])
    return dict(best[: evaluate(context, search.limit, row)])
