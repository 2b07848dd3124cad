"""The TCK adapter interface: an adapter opens graphs, and a graph runs queries and reports its state."""

from collections.abc import Callable, Hashable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, Protocol

from tests.embedded.tck.steps import TableProcedure
from tests.embedded.tck.suite import Scenario
from tests.embedded.tck.values import key

__all__ = ["ALL_ENTITIES", "Adapter", "Graph", "QueryFailure", "State", "Table"]

#: Returns all entities of a graph.
ALL_ENTITIES = "MATCH (n) RETURN n AS it UNION ALL MATCH ()-[r]->() RETURN r AS it"


@dataclass(frozen=True, slots=True)
class Table:
    columns: tuple[str, ...]
    rows: tuple[tuple[Any, ...], ...]


@dataclass(frozen=True, slots=True)
class QueryFailure:
    """A failed query. Only the classification is compared; the message is informational."""

    type: str
    phase: str
    detail: str
    message: str


@dataclass(frozen=True, slots=True)
class State:
    """The observable state of a graph. Properties are (entity, key, value)."""

    nodes: frozenset[Hashable] = frozenset()
    relationships: frozenset[Hashable] = frozenset()
    labels: frozenset[str] = frozenset()
    properties: frozenset[Hashable] = field(default_factory=frozenset)

    @classmethod
    def of(cls, entities: Sequence[Any], value_of: Callable[[Any], Any]) -> State:
        """The state of a graph from all its entities, as the engine and Neo4j's driver return them."""
        nodes = [entity for entity in entities if hasattr(entity, "labels")]
        return cls(
            nodes=frozenset(node.element_id for node in nodes),
            relationships=frozenset(
                entity.element_id for entity in entities if not hasattr(entity, "labels")
            ),
            labels=frozenset(label for node in nodes for label in node.labels),
            properties=frozenset(
                (entity.element_id, name, key(value_of(value)))
                for entity in entities
                for name, value in entity.items()
            ),
        )

    def effects_until(self, after: State) -> dict[str, int]:
        """Return the non-zero side effects, such as ``+nodes``."""
        counts: dict[str, int] = {}
        for kind in ("nodes", "relationships", "labels", "properties"):
            old, new = getattr(self, kind), getattr(after, kind)
            counts[f"+{kind}"] = len(new - old)
            counts[f"-{kind}"] = len(old - new)
        return {name: count for name, count in counts.items() if count}


class Graph(Protocol):
    """One graph, empty at first."""

    def execute(self, query: str, parameters: dict[str, Any]) -> Table | QueryFailure: ...

    def state(self) -> State: ...


class Adapter(Protocol):
    name: str

    def open(
        self, scenario: Scenario, procedures: Sequence[TableProcedure]
    ) -> AbstractContextManager[Graph]: ...

    def close(self) -> None: ...
