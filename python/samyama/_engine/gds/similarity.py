"""Algorithms that find similar nodes."""

from typing import Annotated, Any, Literal

import msgspec

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Algorithm, Outcome, Size, Weighted, seed_or_random
from samyama._engine.gds.configuration import Count, Fraction, Name, NodeId, Positive, as_list
from samyama._engine.gds.distribution import distribution
from samyama._engine.gds.engine import Array
from samyama._engine.gds.native import choice
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import PairResult
from samyama._engine.procedures import ProcedureError

__all__ = ["ALGORITHMS"]

_PAIR = "node1 :: INTEGER, node2 :: INTEGER, similarity :: FLOAT"
_PAIRS = "nodesCompared :: INTEGER, similarityPairs :: INTEGER, similarityDistribution :: MAP"
#: The memory per pair, counting the search lists, the array built from them, and the result.
_PAIR_BYTES = 96
#: With at most this many sources or targets, comparing all pairs is cheaper than the kNN search.
_EXHAUSTIVE_NODES_MAX = 4_000
#: For each type of property, its metrics. The first is the default.
_METRICS = {
    "Integer": ("LONG_PROPERTY_METRIC",),
    "Float": ("DOUBLE_PROPERTY_METRIC",),
    "List of Integer": ("JACCARD", "OVERLAP"),
    "List of Float": ("COSINE", "EUCLIDEAN", "PEARSON"),
}


#: A label, or nodes. An empty list selects all.
_NodeFilter = Name | NodeId | list[NodeId] | None


def _select(graph: Subgraph, nodes: _NodeFilter, what: str) -> Array | None:
    if isinstance(nodes, str):
        return graph.engine.compute(ops.MaskPositions(mask=graph.label_mask(nodes)))
    positions = () if nodes is None else graph.find(as_list(nodes), what)
    return graph.engine.array(positions) if positions else None


def _counts(size: Size, *selections: Array | None) -> list[int]:
    return [size.nodes if selected is None else selected.count for selected in selections]


def _pair_outcome(
    graph: Subgraph, arrays: tuple[Array, Array, Array], **statistics: object
) -> Outcome:
    *ends, similarities = arrays
    return Outcome(
        PairResult(graph, ends, similarities),
        lambda: {
            "similarityPairs": similarities.count,
            "similarityDistribution": distribution(graph.engine, similarities, "similarities"),
            **statistics,
        },
    )


class NodeSimilarity(Weighted, kw_only=True):
    """Node similarity: for each node, the `topK` nodes whose relationships lead to the most similar sets of nodes."""

    NAME, RESULT, STREAM, STATISTICS, BYTES = (
        "nodeSimilarity",
        PairResult,
        _PAIR,
        _PAIRS,
        (64, 36, 40),
    )

    similarity_metric: str = "JACCARD"
    similarity_cutoff: Fraction = 1e-42
    degree_cutoff: Positive = 1
    upper_degree_cutoff: Positive = 2**31 - 1
    top_k: Positive = 10
    top_n: Count = 0
    #: Requesting the least similar pairs is unsupported. Clients send these keys with their defaults.
    bottom_k: Literal[10] = 10
    bottom_n: Literal[0] = 0
    #: Lets GDS skip pairs in different components. Here they are compared only if the cutoff is 0.
    use_components: bool = False

    def memory_bytes(
        self, size: Size, sources: Array | None = None, targets: Array | None = None
    ) -> int:
        source_count, target_count = _counts(size, sources, targets)
        pairs = min(source_count, size.relationships) * min(self.top_k, target_count)
        return super().memory_bytes(size) + _PAIR_BYTES * pairs

    def run(self, graph: Subgraph) -> Outcome:
        return self.search(graph, None, None)

    def search(self, graph: Subgraph, sources: _NodeFilter, targets: _NodeFilter) -> Outcome:
        self.similarity_metric = choice(
            self.similarity_metric, ("JACCARD", "OVERLAP", "COSINE"), "similarityMetric"
        )
        if self.use_components and not self.similarity_cutoff:
            raise ProcedureError("`useComponents` needs a `similarityCutoff` above 0")
        operation = ops.NodeSimilarity(
            graph=self.topology(graph),
            sources=_select(graph, sources, "sourceNodeFilter"),
            targets=_select(graph, targets, "targetNodeFilter"),
            metric=self.similarity_metric,
            cutoff=self.similarity_cutoff,
            top_k=self.top_k,
            top_n=self.top_n,
            degree_min=self.degree_cutoff,
            degree_max=self.upper_degree_cutoff,
        )
        size = Size(graph.node_count, graph.relationship_count, graph.engine.threads)
        arrays, compared = graph.engine.compute(
            operation, self.memory_bytes(size, operation.sources, operation.targets)
        )
        return _pair_outcome(graph, arrays, nodesCompared=compared)


