"""Community detection algorithms."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Annotated

import msgspec

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Algorithm, Outcome, Weighted, seed_or_random
from samyama._engine.gds.configuration import Name, NonNegative, Positive
from samyama._engine.gds.distribution import distribution
from samyama._engine.gds.engine import Array
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import NodeResult
from samyama._engine.procedures import ProcedureError

__all__ = ["ALGORITHMS"]

_COMPONENT = "nodeId :: INTEGER, componentId :: INTEGER"
_COMPONENTS = "componentCount :: INTEGER, componentDistribution :: MAP"
_COMMUNITIES = "communityCount :: INTEGER, communityDistribution :: MAP"


def _community_outcome(
    graph: Subgraph,
    ids: Array,
    prefix: str,
    size_min: int | None,
    is_consecutive: bool,
    **statistics: object,
) -> Outcome:
    """Returns each node's community, and a function that computes the statistics."""

    def group() -> tuple[Array, Array, Array]:
        operation = ops.GroupCommunities(communities=ids, size_min=size_min or 0)
        return graph.engine.compute(operation, 72 * ids.count)

    consecutive, _, selected = group() if is_consecutive or size_min else (ids, None, None)

    def summary() -> dict[str, object]:
        sizes = group()[1]
        return {
            f"{prefix}Count": sizes.count,
            f"{prefix}Distribution": distribution(graph.engine, sizes, "sizes"),
            **statistics,
        }

    properties = {"": consecutive if is_consecutive else ids}
    return Outcome(NodeResult(graph, properties, selected=selected if size_min else None), summary)


class _Seeded(Weighted, kw_only=True):
    #: The property that holds each node's initial community.
    seed_property: Name | None = None
    consecutive_ids: bool = False

    def seeds(self, graph: Subgraph) -> Array | None:
        if self.seed_property and self.consecutive_ids:
            raise ProcedureError(
                "Seeding and the 'consecutiveIds' option cannot be used at the same time."
            )
        return graph.node_property(self.seed_property, "Integer") if self.seed_property else None


class Wcc(_Seeded, kw_only=True):
    """Weakly connected components: the nodes that are connected if directions are ignored."""

    NAME, STREAM, STATISTICS, BYTES = "wcc", _COMPONENT, _COMPONENTS, (72, 0, 0)

    #: Only weights above this connect nodes. 0 means no threshold, as in GDS.
    threshold: float = 0.0
    min_component_size: Positive | None = None

    def run(self, graph: Subgraph) -> Outcome:
        if self.threshold and not self.relationship_weight_property:
            raise ProcedureError(
                "Specifying a threshold requires `relationshipWeightProperty` to be set."
            )
        operation = ops.WeakComponents(
            graph=self.topology(graph), seeds=self.seeds(graph), threshold=self.threshold or None
        )
        ids = self.compute(graph, operation)
        return _community_outcome(
            graph, ids, "component", self.min_component_size, self.consecutive_ids
        )


class Scc(Algorithm, kw_only=True):
    """Strongly connected components: the nodes that can all reach each other."""

    NAME, STREAM, STATISTICS, BYTES = "scc", _COMPONENT, _COMPONENTS, (88, 0, 0)

    consecutive_ids: bool = False

    def run(self, graph: Subgraph) -> Outcome:
        ids = self.compute(graph, ops.StrongComponents(graph=self.topology(graph)))
        return _community_outcome(graph, ids, "component", None, self.consecutive_ids)


class LabelPropagation(_Seeded, kw_only=True):
    """Label propagation: each node in turn joins the community that most of its neighbors have."""

    NAME, STREAM, BYTES = (
        "labelPropagation",
        "nodeId :: INTEGER, communityId :: INTEGER",
        (48, 0, 0),
    )
    STATISTICS = f"ranIterations :: INTEGER, didConverge :: BOOLEAN, {_COMMUNITIES}"

    max_iterations: Positive = 10
    node_weight_property: Name | None = None
    min_community_size: Positive | None = None

    def run(self, graph: Subgraph) -> Outcome:
        key = self.node_weight_property
        operation = ops.LabelPropagation(
            graph=self.topology(graph),
            ids=graph.ids,
            seeds=self.seeds(graph),
            node_weights=graph.node_property(key, "Integer", "Float") if key else None,
            rounds=self.max_iterations,
        )
        ids, rounds, has_converged = self.compute(graph, operation)
        statistics = {"ranIterations": rounds, "didConverge": has_converged}
        size_min = self.min_community_size
        return _community_outcome(
            graph, ids, "community", size_min, self.consecutive_ids, **statistics
        )


