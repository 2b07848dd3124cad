"""The engine against the reference interpreter: read queries, queries that may fail, and writes."""

from tests.embedded.differential.compare import compare
from tests.embedded.differential.results import QueryResult
from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.support.generators.choices import Choices
from tests.support.generators.cypher25 import generate_cypher25
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.writes import generate_write

__all__ = ["CHECKS"]


def _verify(query: Query, engine: QueryResult, reference: QueryResult) -> Violation | None:
    difference = compare(query, engine, reference)
    return None if difference is None else Violation(difference.kind, [(query.text, engine)])


class Reads:
    """Reads must succeed, with matching columns and rows."""

    name, weight = "differential_reads", 40

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        reference = harness.oracle.run_query(query.text)
        return _verify(query, harness.engine.run_query(query.text), reference)


class Risky(Reads):
    """Queries that may raise division-by-zero, overflow or type errors."""

    name, weight = "differential_risky", 5

    def make(self, choices: Choices) -> Query:
        return generate_query(choices, risky=True)


class Cypher25(Reads):
    """Queries with the clauses and path modes of Cypher 25."""

    name, weight = "differential_cypher25", 12

    def make(self, choices: Choices) -> Query:
        return generate_cypher25(choices)


class Writes:
    """Compares rows, counters and the final graph, for rolled-back and for committed writes."""

    name, weight = "differential_writes", 20

    def make(self, choices: Choices) -> Query:
        return generate_write(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        reference = harness.oracle.run_query(query.text, writes=query.writes)
        if choices.chance(25):
            engine = harness.engine
            # Do this first: the write changes the graph even if its result exceeds the limit.
            harness.invalidate()
            result = engine.write(query.text)
        else:
            result = harness.engine.try_write(query.text)
        if result.error is not None and reference.error is None:
            reference.graph = result.graph = None
        return _verify(query, result, reference)


CHECKS = (Reads(), Risky(), Cypher25(), Writes())
