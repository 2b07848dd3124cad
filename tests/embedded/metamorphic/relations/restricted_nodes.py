"""A follower hides from a user what the leader hides: privileges are part of the replicated log."""

from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.relations.restricted import compare_with_visible
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query

__all__ = ["RestrictedNodes"]


class RestrictedNodes:
    """Starts three processes, so it runs only on request."""

    name, weight = "restricted_nodes", 0

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        nodes = harness.nodes
        return compare_with_visible(
            harness, query, choices, set_role=nodes.set_role, run_query=nodes.query_follower
        )
