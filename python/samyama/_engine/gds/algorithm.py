"""The base class of algorithms. A subclass declares its configuration keys as fields."""

import secrets
from collections.abc import Callable, Mapping
from typing import Any, ClassVar, NamedTuple

from samyama._engine.gds.configuration import Config, Name
from samyama._engine.gds.engine import Array
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.requests import Operation
from samyama._engine.gds.results import NodeResult, Result

__all__ = ["Algorithm", "Outcome", "Size", "Weighted", "seed_or_random"]


class Size(NamedTuple):
    nodes: int
    relationships: int
    threads: int


class Outcome(NamedTuple):
    result: Result
    #: Returns the values of ``Algorithm.STATISTICS``. The mode ``stream`` does not call it.
    statistics: Callable[[], Mapping[str, Any]] = dict


class Algorithm(Config, kw_only=True):
    """The docstring of a subclass is the description of its procedures."""

    #: The name after ``gds.``.
    NAME: ClassVar[str]
    RESULT: ClassVar[type[Result]] = NodeResult
    #: Overrides the result type's configuration keys for ``mutate`` and ``write`` modes.
    CONFIGS: ClassVar[Mapping[str, type[Config]] | None] = None
    #: The columns of ``stream`` mode, and those that the other modes return besides timings.
    STREAM: ClassVar[str]
    STATISTICS: ClassVar[str] = ""
    #: Bytes per node, per relationship, and per node per thread, including the result.
    BYTES: ClassVar[tuple[int, int, int]]

    def memory_bytes(self, size: Size) -> int:
        per_node, per_relationship, per_thread = self.BYTES
        return (
            size.nodes * (per_node + size.threads * per_thread)
            + size.relationships * per_relationship
        )

    def sampled_bytes(self, _graph: Subgraph) -> int:
        """Returns the memory beyond ``memory_bytes`` that depends on the projected values."""
        return 0

    def run(self, graph: Subgraph) -> Outcome:
        """Computes the result. Subclasses override this."""
        raise TypeError(f"{type(self).__name__} cannot run on {graph}")

    def compute[T](self, graph: Subgraph, operation: Operation[T]) -> T:
        """Runs an operation with this algorithm's memory reservation."""
        size = Size(graph.node_count, graph.relationship_count, graph.engine.threads)
        return graph.engine.compute(operation, self.memory_bytes(size))

    def topology(self, graph: Subgraph) -> tuple[Array, Array | None]:
        return graph.topology()


class Weighted(Algorithm, kw_only=True):
    relationship_weight_property: Name | None = None

    def topology(self, graph: Subgraph) -> tuple[Array, Array | None]:
        return graph.topology(self.relationship_weight_property)


def seed_or_random(seed: int | None) -> int:
    return secrets.randbits(63) if seed is None else seed
