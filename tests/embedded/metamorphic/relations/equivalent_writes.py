"""Equivalent writes leave equal graphs. (GraspDB, ISSTA 2024.)

MERGE is idempotent. CREATE followed by DELETE, a SET to the current value, and a manually undone write are no-ops.
"""

from tests.embedded.differential.results import QueryResult
from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query
from tests.support.generators.schema import LABELS, TYPES, VALUES

__all__ = ["EquivalentWrites"]

#: Each pair leaves the same graph; ``{l}`` and ``{m}`` are labels, ``{t}`` a type, ``{i}`` an integer, ``{s}`` a
#: string.
_PAIRS = (
    ("MERGE (a:{l} {{i: {i}}})", "MERGE (a:{l} {{i: {i}}}) WITH 1 AS x MERGE (b:{l} {{i: {i}}})"),
    (
        "MATCH (a:{l}), (b:{m}) MERGE (a)-[:{t}]->(b)",
        "MATCH (a:{l}), (b:{m}) MERGE (a)-[:{t}]->(b) MERGE (a)-[:{t}]->(b)",
    ),
    ("RETURN 1", "CREATE (a:{l} {{i: {i}}})-[r:{t}]->(b:{m}) DETACH DELETE a, b"),
    ("RETURN 1", "CREATE (a:{l})-[r:{t} {{s: {s}}}]->(b) DELETE r, a, b"),
    ("RETURN 1", "MATCH (a:{l}) SET a += properties(a)"),
    ("RETURN 1", "MATCH (a) SET a = properties(a)"),
    ("RETURN 1", "MATCH (a:{l}) SET a:{l}"),
    ("RETURN 1", "MATCH (a)-[r:{t}]->() SET r.s = r.s, a.i = a.i"),
    ("RETURN 1", "MATCH (a:{l}) WHERE NOT a:{m} SET a:{m} REMOVE a:{m}"),
    ("MATCH (a) SET a.i = {i}", "MATCH (a) FOREACH (x IN [{i}, {i}] | SET a.i = x)"),
    ("MATCH (a) SET a.i = {i}", "MATCH (a) CALL (a) {{ SET a.i = {i} }}"),
    ("MATCH (a) SET a.s = {s} REMOVE a.i", "MATCH (a) SET a += {{s: {s}, i: null}}"),
    ("MATCH (a:{l}) DETACH DELETE a", "MATCH (a:{l}) OPTIONAL MATCH (a)-[r]-() DELETE r, a"),
    ("CREATE (:{l} {{i: {i}}})", "UNWIND [{i}] AS x CREATE (a:{l}) SET a.i = x"),
    ("CREATE (:{l}), (:{m})", "FOREACH (x IN [1] | CREATE (:{l}) CREATE (:{m}))"),
)


class EquivalentWrites:
    name, weight = "equivalent_writes", 6

    def make(self, choices: Choices) -> Query:
        pair = choices.pick(_PAIRS)
        filled = {
            "l": choices.pick(LABELS),
            "m": choices.pick(LABELS),
            "t": choices.pick(TYPES),
            "i": choices.pick(VALUES["integer"]),
            "s": choices.pick(VALUES["string"]),
        }
        return Query([text.format(**filled) for text in pair], writes=True)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        if len(query.clauses) != 2:
            raise Inconclusive
        committed = choices.chance(20)
        results: list[QueryResult] = []
        for text in query.clauses:
            if committed:
                engine = harness.engine
                harness.invalidate()
                results.append(engine.write(text))
            else:
                results.append(harness.engine.try_write(text))
        executed = list(zip(query.clauses, results, strict=True))
        if any(result.error for result in results):
            return Violation("error", executed)
        return Violation("graph", executed) if results[0].graph != results[1].graph else None
