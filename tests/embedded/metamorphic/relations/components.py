"""Counts of a connected pattern over a disjoint union of graphs are the sums of the counts. (GSlicer.)"""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import clauses_of
from tests.support.generators.choices import Choices, Seeded
from tests.support.generators.graphs import GraphSpec, RelationshipSpec, generate_graph
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope

__all__ = ["Components", "disjoint_union"]


def disjoint_union(left: GraphSpec, right: GraphSpec) -> GraphSpec:
    shift = len(left.nodes)
    moved = [
        RelationshipSpec(r.type, r.start + shift, r.end + shift, r.properties)
        for r in right.relationships
    ]
    return GraphSpec([*left.nodes, *right.nodes], [*left.relationships, *moved])


class Components:
    name, weight = "components", 3

    def make(self, choices: Choices) -> Query:
        """Generate one path with a local predicate."""
        queries = Queries(choices)
        scope = Scope()
        # No subqueries, because they can read the whole graph.
        queries.expressions.queries = None
        path = queries.patterns.path(scope, set(), hops=choices.between(0, 3))
        where = (
            f" WHERE {queries.expressions.of('boolean', scope, 2)}" if choices.chance(60) else ""
        )
        return Query([f"MATCH {path}{where}", "RETURN count(*) AS c"], {"c": "integer"})

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        clauses = clauses_of(query)
        if len(clauses) != 2 or "count(*)" not in query.text or "{" in query.clauses[-1]:
            raise Inconclusive
        other = generate_graph(Choices(Seeded(choices.below(1 << 20))), 6)
        counts = []
        executed = []
        for spec in (harness.spec, other, disjoint_union(harness.spec, other)):
            result = harness.other(spec).run_query(query.text)
            if result.error:
                raise Inconclusive
            executed.append((query.text, result))
            counts.append(result.rows[0][0][1])
        return None if counts[0] + counts[1] == counts[2] else Violation("rows", executed)
