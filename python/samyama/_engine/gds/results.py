"""Algorithm results, and how they are streamed, added to the projection, or written to the database."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any, ClassVar

from samyama._base.escaping import quoted_name
from samyama._engine.gds import operations as ops
from samyama._engine.gds.configuration import Config, Name
from samyama._engine.gds.engine import Array, Engine
from samyama._engine.gds.projection import (
    NodeProperty,
    RelationshipProperty,
    Relationships,
    Subgraph,
)
from samyama._engine.gds.requests import EmitPaths, Forest
from samyama._engine.procedures import ProcedureError

__all__ = [
    "NodeResult",
    "PairResult",
    "PathResult",
    "Result",
    "TraversalResult",
    "TreeResult",
    "WalkResult",
    "add_relationships",
    "write_node_property",
    "write_relationships",
]


def write_node_property(engine: Engine, ids: Array, key: str, values: Array) -> int:
    """Sets a property, and returns the number of nodes written. It skips null, NaN, and nodes that were deleted."""
    query = f"""
        UNWIND $rows AS row WITH row WHERE row[1] = row[1] OR row[1] IS :: LIST<ANY> NOT NULL
        MATCH (n) WHERE id(n) = row[0] SET n.{quoted_name(key)} = row[1] RETURN count(*)"""
    return engine.commit(query, ids, values)


def write_relationships(
    engine: Engine, type_name: str, sources: Array, targets: Array, properties: Mapping[str, Array]
) -> int:
    """Creates relationships between the nodes with these ids that still exist, and returns how many."""
    entries = ", ".join(f"{quoted_name(key)}: row[{at}]" for at, key in enumerate(properties, 2))
    query = f"""
        UNWIND $rows AS row MATCH (a) WHERE id(a) = row[0] MATCH (b) WHERE id(b) = row[1]
        CREATE (a)-[:{quoted_name(type_name)} {{{entries}}}]->(b) RETURN count(*)"""
    return engine.commit(query, sources, targets, *properties.values())


def add_relationships(
    graph: Subgraph,
    type_name: str,
    ends: Sequence[Array],
    properties: Mapping[str, Array],
    aggregations: tuple[str, ...] | None = None,
    *,
    is_undirected: bool = False,
) -> int:
    """Adds a type to the projection, and returns its size. ``ends`` are positions in the subgraph."""
    engine, projection = graph.engine, graph.projection
    sources, targets = (
        end if graph.positions is None else engine.gather(graph.positions, end) for end in ends
    )
    adjacency, arrays = engine.compute(
        ops.Connect(
            count=projection.ids.count,
            sources=sources,
            targets=targets,
            properties=tuple(properties.values()),
            undirected=is_undirected,
            aggregations=aggregations,
        ),
        24 * projection.ids.count
        + sources.count * (1 + is_undirected) * (32 + 16 * len(properties)),
    )
    added = dict(zip(properties, map(RelationshipProperty, arrays), strict=True))
    projection.add(
        engine, projection.relationships, type_name, Relationships(adjacency, is_undirected, added)
    )
    return int(adjacency.count)


class _MutateNodes(Config, kw_only=True):
    mutate_property: Name


class _WriteNodes(Config, kw_only=True):
    write_property: Name


@dataclass
class NodeResult:
    """A value for each node."""

    CONFIGS: ClassVar[Mapping[str, type[Config]]] = {"mutate": _MutateNodes, "write": _WriteNodes}
    COUNT: ClassVar[str] = "nodePropertiesWritten"

    graph: Subgraph
    #: The values that are stored, by the prefix of their property. Most algorithms have only the empty one.
    properties: Mapping[str, Array]
    #: Returns the ``stream`` columns that follow the id.
    stream_columns: Callable[[], Sequence[Array | None]] | None = None
    #: The positions of the nodes that are streamed and written. None means all.
    selected: Array | None = None

    def stream(self) -> None:
        columns = (
            self.graph.ids,
            *(self.stream_columns() if self.stream_columns else self.properties.values()),
        )
        self.graph.engine.emit(
            *(column and self.graph.engine.gather(column, self.selected) for column in columns)
        )

    def mutate(self, conf: Any) -> int:
        graph, projection = self.graph, self.graph.projection
        if self.selected is not None:
            raise ProcedureError(
                "a minimum community size applies only to the stream and write modes"
            )
        for prefix in self.properties:
            projection.check_new(projection.node_properties, prefix + conf.mutate_property)
        for prefix, values in self.properties.items():
            if graph.positions is not None:
                count = projection.ids.count
                memory_bytes = count * (8 + values.memory_bytes // max(values.count, 1))
                values = graph.engine.compute(
                    ops.Scatter(values=values, positions=graph.positions, count=count), memory_bytes
                )
            projection.add(
                graph.engine,
                projection.node_properties,
                prefix + conf.mutate_property,
                NodeProperty(values, graph.labels),
            )
        return graph.node_count * len(self.properties)

    def write(self, conf: Any) -> int:
        engine = self.graph.engine
        ids = engine.gather(self.graph.ids, self.selected)
        return sum(
            write_node_property(
                engine, ids, prefix + conf.write_property, engine.gather(values, self.selected)
            )
            for prefix, values in self.properties.items()
        )


class _MutateType(Config, kw_only=True):
    mutate_relationship_type: Name


class _MutatePairs(_MutateType, kw_only=True):
    mutate_property: Name


class _WritePairs(_WriteNodes, kw_only=True):
    write_relationship_type: Name


@dataclass
class PairResult:
    """Pairs of nodes by their positions, each with a similarity or weight."""

    CONFIGS: ClassVar[Mapping[str, type[Config]]] = {"mutate": _MutatePairs, "write": _WritePairs}
    COUNT: ClassVar[str] = "relationshipsWritten"

    graph: Subgraph
    ends: Sequence[Array]
    values: Array

    def _ids(self) -> list[Array]:
        return [self.graph.engine.gather(self.graph.ids, end) for end in self.ends]

    def stream(self) -> None:
        self.graph.engine.emit(*self._ids(), self.values)

    def mutate(self, conf: Any) -> int:
        properties = {conf.mutate_property: self.values}
        return add_relationships(self.graph, conf.mutate_relationship_type, self.ends, properties)

    def write(self, conf: Any) -> int:
        (sources, targets), properties = self._ids(), {conf.write_property: self.values}
        return write_relationships(
            self.graph.engine, conf.write_relationship_type, sources, targets, properties
        )


class _WritePaths(Config, kw_only=True):
    write_relationship_type: Name
    write_node_ids: bool = False
    write_costs: bool = False


@dataclass
class PathResult:
    """Paths from one node. Each is stored as one relationship from its start to its end."""

    CONFIGS: ClassVar[Mapping[str, type[Config]]] = {"mutate": _MutateType, "write": _WritePaths}
    COUNT: ClassVar[str] = "relationshipsWritten"
    IS_TRAVERSAL: ClassVar[bool] = False

    graph: Subgraph
    forest: Forest

    def _with_ids(self) -> Forest:
        return (self.graph.engine.gather(self.graph.ids, self.forest[0]), *self.forest[1:])

    def _relationships(self) -> tuple[Sequence[Array], dict[str, Array]]:
        sources, targets, costs = self.graph.engine.compute(
            ops.PathEnds(forest=self.forest, is_traversal=self.IS_TRAVERSAL)
        )
        return (sources, targets), {} if self.IS_TRAVERSAL else {"totalCost": costs}

    def stream(self) -> None:
        are_stored = self.graph.projection.are_stored
        self.graph.engine.context.send(EmitPaths(self._with_ids(), self.IS_TRAVERSAL, are_stored))

    def mutate(self, conf: Any) -> int:
        return add_relationships(self.graph, conf.mutate_relationship_type, *self._relationships())

    def write(self, conf: Any) -> int:
        engine, (ends, properties) = self.graph.engine, self._relationships()
        if conf.write_node_ids or conf.write_costs:
            nodes, costs = engine.compute(ops.PathLists(forest=self._with_ids()))
            properties |= {"nodeIds": nodes} if conf.write_node_ids else {}
            properties |= {"costs": costs} if conf.write_costs else {}
        sources, targets = (engine.gather(self.graph.ids, end) for end in ends)
        return write_relationships(
            engine, conf.write_relationship_type, sources, targets, properties
        )


class TraversalResult(PathResult):
    """The order in which nodes were visited. It is stored as a relationship from each node to the next one."""

    CONFIGS: ClassVar[Mapping[str, type[Config]]] = {"mutate": _MutateType}
    IS_TRAVERSAL: ClassVar[bool] = True


@dataclass
class TreeResult(PairResult):
    """Relationships from parents to children. The root is streamed as its own parent."""

    root_id: int

    def stream(self) -> None:
        engine, (parents, children) = self.graph.engine, self._ids()
        engine.emit(engine.array([self.root_id]), self.root_id, 0.0)
        engine.emit(children, parents, self.values)


@dataclass
class WalkResult(NodeResult):
    """Random walks, which are computed on demand. ``mutate`` stores how often they visit each node."""

    CONFIGS: ClassVar[Mapping[str, type[Config]]] = {"mutate": _MutateNodes}

    _: KW_ONLY
    batches: Iterator[Forest]
    count_visits: Callable[[], Array]

    def stream(self) -> None:
        for forest in self.batches:
            TraversalResult(self.graph, forest).stream()

    def mutate(self, conf: Any) -> int:
        return NodeResult(self.graph, {"": self.count_visits()}).mutate(conf)


Result = NodeResult | PairResult | PathResult
