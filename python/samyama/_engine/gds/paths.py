"""Algorithms that find paths from one node."""

from typing import Annotated

import msgspec

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Algorithm, Outcome, Weighted
from samyama._engine.gds.configuration import Name, NodeId, Positive, as_list
from samyama._engine.gds.engine import Array
from samyama._engine.gds.native import choice
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import PathResult, TraversalResult, TreeResult
from samyama._engine.procedures import ProcedureError

__all__ = ["ALGORITHMS", "SingleSource"]


def _source(graph: Subgraph, node: int) -> int:
    return graph.find([node], "sourceNode")[0]


class SingleSource(Weighted, kw_only=True):
    """Dijkstra: the cheapest path from one node to each node that it reaches."""

    NAME, RESULT, BYTES = "allShortestPaths.dijkstra", PathResult, (104, 16, 0)
    STREAM = (
        "index :: INTEGER, sourceNode :: INTEGER, targetNode :: INTEGER, totalCost :: FLOAT,"
        " nodeIds :: LIST<INTEGER>, costs :: LIST<FLOAT>, path :: PATH"
    )

    source_node: NodeId

    def search(
        self,
        graph: Subgraph,
        targets: tuple[int, ...] | None = None,
        coordinates: tuple[Array, ...] | None = None,
    ) -> Outcome:
        operation = ops.Dijkstra(
            graph=self.topology(graph),
            source=_source(graph, self.source_node),
            targets=targets,
            coordinates=coordinates,
        )
        return Outcome(PathResult(graph, self.compute(graph, operation)))

    def run(self, graph: Subgraph) -> Outcome:
        return self.search(graph)


class DeltaStepping(SingleSource, kw_only=True):
    """The same paths as gds.allShortestPaths.dijkstra, by the same algorithm."""

    NAME = "allShortestPaths.delta"

    #: A performance setting in GDS. It does not affect the result.
    delta: Annotated[float, msgspec.Meta(gt=0.0)] = 2.0


class Dijkstra(SingleSource, kw_only=True):
    """Dijkstra: the cheapest path from one node to another one, or to each of `targetNodes`."""

    NAME = "shortestPath.dijkstra"

    target_node: NodeId | None = None
    target_nodes: NodeId | list[NodeId] = msgspec.field(default_factory=list)

    def run(self, graph: Subgraph) -> Outcome:
        targets = as_list(self.target_nodes)
        if (self.target_node is None) != bool(targets):
            raise ProcedureError(
                "One of `targetNodes` or `targetNode` configuration parameters must be provided"
            )
        return self.search(
            graph, targets=graph.find(targets or [self.target_node or 0], "targetNode")
        )


class AStar(SingleSource, kw_only=True):
    """A*: the cheapest path between two nodes, if no weight is less than the distance between its nodes in nautical
    miles.
    """

    NAME = "shortestPath.astar"

    target_node: NodeId
    latitude_property: Name
    longitude_property: Name

    def run(self, graph: Subgraph) -> Outcome:
        keys = (self.latitude_property, self.longitude_property)
        coordinates = tuple(graph.node_property(key, "Integer", "Float") for key in keys)
        targets = graph.find([self.target_node], "targetNode")
        return self.search(graph, targets=targets, coordinates=coordinates)


class Yens(SingleSource, kw_only=True):
    """Yen: the `k` cheapest paths without cycles between two nodes."""

    NAME = "shortestPath.yens"

    target_node: NodeId
    k: Positive

    def run(self, graph: Subgraph) -> Outcome:
        (target,) = graph.find([self.target_node], "targetNode")
        operation = ops.Yen(
            graph=self.topology(graph),
            source=_source(graph, self.source_node),
            target=target,
            k=self.k,
        )
        return Outcome(PathResult(graph, self.compute(graph, operation)))


class Bfs(Algorithm, kw_only=True):
    """Breadth-first search: the nodes in order of distance, up to the first of `targetNodes`."""

    NAME, RESULT, BYTES = "bfs", TraversalResult, (72, 0, 0)
    STREAM = "sourceNode :: INTEGER, nodeIds :: LIST<INTEGER>, path :: PATH"

    source_node: NodeId
    target_nodes: NodeId | list[NodeId] = msgspec.field(default_factory=list)
    #: -1 means no limit.
    max_depth: Annotated[int, msgspec.Meta(ge=-1)] = -1

    def run(self, graph: Subgraph) -> Outcome:
        operation = ops.Traverse(
            graph=self.topology(graph),
            source=_source(graph, self.source_node),
            targets=graph.find(as_list(self.target_nodes), "targetNodes"),
            depth_max=None if self.max_depth < 0 else self.max_depth,
            is_depth_first=isinstance(self, Dfs),
        )
        forest = self.compute(graph, operation)
        return Outcome(TraversalResult(graph, forest))


class Dfs(Bfs, kw_only=True):
    """Depth-first search: the nodes in the order in which they are visited, up to the first of `targetNodes`."""

    NAME = "dfs"


class SpanningTree(Weighted, kw_only=True):
    """Prim: the tree of minimum or maximum weight that connects the component of one node."""

    NAME, RESULT, BYTES = "spanningTree", TreeResult, (96, 16, 0)
    STREAM = "nodeId :: INTEGER, parentId :: INTEGER, weight :: FLOAT"
    STATISTICS = "effectiveNodeCount :: INTEGER, totalWeight :: FLOAT"

    source_node: NodeId
    objective: str = "minimum"

    def run(self, graph: Subgraph) -> Outcome:
        graph.require_undirected()
        operation = ops.SpanningTree(
            graph=self.topology(graph),
            source=_source(graph, self.source_node),
            is_maximum=choice(self.objective, ("MINIMUM", "MAXIMUM"), "objective") == "MAXIMUM",
        )
        *ends, weights = self.compute(graph, operation)
        return Outcome(
            TreeResult(graph, ends, weights, self.source_node),
            lambda: {
                "effectiveNodeCount": weights.count + 1,
                "totalWeight": graph.engine.compute(ops.Distribution(values=weights, fractions=()))[
                    0
                ],
            },
        )


ALGORITHMS = (SingleSource, DeltaStepping, Dijkstra, AStar, Yens, Bfs, Dfs, SpanningTree)
