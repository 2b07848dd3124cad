"""Indexes never change the result of a query."""

from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import append_return, compare_engines
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query, generate_query
from tests.support.generators.schema import KEY_KINDS, KEYS, LABELS, TYPES
from tests.support.generators.scope import Scope

__all__ = ["Indexed"]

_STRING_OPERATORS = ("STARTS WITH", "ENDS WITH", "CONTAINS")
_OPERATORS = ("=", "<", "<=", ">", ">=", "<>", "IN", *_STRING_OPERATORS)


class Indexed:
    name, weight = "indexed", 10

    def make(self, choices: Choices) -> Query:
        """Half of the generated queries can use an index."""
        if choices.chance(40):
            return generate_query(choices)
        queries = Queries(choices)
        if choices.chance(25):
            scope = Scope({"a": "node", "r": "relationship", "b": "node"})
            pattern = f"(a)-[r:{choices.pick(TYPES)}]-(b)"
            name, keys = "r", KEYS[:4]
        else:
            scope = Scope({"n": "node"})
            pattern, name, keys = f"(n:{choices.pick(LABELS)})", "n", KEYS
        conditions = [
            self._condition(choices, queries, name, keys) for _ in range(choices.between(1, 2))
        ]
        connective = choices.pick((" AND ", " AND ", " OR "))
        return append_return(
            queries, [f"MATCH {pattern} WHERE {connective.join(conditions)}"], scope
        )

    def _condition(
        self, choices: Choices, queries: Queries, name: str, keys: tuple[str, ...]
    ) -> str:
        key = choices.pick(keys)
        operator = choices.pick(_OPERATORS)
        kind = KEY_KINDS[key] if choices.chance(85) else choices.pick(tuple(KEY_KINDS.values()))
        if operator in _STRING_OPERATORS:
            key, kind = "s", "string"
        values = queries.expressions.of(kind, Scope(), choices.below(2))
        if operator == "IN":
            values = f"[{values}, {queries.expressions.of(kind, Scope(), 0)}]"
        return f"{name}.{key} {operator} {values}"

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        plain, indexed = (db.run_query(query.text) for db in (harness.engine, harness.indexed))
        return compare_engines(query, indexed, plain)
