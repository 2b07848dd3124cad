"""OPTIONAL MATCH returns the rows of MATCH, plus one null-padded row for each unmatched input row."""

import dataclasses

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import (
    append_return,
    check_partition,
    clauses_of,
    require_linear,
    tree_of,
)
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.matching import new_names

from samyama._cypher import ast

__all__ = ["Optional"]


def _null_item(name: str) -> ast.Item:
    return ast.Item(0, 0, ast.Literal(0, 0, None), name, True)


class Optional:
    name, weight = "optional", 6

    def make(self, choices: Choices) -> Query:
        queries = Queries(choices)
        text, scope = choices.pick((queries.match, queries.unwind))(Scope())
        if not scope.kinds:
            text, scope = "UNWIND [1, 2] AS x", Scope({"x": "integer"})
        extra, after = queries.optional_match(scope)
        return append_return(queries, [text, extra], after)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        require_linear(clauses_of(query))
        tree = tree_of(query)
        clauses = tree.parts[0].clauses
        position = next(
            (i for i, c in enumerate(clauses) if isinstance(c, ast.Match) and c.optional), 0
        )
        if position == 0:
            raise Inconclusive
        clause = clauses[position]
        assert isinstance(clause, ast.Match), "checked above"
        before = [c for c in clauses[:position] if isinstance(c, ast.Match | ast.Unwind)]
        known = {
            name
            for c in before
            for name in ([c.variable] if isinstance(c, ast.Unwind) else new_names(c.paths, {}))
        }
        if len(before) < position or not known:
            raise Inconclusive
        inner = ast.Match(0, 0, False, clause.paths, clause.where)
        exists = ast.Subquery(0, 0, "exists", ast.Query(0, 0, [ast.SingleQuery(0, 0, [inner])], []))
        names = new_names(clause.paths, dict.fromkeys(known))
        rest = ast.Projection(
            0,
            0,
            is_return=False,
            distinct=False,
            star=True,
            items=[_null_item(name) for name in names],
            order=[],
            skip=None,
            limit=None,
            where=None,
        )
        missing = dataclasses.replace(rest, items=[], where=ast.Unary(0, 0, "NOT", exists))

        def query_with(*middle: ast.Clause) -> str:
            tree.parts[0].clauses = [*clauses[:position], *middle, *clauses[position + 1 :]]
            return unparse_query(tree, "\n")

        return check_partition(harness, query, [query_with(inner), query_with(missing, rest)])
