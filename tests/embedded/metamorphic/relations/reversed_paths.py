"""Reversing a path pattern does not change its matches: ``(a)-[r]->(b)`` is ``(b)<-[r]-(a)``.

Named paths and relationship lists are excluded, because they expose the direction. (GraphGenie, ICSE 2024.)
"""

import dataclasses

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.tree import replace

from samyama._cypher import ast

__all__ = ["ReversedPaths", "reversed_path"]

_OPPOSITE = {"out": "in", "in": "out"}


def reversed_path(path: ast.PathPattern) -> ast.PathPattern | None:
    """Return the reversed path, or None if the reversal is observable."""
    if path.variable or path.shortest or path.selector or path.where or not path.relationships:
        return None
    steps = []
    for step in reversed(path.relationships):
        if isinstance(step, ast.Quantified) or (step.length and step.variable):
            return None
        steps.append(
            dataclasses.replace(step, direction=_OPPOSITE.get(step.direction, step.direction))
        )
    return dataclasses.replace(path, nodes=path.nodes[::-1], relationships=steps)


class ReversedPaths:
    name, weight = "reversed_paths", 8

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        found = False

        def reverse(node: ast.Node) -> ast.Node | None:
            nonlocal found
            if isinstance(node, ast.Quantified):
                return node
            other = reversed_path(node) if isinstance(node, ast.PathPattern) else None
            found = found or other is not None
            return other

        tree = replace(tree_of(query), reverse)
        if not found:
            raise Inconclusive
        return check_equivalent(harness, query, [unparse_query(tree, "\n")])
