"""Splitting a MATCH in two only adds rows that use a relationship twice; filtering them out restores equality."""

import dataclasses
from collections import Counter

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import clauses_of, require_linear, run_all, tree_of
from tests.embedded.metamorphic.relations.permuted_parts import PermutedParts
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast

__all__ = ["SplitMatch"]


class SplitMatch:
    name, weight = "split_match", 5

    def make(self, choices: Choices) -> Query:
        return PermutedParts().make(choices)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        require_linear(clauses_of(query))
        tree = tree_of(query)
        clauses = tree.parts[0].clauses
        index = next((n for n, c in enumerate(clauses) if _has_multiple_paths(c)), None)
        if index is None:
            raise Inconclusive
        clause = clauses[index]
        assert isinstance(clause, ast.Match), "checked above"
        first = dataclasses.replace(clause, paths=clause.paths[:1], where=None)
        rest = dataclasses.replace(clause, paths=clause.paths[1:])
        tree.parts[0].clauses = [*clauses[:index], first, rest, *clauses[index + 1 :]]
        queries = [query.text, unparse_query(tree, "\n")]
        results = run_all(harness, queries)
        executed = list(zip(queries, results, strict=True))
        if any(result.error for result in results):
            # A part may refer to a variable of a later part.
            raise Inconclusive
        bags = any(kind.startswith("bag of") for kind in query.columns.values())
        if bags:
            raise Inconclusive
        missing = Counter(results[0].rows) - Counter(results[1].rows)
        return Violation("rows", executed) if missing else None


def _has_multiple_paths(clause: ast.Clause) -> bool:
    return isinstance(clause, ast.Match) and len(clause.paths) > 1 and not clause.optional