class Knn(Algorithm, kw_only=True):
    """K-nearest neighbors: for each node, approximately the `topK` nodes with the most similar properties."""

    NAME, RESULT, STREAM, BYTES = "knn", PairResult, _PAIR, (80, 0, 4)
    STATISTICS = f"ranIterations :: INTEGER, didConverge :: BOOLEAN, nodePairsConsidered :: INTEGER, {_PAIRS}"

    #: A name, a map from names to metrics, or a list of these.
    node_properties: Name | dict[Name, str] | list[Name | dict[Name, str]]
    top_k: Positive = 10
    similarity_cutoff: Fraction = 0.0
    sample_rate: Annotated[float, msgspec.Meta(gt=0.0, le=1.0)] = 0.5
    delta_threshold: Fraction = 0.001
    max_iterations: Positive = 100
    random_joins: Count = 10
    random_seed: int | None = None
    perturbation_rate: Annotated[float, msgspec.Meta(ge=0.0, le=0.0)] = 0.0
    initial_sampler: str = "UNIFORM"

    def memory_bytes(
        self, size: Size, sources: Array | None = None, targets: Array | None = None
    ) -> int:
        lists, target_count = _counts(size, sources, targets)
        if min(lists, target_count) > _EXHAUSTIVE_NODES_MAX:
            lists = min(size.nodes, lists + target_count)
        pairs = lists * min(max(self.top_k, 10), target_count)
        return super().memory_bytes(size) + 2 * _PAIR_BYTES * pairs

    def _properties(self, graph: Subgraph) -> tuple[tuple[str, Array, str], ...]:
        found: dict[str, Any] = {}
        for item in (
            self.node_properties
            if isinstance(self.node_properties, list)
            else [self.node_properties]
        ):
            for key, metric in ({item: "DEFAULT"} if isinstance(item, str) else item).items():
                values = graph.node_property(key)
                metrics = _METRICS[values.type_name]
                found[key] = (
                    key,
                    values,
                    choice(metric.upper().replace("DEFAULT", metrics[0]), metrics, key),
                )
        if not found:
            raise ProcedureError("`nodeProperties` must not be empty")
        self.node_properties = {key: metric for key, _, metric in found.values()}
        return tuple(found.values())

    def run(self, graph: Subgraph) -> Outcome:
        return self.search(graph, None, None)

    def search(self, graph: Subgraph, sources: _NodeFilter, targets: _NodeFilter) -> Outcome:
        self.initial_sampler = choice(self.initial_sampler, ("UNIFORM",), "initialSampler")
        size = Size(graph.node_count, 0, graph.engine.threads)
        selected = (
            _select(graph, sources, "sourceNodeFilter"),
            _select(graph, targets, "targetNodeFilter"),
        )
        operation = ops.Knn(
            count=graph.node_count,
            properties=self._properties(graph),
            sources=selected[0],
            targets=selected[1],
            is_exhaustive=min(_counts(size, *selected)) <= _EXHAUSTIVE_NODES_MAX,
            top_k=self.top_k,
            cutoff=self.similarity_cutoff,
            rounds=self.max_iterations,
            seed=seed_or_random(self.random_seed),
            sample_rate=self.sample_rate,
            random_joins=self.random_joins,
            delta_threshold=self.delta_threshold,
        )
        arrays, rounds, comparisons, has_converged = graph.engine.compute(
            operation, self.memory_bytes(size, *selected)
        )
        statistics = {
            "ranIterations": rounds,
            "didConverge": has_converged,
            "nodePairsConsidered": comparisons,
        }
        return _pair_outcome(graph, arrays, nodesCompared=graph.node_count, **statistics)


class FilteredNodeSimilarity(NodeSimilarity, kw_only=True):
    """Node similarity from `sourceNodeFilter` to `targetNodeFilter`, each of which is a label or nodes."""

    NAME = "nodeSimilarity.filtered"

    source_node_filter: _NodeFilter = None
    target_node_filter: _NodeFilter = None

    def run(self, graph: Subgraph) -> Outcome:
        return self.search(graph, self.source_node_filter, self.target_node_filter)


class FilteredKnn(Knn, kw_only=True):
    """K-nearest neighbors from `sourceNodeFilter` to `targetNodeFilter`, each of which is a label or nodes."""

    NAME = "knn.filtered"

    source_node_filter: _NodeFilter = None
    target_node_filter: _NodeFilter = None
    #: In GDS this guarantees ``top_k`` results for each source. Here that always holds.
    seed_target_nodes: bool = False

    def run(self, graph: Subgraph) -> Outcome:
        return self.search(graph, self.source_node_filter, self.target_node_filter)


ALGORITHMS = (NodeSimilarity, FilteredNodeSimilarity, Knn, FilteredKnn)
