"""``[x IN list WHERE p | e]`` folds into ``reduce(acc = [], x IN list | CASE WHEN p THEN acc + [e] ELSE acc END)``."""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, fresh_name, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.tree import replace

from samyama._cypher import ast

__all__ = ["Comprehension"]


def _to_reduce(node: ast.ListComprehension, accumulator: str) -> ast.Expr:
    item = node.projection or ast.Variable(0, 0, node.variable)
    accumulated = ast.Variable(0, 0, accumulator)
    longer = ast.Binary(0, 0, "+", accumulated, ast.ListLiteral(0, 0, [item]))
    body: ast.Expr = longer
    if node.where is not None:
        body = ast.Case(0, 0, None, [node.where], [longer], accumulated)
    empty = ast.ListLiteral(0, 0, [])
    return ast.Reduce(0, 0, accumulator, empty, node.variable, node.list, body)


class Comprehension:
    name, weight = "comprehension", 4

    def make(self, choices: Choices) -> Query:
        queries = Queries(choices)
        clauses, scope = queries.clauses(Scope(), choices.between(0, 1))
        kind = choices.pick(("integer", "string", "any"))
        text = queries.expressions.list_comprehension(kind, scope, 2)
        return Query([*clauses, f"RETURN {text} AS c"], {"c": f"list of {kind}"})

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        tree = tree_of(query)
        name = fresh_name(tree, "acc")
        found = False

        def fold(node: ast.Node) -> ast.Node | None:
            nonlocal found
            if not isinstance(node, ast.ListComprehension):
                return None
            found = True
            return _to_reduce(node, name)

        changed = replace(tree, fold)
        if not found:
            raise Inconclusive
        return check_equivalent(harness, query, [unparse_query(changed, "\n")])
