"""The leader, a follower that has reached the bookmark, and the embedded engine return the same result.

Each query runs twice: with a fresh plan, and with a cached one.
"""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import differ
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query

__all__ = ["Nodes"]


class Nodes:
    """Starts three processes, so it runs only on request."""

    name, weight = "nodes", 0

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, _: Choices) -> Violation | None:
        nodes, text = harness.nodes, query.text
        executed = [
            (text, run_query(text))
            for run_query in (
                harness.engine.run_query,
                nodes.query_leader,
                nodes.query_leader,
                nodes.query_follower,
                nodes.query_follower,
            )
        ]
        first = executed[0][1]
        if all(result.error for _, result in executed):
            raise Inconclusive
        for _, result in executed[1:]:
            if result.error != first.error:
                return Violation("error", [executed[0], (text, result)])
            if result.columns != first.columns:
                return Violation("columns", [executed[0], (text, result)])
            if differ(query, first, result, ordered=query.ordered):
                return Violation("rows", [executed[0], (text, result)])
        return None
