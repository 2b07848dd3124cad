"""Results do not depend on creation order or ids."""

from __future__ import annotations

from tests.embedded.metamorphic.bench import Bench
from tests.embedded.metamorphic.check import Fault
from tests.embedded.metamorphic.linear import same_from_both
from tests.support.generators.choices import Choices
from tests.support.generators.graphs import GraphSpec, RelationshipSpec
from tests.support.generators.queries import Query, generate_query

__all__ = ["ShuffledGraph"]


def _shuffled(choices: Choices, size: int) -> list[int]:
    rest, order = list(range(size)), []
    while rest:
        order.append(rest.pop(choices.below(len(rest))))
    return order


class ShuffledGraph:
    name, weight = "shuffled_graph", 4

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, bench: Bench, query: Query, choices: Choices) -> Fault | None:
        spec = bench.spec
        nodes = _shuffled(choices, len(spec.nodes))
        relationships = _shuffled(choices, len(spec.relationships))
        place = {old: new for new, old in enumerate(nodes)}
        moved = GraphSpec(
            [spec.nodes[old] for old in nodes],
            [
                RelationshipSpec(r.type, place[r.start], place[r.end], r.properties)
                for r in (spec.relationships[old] for old in relationships)
            ],
        )
        other = bench.other(moved)
        # Entities are identified by their number in the first graph.
        back = {"node": nodes, "relationship": relationships}
        other.numbers = {
            kind: {id: back[kind][at] for id, at in numbers.items()}
            for kind, numbers in other.numbers.items()
        }
        return same_from_both(
            query, bench.engine.run_query(query.text), other.run_query(query.text)
        )
