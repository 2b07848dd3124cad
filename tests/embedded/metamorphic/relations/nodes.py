"""The leader, a follower that has reached the bookmark, and the embedded engine return the same result.

Each query runs twice: with a fresh plan, and with a cached one.
"""

from __future__ import annotations

from tests.embedded.metamorphic.bench import Bench
from tests.embedded.metamorphic.check import Fault, NoVerdict
from tests.embedded.metamorphic.linear import differ
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query

__all__ = ["Nodes"]


class Nodes:
    """Starts three processes, so it runs only on request."""

    name, weight = "nodes", 0

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, bench: Bench, query: Query, _: Choices) -> Fault | None:
        nodes, text = bench.nodes, query.text
        asked = [
            (text, ask(text))
            for ask in (
                bench.engine.ask,
                nodes.ask_leader,
                nodes.ask_leader,
                nodes.ask_follower,
                nodes.ask_follower,
            )
        ]
        first = asked[0][1]
        if all(answer.error for _, answer in asked):
            raise NoVerdict
        for _, answer in asked[1:]:
            if answer.error != first.error:
                return Fault("error", [asked[0], (text, answer)])
            if answer.columns != first.columns:
                return Fault("columns", [asked[0], (text, answer)])
            if differ(query, first, answer, ordered=query.ordered):
                return Fault("rows", [asked[0], (text, answer)])
        return None
