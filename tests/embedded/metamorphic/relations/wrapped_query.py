"""Wrapping a query in ``CALL { }`` and returning its columns does not change its rows."""

from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import name as quoted
from tests.support.generators.unparse import query as unparse_query

__all__ = ["WrappedQuery"]


class WrappedQuery:
    name, weight = "wrapped_query", 6

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        inner = unparse_query(tree_of(query), "\n")
        columns = ", ".join(map(quoted, query.columns))
        forms = (
            f"CALL () {{ {inner} }}\nRETURN {columns}",
            f"CALL {{ {inner} }}\nRETURN {columns}",
            f"UNWIND [0] AS zero\nCALL (zero) {{ {inner} }}\nRETURN {columns}",
            f"CALL () {{ {inner} }}\nWITH *\nRETURN {columns}",
        )
        # The order of a subquery's rows is not guaranteed.
        unordered = Query(query.clauses, query.columns)
        return check_equivalent(harness, unordered, [choices.pick(forms)])
