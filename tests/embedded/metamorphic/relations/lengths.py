"""``-[*1..3]-`` is the disjoint union of ``-[*1]-``, ``-[*2]-`` and ``-[*3]-``."""

import dataclasses

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import (
    Step,
    check_partition,
    clauses_of,
    first_step,
    linear_query_with,
    replace_node,
    require_linear,
    tree_of,
)
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast

__all__ = ["Lengths"]


def _is_bounded(path: ast.PathPattern, step: Step) -> bool:
    bounded = step.high if isinstance(step, ast.Quantified) else step.length
    return bounded is not None and not path.shortest and not path.selector


class Lengths:
    name, weight = "lengths", 6

    def make(self, choices: Choices) -> Query:
        """Try to generate a query with a variable-length pattern."""
        return linear_query_with(("*", "){"), choices)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        require_linear(clauses_of(query))
        tree = tree_of(query)
        step = first_step(tree.parts[0].clauses, _is_bounded)
        if step is None:
            raise Inconclusive
        low, high = (
            (step.low, step.high) if isinstance(step, ast.Quantified) else step.length or (1, 1)
        )
        if high is None or high - low > 4:
            raise Inconclusive
        parts = []
        for length in range(low, high + 1):
            if isinstance(step, ast.Quantified):
                exact: ast.Node = dataclasses.replace(step, low=length, high=length)
            else:
                exact = dataclasses.replace(step, length=(length, length))
            changed = replace_node(tree, step, exact)
            assert isinstance(changed, ast.Query), "the rewrite returns a query"
            parts.append(unparse_query(changed, "\n"))
        return check_partition(harness, query, parts)
