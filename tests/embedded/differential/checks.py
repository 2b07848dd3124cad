"""The engine against the reference interpreter: reading queries, queries that may fail, and writes."""

from __future__ import annotations

from tests.embedded.differential.answers import Answer
from tests.embedded.differential.compare import compare
from tests.embedded.metamorphic.bench import Bench
from tests.embedded.metamorphic.check import Fault
from tests.support.generators.choices import Choices
from tests.support.generators.cypher25 import generate_cypher25
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.writes import generate_write

__all__ = ["CHECKS"]


def _judge(query: Query, engine: Answer, reference: Answer) -> Fault | None:
    difference = compare(query, engine, reference)
    return None if difference is None else Fault(difference.what, [(query.text, engine)])


class Reads:
    """Columns, rows as a multiset (or in order), and that nothing fails."""

    name, weight = "differential_reads", 40

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, bench: Bench, query: Query, _: Choices) -> Fault | None:
        reference = bench.oracle.ask(query.text)
        return _judge(query, bench.engine.ask(query.text), reference)


class Risky(Reads):
    """As above, for queries that may divide by zero, overflow or meet values of wrong types."""

    name, weight = "differential_risky", 5

    def make(self, choices: Choices) -> Query:
        return generate_query(choices, risky=True)


class Cypher25(Reads):
    """As above, for queries with the clauses and modes that Cypher 25 has added."""

    name, weight = "differential_cypher25", 12

    def make(self, choices: Choices) -> Query:
        return generate_cypher25(choices)


class Writes:
    """Rows, counters, and the graph afterwards; in a transaction that is rolled back, or by the writer."""

    name, weight = "differential_writes", 20

    def make(self, choices: Choices) -> Query:
        return generate_write(choices)

    def run(self, bench: Bench, query: Query, choices: Choices) -> Fault | None:
        reference = bench.oracle.ask(query.text, writes=query.writes)
        if choices.chance(25):
            engine = bench.engine
            # Before the write: if its answer is too long, it has changed the graph nevertheless.
            bench.spoiled()
            answer = engine.write(query.text)
        else:
            answer = bench.engine.try_write(query.text)
        if answer.error is not None and reference.error is None:
            reference.graph = answer.graph = None
        return _judge(query, answer, reference)


CHECKS = (Reads(), Risky(), Cypher25(), Writes())
