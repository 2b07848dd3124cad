"""``(a)-[r]-(b)`` is the union of ``(a)-[r]->(b)`` and ``(a)<-[r]-(b)``, with self-loops counted once."""

import dataclasses

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import (
    Step,
    check_partition,
    clauses_of,
    first_step,
    fresh_name,
    linear_query_with,
    replace_node,
    require_linear,
    tree_of,
)
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast

__all__ = ["Directions"]


def _is_undirected(_: ast.PathPattern, step: Step) -> bool:
    return (
        isinstance(step, ast.RelationshipPattern)
        and step.direction in ("both", "bidir")
        and step.length is None
        and step.where is None
    )


def _no_loop(name: str) -> ast.Expr:
    ends = [
        ast.Call(0, 0, function, [ast.Variable(0, 0, name)])
        for function in ("startNode", "endNode")
    ]
    return ast.Comparison(0, 0, list(ends), ["<>"])


class Directions:
    name, weight = "directions", 6

    def make(self, choices: Choices) -> Query:
        """Try to generate a query with an undirected relationship."""
        return linear_query_with((")--(", "]-("), choices)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        require_linear(clauses_of(query))
        tree = tree_of(query)
        step = first_step(tree.parts[0].clauses, _is_undirected)
        if not isinstance(step, ast.RelationshipPattern):
            raise Inconclusive
        name = step.variable or fresh_name(tree, "d")
        outgoing = dataclasses.replace(step, direction="out", variable=name)
        incoming = dataclasses.replace(step, direction="in", variable=name, where=_no_loop(name))
        parts = []
        for directed in (outgoing, incoming):
            changed = replace_node(tree, step, directed)
            assert isinstance(changed, ast.Query), "the rewrite returns a query"
            parts.append(unparse_query(changed, "\n"))
        return check_partition(harness, query, parts)
