"""Algorithms that score the importance of nodes."""

from collections.abc import Mapping
from typing import Annotated, ClassVar

import msgspec

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Algorithm, Outcome, Weighted, seed_or_random
from samyama._engine.gds.configuration import Config, Count, Name, NodeId, NonNegative, Positive
from samyama._engine.gds.distribution import distribution
from samyama._engine.gds.engine import Array
from samyama._engine.gds.native import ORIENTATIONS, choice
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import NodeResult
from samyama._engine.procedures import ProcedureError

__all__ = ["ALGORITHMS"]

_SCORE = "nodeId :: INTEGER, score :: FLOAT"
_DISTRIBUTION = "centralityDistribution :: MAP"
_ITERATIONS = "ranIterations :: INTEGER, didConverge :: BOOLEAN"
_SCALERS = ("NONE", "MINMAX", "MAX", "MEAN", "LOG", "STDSCORE", "CENTER", "L1NORM", "L2NORM")


def _score_outcome(graph: Subgraph, scores: Array, **statistics: object) -> Outcome:
    return Outcome(
        NodeResult(graph, {"": scores}),
        lambda: {
            "centralityDistribution": distribution(graph.engine, scores, "scores"),
            **statistics,
        },
    )


class _Iterative(Weighted, kw_only=True):
    STREAM = _SCORE
    STATISTICS = f"{_ITERATIONS}, {_DISTRIBUTION}"
    BYTES = (56, 12, 0)

    max_iterations: Positive = 20
    tolerance: NonNegative = 1e-7
    source_nodes: NodeId | list[NodeId] = msgspec.field(default_factory=list)
    scaler: str | dict[str, str] = "NONE"

    def sources(self, graph: Subgraph) -> tuple[int, ...]:
        ids = self.source_nodes if isinstance(self.source_nodes, list) else [self.source_nodes]
        return graph.find(ids, "sourceNodes")

    def iterate(self, graph: Subgraph, operation: ops.PageRank | ops.Eigenvector) -> Outcome:
        if isinstance(self.scaler, dict) and self.scaler.keys() != {"type"}:
            raise ProcedureError("`scaler` must be a name, or a map with only the key `type`")
        self.scaler = choice(
            self.scaler if isinstance(self.scaler, str) else self.scaler["type"], _SCALERS, "scaler"
        )
        scores, rounds, has_converged = self.compute(graph, operation)
        if self.scaler != "NONE":
            scores = graph.engine.compute(ops.Scale(values=scores, scaler=self.scaler))
        return _score_outcome(graph, scores, ranIterations=rounds, didConverge=has_converged)


class PageRank(_Iterative, kw_only=True):
    """PageRank: a node is important if important nodes point to it. With `sourceNodes` it is personalized."""

    NAME = "pageRank"

    damping_factor: Annotated[float, msgspec.Meta(ge=0.0, lt=1.0)] = 0.85

    def run(self, graph: Subgraph) -> Outcome:
        operation = ops.PageRank(
            graph=self.topology(graph),
            rounds=self.max_iterations,
            tolerance=self.tolerance,
            sources=self.sources(graph),
            damping=self.damping_factor,
            is_article_rank=isinstance(self, ArticleRank),
        )
        return self.iterate(graph, operation)


class ArticleRank(PageRank, kw_only=True):
    """ArticleRank: PageRank in which a node with few relationships has less influence."""

    NAME = "articleRank"


class Eigenvector(_Iterative, kw_only=True):
    """Eigenvector centrality: a node's score is proportional to the total score of the nodes that point to it."""

    NAME = "eigenvector"

    def run(self, graph: Subgraph) -> Outcome:
        operation = ops.Eigenvector(
            graph=self.topology(graph),
            rounds=self.max_iterations,
            tolerance=self.tolerance,
            sources=self.sources(graph),
        )
        return self.iterate(graph, operation)


class Degree(Weighted, kw_only=True):
    """Degree centrality: the number of a node's relationships, or the sum of their positive weights."""

    NAME, STREAM, STATISTICS, BYTES = "degree", _SCORE, _DISTRIBUTION, (8, 0, 0)

    orientation: str = "NATURAL"

    def run(self, graph: Subgraph) -> Outcome:
        self.orientation = choice(self.orientation, ORIENTATIONS, "orientation")
        operation = ops.DegreeCentrality(graph=self.topology(graph), orientation=self.orientation)
        return _score_outcome(graph, self.compute(graph, operation))


class Betweenness(Weighted, kw_only=True):
    """Betweenness centrality: the number of shortest paths through a node. `samplingSize` limits their sources."""

    NAME, STREAM, STATISTICS, BYTES = "betweenness", _SCORE, _DISTRIBUTION, (40, 16, 40)

    sampling_size: Count | None = None
    sampling_seed: int | None = None

    def run(self, graph: Subgraph) -> Outcome:
        if len({rels.is_undirected for rels in graph.types.values()}) > 1:
            raise ProcedureError("the relationship types must all be UNDIRECTED, or none")
        seed = seed_or_random(self.sampling_seed)
        operation = ops.Betweenness(
            graph=self.topology(graph), samples=self.sampling_size, seed=seed
        )
        return _score_outcome(graph, self.compute(graph, operation))


class Closeness(Algorithm, kw_only=True):
    """Closeness centrality: the inverse of the mean distance from the nodes that reach a node."""

    NAME, STREAM, STATISTICS, BYTES = "closeness", _SCORE, _DISTRIBUTION, (8, 0, 80)

    use_wasserman_faust: bool = False

    def run(self, graph: Subgraph) -> Outcome:
        operation = ops.Closeness(
            graph=self.topology(graph), is_wasserman_faust=self.use_wasserman_faust
        )
        return _score_outcome(graph, self.compute(graph, operation))


class _MutateSuffix(Config, kw_only=True):
    mutate_property: str = ""


class _WriteSuffix(Config, kw_only=True):
    write_property: str = ""


class Hits(Algorithm, kw_only=True):
    """HITS: good hubs point to good authorities, and good authorities are pointed to by good hubs."""

    NAME, STREAM, STATISTICS, BYTES = (
        "hits",
        "nodeId :: INTEGER, values :: MAP",
        _ITERATIONS,
        (24, 4, 0),
    )
    CONFIGS: ClassVar[Mapping[str, type[Config]]] = {"mutate": _MutateSuffix, "write": _WriteSuffix}

    hits_iterations: Positive = 20
    auth_property: Name = "auth"
    hub_property: Name = "hub"
    #: GDS's work partitioning strategy. It does not affect the result.
    partitioning: str = "AUTO"

    def run(self, graph: Subgraph) -> Outcome:
        self.partitioning = choice(self.partitioning, ("AUTO", "RANGE", "DEGREE"), "partitioning")
        if self.auth_property == self.hub_property:
            raise ProcedureError("`authProperty` and `hubProperty` must differ")
        operation = ops.Hits(graph=self.topology(graph), rounds=self.hits_iterations)
        arrays = self.compute(graph, operation)
        keys = (self.auth_property, self.hub_property)

        def stream_columns() -> list[Array]:
            operation = ops.ZipArrays(arrays=arrays, keys=keys)
            return [graph.engine.compute(operation, 192 * graph.node_count)]

        # GDS counts four steps for each iteration.
        statistics = {"ranIterations": 4 * self.hits_iterations, "didConverge": False}
        return Outcome(
            NodeResult(graph, dict(zip(keys, arrays, strict=True)), stream_columns),
            lambda: statistics,
        )


ALGORITHMS = (PageRank, ArticleRank, Eigenvector, Degree, Betweenness, Closeness, Hits)
