"""Node embedding algorithms."""

from typing import Annotated

import msgspec

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Outcome, Size, Weighted, seed_or_random
from samyama._engine.gds.configuration import Fraction, Name
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import NodeResult
from samyama._engine.procedures import ProcedureError

__all__ = ["ALGORITHMS"]

_Factor = Annotated[float, msgspec.Meta(ge=-1e30, le=1e30)]


class FastRp(Weighted, kw_only=True):
    """FastRP: vectors that are similar for nodes with similar neighborhoods."""

    NAME, STREAM, STATISTICS = (
        "fastRP",
        "nodeId :: INTEGER, embedding :: LIST<FLOAT>",
        "nodeCount :: INTEGER",
    )

    embedding_dimension: Annotated[int, msgspec.Meta(ge=1, le=4096)]
    iteration_weights: list[_Factor] = msgspec.field(default_factory=lambda: [0.0, 1.0, 1.0])
    node_self_influence: _Factor = 0.0
    normalization_strength: Annotated[float, msgspec.Meta(ge=-3.0, le=3.0)] = 0.0
    #: The fraction of dimensions initialized from ``feature_properties`` rather than randomly.
    property_ratio: Fraction = 0.0
    feature_properties: list[Name] = msgspec.field(default_factory=list)
    random_seed: int | None = None

    def memory_bytes(self, size: Size) -> int:
        return 3 * 4 * self.embedding_dimension * size.nodes

    def run(self, graph: Subgraph) -> Outcome:
        if self.property_ratio and not self.feature_properties:
            raise ProcedureError(
                "When `propertyRatio` is non-zero, `featureProperties` may not be empty."
            )
        if not self.iteration_weights and not self.node_self_influence:
            raise ProcedureError(
                "The value of `iterationWeights` must not be empty, unless there is a `nodeSelfInfluence`"
            )
        operation = ops.FastRp(
            graph=self.topology(graph),
            ids=graph.ids,
            dimension=self.embedding_dimension,
            seed=seed_or_random(self.random_seed),
            iteration_weights=tuple(self.iteration_weights),
            node_self_influence=self.node_self_influence,
            normalization_strength=self.normalization_strength,
            feature_dimension=int(self.embedding_dimension * self.property_ratio),
            features=tuple(map(graph.node_property, dict.fromkeys(self.feature_properties))),
        )
        embeddings = self.compute(graph, operation)
        return Outcome(NodeResult(graph, {"": embeddings}), lambda: {"nodeCount": graph.node_count})


ALGORITHMS = (FastRp,)
