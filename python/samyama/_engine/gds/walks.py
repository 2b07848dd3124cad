"""Random walks, and the embeddings that node2vec learns from them."""

from typing import Annotated

import msgspec

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Outcome, Size, Weighted, seed_or_random
from samyama._engine.gds.configuration import Fraction, NodeId, Positive, as_list
from samyama._engine.gds.engine import Array
from samyama._engine.gds.native import choice
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import NodeResult, WalkResult

__all__ = ["ALGORITHMS"]

_Factor = Annotated[float, msgspec.Meta(ge=1e-30, le=1e30)]
#: The fields of ``Walks`` in ``crates/algorithms/src/paths/walks.rs``.
_Walks = tuple[tuple[Array, Array], tuple[Array | None, int, int], tuple[float, float], int]
_STEP_BYTES = 64


class _Walking(Weighted, kw_only=True):
    BYTES = (24, 16, 0)

    walk_length: Annotated[int, msgspec.Meta(ge=2, le=2**31 - 1)] = 80
    walks_per_node: Positive = 10
    return_factor: _Factor = 1.0
    in_out_factor: _Factor = 1.0
    #: The maximum number of walks in memory.
    walk_buffer_size: Positive = 1_000
    random_seed: int | None = None

    def memory_bytes(self, size: Size) -> int:
        return super().memory_bytes(size) + _STEP_BYTES * self.walk_length

    def walks(self, graph: Subgraph, sources: Array | None = None) -> _Walks:
        topology = self.topology(graph)
        return (
            (topology[0], self.compute(graph, ops.CumulativeWeights(graph=topology))),
            (sources, self.walks_per_node * (sources or graph.ids).count, self.walk_length),
            (self.return_factor, self.in_out_factor),
            seed_or_random(self.random_seed),
        )


class RandomWalk(_Walking, kw_only=True):
    """Random walks from each of `sourceNodes`, or from all nodes. `mutate` counts the visits of each node."""

    NAME, RESULT, STREAM = "randomWalk", WalkResult, "nodeIds :: LIST<INTEGER>, path :: PATH"

    source_nodes: NodeId | list[NodeId] = msgspec.field(default_factory=list)

    def run(self, graph: Subgraph) -> Outcome:
        engine, sources = graph.engine, graph.find(as_list(self.source_nodes), "sourceNodes")
        walks = self.walks(graph, engine.array(sources) if sources else None)
        (_, count, length), step = walks[1], self.walk_buffer_size
        batches = (
            engine.compute(
                ops.RandomWalks(walks=walks, first=first, end=first + step),
                _STEP_BYTES * length * min(step, count),
            )
            for first in range(0, count, step)
        )
        return Outcome(
            WalkResult(
                graph,
                {},
                batches=batches,
                count_visits=lambda: self.compute(graph, ops.CountVisits(walks=walks)),
            )
        )


class Node2Vec(_Walking, kw_only=True):
    """node2vec: vectors that are similar for nodes that are close to each other in random walks."""

    NAME, STREAM = "node2vec", "nodeId :: INTEGER, embedding :: LIST<FLOAT>"
    STATISTICS = "nodeCount :: INTEGER, lossPerIteration :: LIST<FLOAT>"

    embedding_dimension: Annotated[int, msgspec.Meta(ge=1, le=4096)] = 128
    embedding_initializer: str = "NORMALIZED"
    iterations: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 1
    window_size: Annotated[int, msgspec.Meta(ge=2, le=2**31 - 1)] = 10
    negative_sampling_rate: Annotated[int, msgspec.Meta(ge=1, le=1_000)] = 5
    negative_sampling_exponent: Fraction = 0.75
    positive_sampling_factor: _Factor = 0.001
    initial_learning_rate: _Factor = 0.025
    min_learning_rate: _Factor = 0.0001

    def memory_bytes(self, size: Size) -> int:
        return super().memory_bytes(size) + 2 * 4 * self.embedding_dimension * size.nodes

    def run(self, graph: Subgraph) -> Outcome:
        initializer = choice(
            self.embedding_initializer, ("NORMALIZED", "UNIFORM"), "embeddingInitializer"
        )
        walks, first_rate = (
            self.walks(graph),
            max(self.initial_learning_rate, self.min_learning_rate),
        )
        decay = (first_rate - self.min_learning_rate) / self.iterations
        operation = ops.Node2Vec(
            walks=walks,
            visits=self.compute(graph, ops.CountVisits(walks=walks)),
            dimension=self.embedding_dimension,
            is_normalized=initializer == "NORMALIZED",
            reach=self.window_size // 2,
            negative_samples=self.negative_sampling_rate,
            negative_exponent=self.negative_sampling_exponent,
            positive_factor=self.positive_sampling_factor,
            learning_rates=tuple(first_rate - decay * i for i in range(self.iterations)),
        )
        embeddings, losses = self.compute(graph, operation)
        return Outcome(
            NodeResult(graph, {"": embeddings}),
            lambda: {"nodeCount": graph.node_count, "lossPerIteration": list(losses)},
        )


ALGORITHMS = (RandomWalk, Node2Vec)
