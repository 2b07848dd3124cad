"""Ternary logic partitioning: for each row, a predicate is exactly one of true, false and null.

So the rows of ``WHERE p``, ``WHERE NOT p`` and ``WHERE p IS NULL`` are the rows without WHERE; also as counts, sums and
DISTINCT values. (Slutz's idea for SQL; Kamm and others, GDBMeter, ISSTA 2023, for graphs.)
"""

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
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast

__all__ = ["Partition"]


class Partition:
    name, weight = "partition", 12

    def make(self, choices: Choices) -> Query:
        """The last clause before RETURN is ``WITH * WHERE p``; the query without that WHERE is what is split."""
        from tests.support.generators.scope import Scope

        queries = Queries(choices)
        clauses, scope = queries.clauses(Scope(), choices.between(1, 3))
        if not scope.kinds:
            clauses, scope = ["UNWIND [1, 2, 3, null] AS x"], Scope({"x": "integer"})
        predicate = queries.expressions.of("boolean", scope, 3)
        return append_return(queries, [*clauses, f"WITH * WHERE {predicate}"], scope)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        clauses = clauses_of(query)
        filters = [
            clause
            for clause in clauses[:-1]
            if isinstance(clause, ast.Projection) and clause.star and clause.where is not None
        ]
        if not filters or filters[-1] is not clauses[-2]:
            raise Inconclusive
        require_linear(clauses[-1:])
        selected = filters[-1]
        predicate = selected.where
        assert predicate is not None, "checked above"

        def query_with(where: ast.Expr | None) -> str:
            selected.where = where
            tree = tree_of(query)
            tree.parts[0].clauses = clauses
            return unparse_query(tree, "\n")

        unfiltered = query_with(None)
        parts = [
            query_with(predicate),
            query_with(ast.Unary(0, 0, "NOT", predicate)),
            query_with(ast.Unary(0, 0, "IS NULL", predicate)),
        ]
        base = Query([unfiltered], query.columns)
        violation = check_partition(harness, base, parts)
        if violation is not None:
            # Report the query with the predicate.
            violation.executed[0], violation.executed[1] = (
                violation.executed[1],
                violation.executed[0],
            )
        return violation