class _Hierarchical(_Seeded, kw_only=True):
    STREAM = "nodeId :: INTEGER, communityId :: INTEGER, intermediateCommunityIds :: LIST<INTEGER>"
    STATISTICS = (
        f"modularity :: FLOAT, modularities :: LIST<FLOAT>, ranLevels :: INTEGER, {_COMMUNITIES}"
    )
    BYTES = (128, 64, 0)

    max_levels: Annotated[int, msgspec.Meta(ge=1, le=1_000)] = 10
    tolerance: NonNegative = 0.0001
    include_intermediate_communities: bool = False
    min_community_size: Positive | None = None

    def find_levels(
        self,
        graph: Subgraph,
        rounds: int,
        resolution: float,
        randomness: float | None = None,
        seed: int | None = None,
    ) -> Outcome:
        if self.include_intermediate_communities and self.consecutive_ids:
            raise ProcedureError(
                "`includeIntermediateCommunities` and `consecutiveIds` cannot be used at the same time."
            )
        operation = ops.ModularityLevels(
            graph=self.topology(graph),
            seeds=self.seeds(graph),
            levels=self.max_levels,
            tolerance=self.tolerance,
            rounds=rounds,
            resolution=resolution,
            randomness=randomness,
            seed=seed,
        )
        levels, modularities, has_converged = self.compute(graph, operation)
        result, statistics = _community_outcome(
            graph,
            levels[-1],
            "community",
            self.min_community_size,
            is_consecutive=self.consecutive_ids,
            modularity=modularities[-1],
            modularities=modularities,
            ranLevels=len(levels),
            didConverge=has_converged,
            nodeCount=graph.node_count,
        )
        assert isinstance(result, NodeResult)
        columns: Sequence[Array | None] = (result.properties[""], None)
        if self.include_intermediate_communities:
            memory_bytes = graph.node_count * (96 + 32 * len(levels))
            lists = graph.engine.compute(ops.ZipArrays(arrays=levels), memory_bytes)
            columns, result = (levels[-1], lists), replace(result, properties={"": lists})
        return Outcome(replace(result, stream_columns=lambda: columns), statistics)


class Louvain(_Hierarchical, kw_only=True):
    """Louvain: hierarchical community detection by modularity optimization."""

    NAME = "louvain"

    max_iterations: Positive = 10

    def run(self, graph: Subgraph) -> Outcome:
        return self.find_levels(graph, rounds=self.max_iterations, resolution=1.0)


class Leiden(_Hierarchical, kw_only=True):
    """Leiden: hierarchical modularity optimization that guarantees connected communities."""

    NAME = "leiden"
    STATISTICS = f"didConverge :: BOOLEAN, nodeCount :: INTEGER, {_Hierarchical.STATISTICS}"

    gamma: NonNegative = 1.0
    theta: NonNegative = 0.01
    random_seed: int | None = None

    def run(self, graph: Subgraph) -> Outcome:
        graph.require_undirected()
        seed = seed_or_random(self.random_seed)
        return self.find_levels(
            graph, rounds=100, resolution=self.gamma, randomness=self.theta, seed=seed
        )


class TriangleCount(Algorithm, kw_only=True):
    """Triangle count: the number of triangles that contain each node."""

    NAME, STREAM, BYTES = "triangleCount", "nodeId :: INTEGER, triangleCount :: INTEGER", (40, 4, 9)
    STATISTICS = "globalTriangleCount :: INTEGER, nodeCount :: INTEGER"

    max_degree: Annotated[int, msgspec.Meta(ge=2)] = 2**63 - 1

    def run(self, graph: Subgraph) -> Outcome:
        graph.require_undirected()
        operation = ops.Triangles(graph=self.topology(graph), degree_max=self.max_degree)
        counts, _, total = self.compute(graph, operation)
        return Outcome(
            NodeResult(graph, {"": counts}),
            lambda: {"globalTriangleCount": total, "nodeCount": graph.node_count},
        )


class LocalClusteringCoefficient(Algorithm, kw_only=True):
    """Local clustering coefficient: the fraction of a node's neighbor pairs that are connected."""

    NAME, BYTES = "localClusteringCoefficient", TriangleCount.BYTES
    STREAM = "nodeId :: INTEGER, localClusteringCoefficient :: FLOAT"
    STATISTICS = "averageClusteringCoefficient :: FLOAT, nodeCount :: INTEGER"

    def run(self, graph: Subgraph) -> Outcome:
        graph.require_undirected()
        operation = ops.Triangles(graph=self.topology(graph), degree_max=2**63 - 1)
        _, values, _ = self.compute(graph, operation)

        def statistics() -> dict[str, object]:
            mean = distribution(graph.engine, values, "scores")["mean"]
            return {"averageClusteringCoefficient": mean, "nodeCount": graph.node_count}

        return Outcome(NodeResult(graph, {"": values}), statistics)


class KCore(Algorithm, kw_only=True):
    """K-core: the greatest k for which a node is in a subgraph whose nodes all have k relationships."""

    NAME, STREAM, STATISTICS = (
        "kcore",
        "nodeId :: INTEGER, coreValue :: INTEGER",
        "degeneracy :: INTEGER",
    )
    BYTES = (24, 4, 0)

    def run(self, graph: Subgraph) -> Outcome:
        graph.require_undirected()
        cores = self.compute(graph, ops.KCore(graph=self.topology(graph)))
        return Outcome(
            NodeResult(graph, {"": cores}),
            lambda: {"degeneracy": distribution(graph.engine, cores, "degrees")["max"]},
        )


ALGORITHMS = (
    Wcc,
    Scc,
    LabelPropagation,
    Louvain,
    Leiden,
    TriangleCount,
    LocalClusteringCoefficient,
    KCore,
)
