"""The column runtime returns the rows of the row runtime in the same order, on any number of threads."""

import itertools

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.relations.replanned import shaped_query
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query

__all__ = ["Runtimes"]

_NUMBERS = itertools.count()


class Runtimes:
    name, weight = "runtimes", 16

    def make(self, choices: Choices) -> Query:
        return shaped_query(choices) if choices.chance(30) else generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        engine = harness.indexed if choices.chance(30) else harness.engine
        names = (choices.pick(("pipelined", "parallel")), "slotted")
        # Both queries must be new. A plan that was cached for an earlier graph may return the rows in another order.
        queries = [f"CYPHER runtime={name} {query.text} /* {next(_NUMBERS)} */" for name in names]
        columns, rows = results = [engine.run_query(text) for text in queries]
        if rows.error:
            # The column runtime may skip work that cannot change the rows, and so miss an error.
            raise Inconclusive
        if columns.error is None and columns.rows == rows.rows:
            return None
        return Violation("rows", list(zip(queries, results, strict=True)))
