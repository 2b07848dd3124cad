"""Consecutive pages of a sorted result add up to the whole result: SKIP 0 LIMIT n, SKIP n LIMIT n, ...

Only equal rows tie, so each page is deterministic.
"""

from tests.embedded.differential.results import QueryResult
from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import clauses_of, differ, run_all, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import COMPARABLE, Scope
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast

__all__ = ["Windows"]

WINDOWS_MAX = 12


class Windows:
    name, weight = "windows", 5

    def make(self, choices: Choices) -> Query:
        queries = Queries(choices)
        clauses, scope = queries.clauses(Scope(), choices.between(1, 2))
        columns = {
            queries.names.fresh("c"): choices.pick(COMPARABLE) for _ in range(choices.between(1, 3))
        }
        items = [
            f"{queries.expressions.of(kind, scope)} AS {name}" for name, kind in columns.items()
        ]
        order = [name + choices.pick(("", " DESC")) for name in columns]
        distinct = choices.pick(("", "DISTINCT "))
        returned = f"RETURN {distinct}{', '.join(items)}\nORDER BY {', '.join(order)}"
        return Query([*clauses, returned], columns, ordered=True)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        last = clauses_of(query)[-1]
        if not isinstance(last, ast.Projection) or not last.order or last.skip or last.limit:
            raise Inconclusive
        if len(last.order) < len(last.items):
            raise Inconclusive
        full = harness.engine.run_query(query.text)
        size = choices.between(1, 4)
        count = len(full.rows) // size + 1
        if full.error or count > WINDOWS_MAX:
            raise Inconclusive
        queries = []
        for number in range(count):
            tree = tree_of(query)
            end = tree.parts[0].clauses[-1]
            assert isinstance(end, ast.Projection), "checked above"
            end.skip, end.limit = ast.Literal(0, 0, number * size), ast.Literal(0, 0, size)
            queries.append(unparse_query(tree, "\n"))
        results = run_all(harness, queries)
        executed = [(query.text, full), *zip(queries, results, strict=True)]
        if any(result.error for result in results):
            return Violation("error", executed)
        joined = QueryResult(full.columns, [row for result in results for row in result.rows])
        return Violation("order", executed) if differ(query, full, joined, ordered=True) else None
