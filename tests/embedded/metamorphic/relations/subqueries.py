"""``EXISTS { q }`` is ``COUNT { q } > 0``; a bare pattern as a predicate is EXISTS of it; COUNT is COLLECT's size."""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.tree import replace

from samyama._cypher import ast

__all__ = ["Subqueries"]


def _exists_by_count(node: ast.Node) -> ast.Node | None:
    if isinstance(node, ast.PatternPredicate):
        match = ast.Match(0, 0, False, [node.path], None)
        return ast.Subquery(0, 0, "exists", _single_query(match))
    if isinstance(node, ast.Subquery) and node.kind == "exists":
        count = ast.Subquery(0, 0, "count", node.query)
        return ast.Comparison(0, 0, [count, ast.Literal(0, 0, 0)], [">"])
    return None


def _single_query(*clauses: ast.Clause) -> ast.Query:
    return ast.Query(0, 0, [ast.SingleQuery(0, 0, list(clauses))], [])


def _count_by_collect(node: ast.Node) -> ast.Node | None:
    """Applies only to subqueries without a RETURN."""
    if not (isinstance(node, ast.Subquery) and node.kind == "count"):
        return None
    clauses = node.query.parts[0].clauses
    if len(node.query.parts) > 1 or not isinstance(clauses[-1], ast.Match):
        return None
    item = ast.Item(0, 0, ast.Literal(0, 0, 1), "one", True)
    returned = ast.Projection(0, 0, True, False, False, [item], [], None, None, None)
    return ast.Call(
        0, 0, "size", [ast.Subquery(0, 0, "collect", _single_query(*clauses, returned))]
    )


class Subqueries:
    name, weight = "subqueries", 6

    def make(self, choices: Choices) -> Query:
        """Generate a query with a subquery in its WHERE."""
        queries = Queries(choices)
        text, scope = choices.pick((queries.match, queries.unwind))(Scope())
        if not scope.kinds:
            text, scope = "UNWIND [1, 2] AS x", Scope({"x": "integer"})
        body = queries.subquery_body(scope, 1)
        form = choices.pick(("EXISTS {{ {} }}", "COUNT {{ {} }} > 1", "NOT EXISTS {{ {} }}"))
        condition = form.format(body)
        if scope.of("node") and choices.chance(40):
            condition = queries.pattern_predicate(scope)
        returned, columns, ordered = queries.projection("RETURN", scope)
        return Query([text, f"WITH * WHERE {condition}", returned], columns, ordered)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        tree = tree_of(query)
        others = [
            text
            for rule in (_exists_by_count, _count_by_collect)
            if (text := unparse_query(replace(tree, rule), "\n")) != unparse_query(tree, "\n")
        ]
        if not others:
            raise Inconclusive
        return check_equivalent(harness, query, others)
