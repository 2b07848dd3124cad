"""A check is a property that must hold for any query and graph.

Generating the query is separate from verifying it, so that a failing query can be shrunk and rerun.
"""

from dataclasses import dataclass, field
from typing import Protocol

from tests.embedded.differential.results import QueryResult
from tests.embedded.metamorphic.harness import Harness
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query

__all__ = ["Check", "Violation", "Inconclusive"]


class Inconclusive(Exception):
    """The check is inconclusive: it does not apply, or the result is unspecified."""


@dataclass
class Violation:
    """A failed check. ``executed`` lists the queries and results, the primary one first."""

    kind: str
    executed: list[tuple[str, QueryResult]] = field(default_factory=list)


class Check(Protocol):
    """``name`` matches the file name, ``weight`` is the relative frequency, and ``__doc__`` gives the rationale."""

    name: str
    weight: int

    def make(self, choices: Choices) -> Query:
        """Generate a query to check."""
        ...

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        """Raises: Inconclusive."""
        ...
