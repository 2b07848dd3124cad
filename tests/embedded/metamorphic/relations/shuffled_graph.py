"""Results do not depend on creation order or ids."""

from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import compare_engines
from tests.support.generators.choices import Choices
from tests.support.generators.graphs import GraphSpec, RelationshipSpec
from tests.support.generators.queries import Query, generate_query

__all__ = ["ShuffledGraph"]


def _permutation(choices: Choices, size: int) -> list[int]:
    rest, order = list(range(size)), []
    while rest:
        order.append(rest.pop(choices.below(len(rest))))
    return order


class ShuffledGraph:
    name, weight = "shuffled_graph", 4

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        spec = harness.spec
        nodes = _permutation(choices, len(spec.nodes))
        relationships = _permutation(choices, len(spec.relationships))
        new_index = {old: new for new, old in enumerate(nodes)}
        shuffled = GraphSpec(
            [spec.nodes[old] for old in nodes],
            [
                RelationshipSpec(r.type, new_index[r.start], new_index[r.end], r.properties)
                for r in (spec.relationships[old] for old in relationships)
            ],
        )
        other = harness.other(shuffled)
        # Entities are identified by their number in the first graph.
        original = {"node": nodes, "relationship": relationships}
        other.numbers = {
            kind: {id: original[kind][i] for id, i in numbers.items()}
            for kind, numbers in other.numbers.items()
        }
        return compare_engines(
            query, harness.engine.run_query(query.text), other.run_query(query.text)
        )
