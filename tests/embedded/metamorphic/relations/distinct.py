"""DISTINCT is equivalent to grouping without aggregates, and to a UNION of a query with itself.

``RETURN DISTINCT x`` = ``WITH x, count(*) AS c RETURN x`` = ``RETURN x UNION RETURN x``; DISTINCT is idempotent.
"""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import name as quoted
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast

__all__ = ["Distinct"]


class Distinct:
    name, weight = "distinct", 5

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        if query.bags or any(kind in ("path", "inexact") for kind in query.columns.values()):
            raise Inconclusive
        tree = tree_of(query)
        for part in tree.parts:
            last = part.clauses[-1]
            if not isinstance(last, ast.Projection):
                raise Inconclusive
            if last.order or last.skip or last.limit:
                raise Inconclusive
        plain = unparse_query(tree, "\n")
        columns = ", ".join(map(quoted, query.columns))
        base = f"CALL () {{ {plain} }}\nRETURN DISTINCT {columns}"
        forms = (
            f"CALL () {{ {plain} }}\nWITH {columns}, count(*) AS many\nRETURN {columns}",
            f"{plain}\nUNION\n{plain}" if len(tree.parts) == 1 else base,
            f"CALL () {{ {plain} }}\nWITH DISTINCT {columns}\nRETURN DISTINCT {columns}",
        )
        return check_equivalent(harness, Query([base], query.columns), [choices.pick(forms)])
