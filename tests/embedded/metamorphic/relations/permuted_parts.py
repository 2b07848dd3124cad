"""The order of the comma-separated parts of a MATCH does not matter.

``AND`` is commutative in three-valued logic, so the sides of the WHERE are swapped too.
"""

import dataclasses

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.tree import replace

from samyama._cypher import ast

__all__ = ["PermutedParts"]


def _swap_operands(node: ast.Expr | None) -> ast.Expr | None:
    if isinstance(node, ast.Binary) and node.operator in ("AND", "OR", "XOR"):
        left, right = _swap_operands(node.left), _swap_operands(node.right)
        assert left is not None, "both operands exist"
        assert right is not None, "both operands exist"
        return dataclasses.replace(node, left=right, right=left)
    return node


class PermutedParts:
    name, weight = "permuted_parts", 6

    def make(self, choices: Choices) -> Query:
        """At least one MATCH has several parts."""
        queries = Queries(choices)
        clauses, scope = queries.clauses(Scope(), choices.between(0, 1))
        fixed = set(scope.of("relationship"))
        after = scope.copy()
        queries.patterns.earlier = scope
        paths = [queries.patterns.path(after, fixed) for _ in range(choices.between(2, 3))]
        clauses.append(f"MATCH {', '.join(paths)}{queries.where(after, 60)}")
        text, columns, ordered = queries.projection("RETURN", after)
        return Query([*clauses, text], columns, ordered)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        found = False

        def shuffle(node: ast.Node) -> ast.Node | None:
            nonlocal found
            if not isinstance(node, ast.Match) or (len(node.paths) < 2 and node.where is None):
                return None
            found = True
            paths, shuffled = list(node.paths), []
            while paths:
                shuffled.append(paths.pop(choices.below(len(paths))))
            if shuffled == node.paths:
                shuffled.reverse()
            return dataclasses.replace(node, paths=shuffled, where=_swap_operands(node.where))

        tree = replace(tree_of(query), shuffle)
        if not found:
            raise Inconclusive
        return check_equivalent(harness, query, [unparse_query(tree, "\n")])
