"""Projections, which copy part of a graph into compact arrays, and the subgraphs on which algorithms run."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from samyama._core import PROJECTION_NAMES_MAX
from samyama._engine.gds import operations as ops
from samyama._engine.gds.engine import Array, Engine
from samyama._engine.procedures import ProcedureError

__all__ = [
    "ALL",
    "NodeProperty",
    "Projection",
    "RelationshipProperty",
    "Relationships",
    "Subgraph",
    "select_entries",
]

#: The label or type that ``*`` has in a projection.
ALL = "__ALL__"
#: A projection has at most this many labels, types, and properties of each kind.
NAMES_MAX = PROJECTION_NAMES_MAX


@dataclass(frozen=True)
class NodeProperty:
    #: A value for each node of the projection.
    values: Array
    #: The labels whose nodes have the property.
    labels: frozenset[str]
    default: Any = None
    #: Whether it is a copy of a property in the database.
    is_persistent: bool = False


@dataclass(frozen=True)
class RelationshipProperty:
    values: Array
    default: float | None = None
    aggregation: str = "NONE"
    is_persistent: bool = False


@dataclass(frozen=True)
class Relationships:
    """The relationships of one type. An undirected relationship is stored in both directions."""

    adjacency: Array
    is_undirected: bool
    properties: Mapping[str, RelationshipProperty]


@dataclass
class Projection:
    """Shared by concurrent calls, so its dictionaries are modified only by atomic operations."""

    #: The ids of the nodes in ascending order. The index of a node is its position.
    ids: Array
    #: The positions of the nodes with each label.
    labels: Mapping[str, Array]
    node_properties: dict[str, NodeProperty]
    relationships: dict[str, Relationships]
    configuration: Mapping[str, Any]
    #: Whether the ids identify nodes in the database, rather than arbitrary integers.
    are_stored: bool = True
    created_at: datetime = field(default_factory=lambda: datetime.now(UTC))
    modified_at: datetime = field(default_factory=lambda: datetime.now(UTC))

    def __post_init__(self) -> None:
        if max(map(len, (self.labels, self.node_properties, self.relationships))) > NAMES_MAX:
            raise ProcedureError(
                f"a projection can have at most {NAMES_MAX} labels, types and properties"
            )

    @property
    def relationship_count(self) -> int:
        return sum(rels.adjacency.count for rels in list(self.relationships.values()))

    @property
    def memory_bytes(self) -> int:
        arrays = [self.ids, *self.labels.values()]
        arrays += [prop.values for prop in list(self.node_properties.values())]
        for rels in list(self.relationships.values()):
            arrays += [rels.adjacency, *(prop.values for prop in rels.properties.values())]
        return sum(array.memory_bytes for array in arrays)

    def add[T](self, engine: Engine, table: dict[str, T], name: str, entry: T) -> None:
        """Puts a new node property or type into its dictionary."""
        self.check_new(table, name)
        if not engine.undo_log.insert(table, name, entry):
            self.check_new(table, name)
        self.modified_at = datetime.now(UTC)

    def remove[T](self, engine: Engine, table: dict[str, T], name: str) -> None:
        engine.undo_log.remove(table, name)
        self.modified_at = datetime.now(UTC)

    def check_new(self, table: Mapping[str, object], name: str) -> None:
        what = "Node property" if table is self.node_properties else "Relationship type"
        if name in table or name == "*":
            raise ProcedureError(f"{what} `{name}` already exists in the in-memory graph.")
        if len(table) >= NAMES_MAX:
            raise ProcedureError(f"a projection can have at most {NAMES_MAX} types and properties")

    def positions_of(self, engine: Engine, labels: Collection[str]) -> Array | None:
        """Returns the positions of the nodes that have one of the labels, or None if that covers all nodes."""
        arrays = tuple(self.labels[label] for label in labels)
        if len(arrays) == len(self.labels):
            return None
        positions = (
            arrays[0] if len(arrays) == 1 else engine.compute(ops.SortedUnion(arrays=arrays))
        )
        return None if positions.count == self.ids.count else positions


def select_entries[T](names: Iterable[str], table: Mapping[str, T], what: str) -> dict[str, T]:
    """Returns the entries with these names. ``*`` stands for all."""
    table, names = dict(table), list(names)
    if missing := [name for name in names if name not in table and name != "*"]:
        raise ProcedureError(
            f"Could not find the specified {what} of {missing[:10]}. Available values are {sorted(table)[:50]}"
        )
    return table if "*" in names else {name: table[name] for name in names}


class Subgraph:
    """A projection filtered by labels and relationship types.

    Its nodes are renumbered from 0.
    """

    def __init__(
        self, engine: Engine, projection: Projection, labels: Iterable[str], types: Iterable[str]
    ) -> None:
        self.engine, self.projection = engine, projection
        self.labels = frozenset(select_entries(labels, projection.labels, "`nodeLabels`"))
        self.types = select_entries(types, projection.relationships, "`relationshipTypes`")
        engine.undo_log.check_current(projection.relationships, self.types)
        #: The positions of its nodes in the projection. None if it has all.
        self.positions = projection.positions_of(engine, self.labels)
        self.ids = engine.gather(projection.ids, self.positions)

    @property
    def node_count(self) -> int:
        return self.ids.count

    @property
    def relationship_count(self) -> int:
        """Includes relationships to projected nodes outside the subgraph."""
        return sum(rels.adjacency.count for rels in self.types.values())

    def topology(self, weight_key: str | None = None) -> tuple[Array, Array | None]:
        """Returns the operand ``graph``. It is a copy unless it has all nodes and one type."""
        if missing := [
            name
            for name, rels in self.types.items()
            if weight_key and weight_key not in rels.properties
        ]:
            raise ProcedureError(
                f"Relationship weight property `{weight_key}` not found in relationship types {missing[:10]}"
            )
        graphs = tuple(
            (rels.adjacency, rels.properties[weight_key].values if weight_key else None)
            for rels in self.types.values()
        )
        if len(graphs) == 1 and self.positions is None:
            return graphs[0]
        count = self.projection.ids.count
        memory_bytes = 24 * count + (24 if weight_key else 8) * self.relationship_count
        operation = ops.InducedSubgraph(graphs=graphs, count=count, positions=self.positions)
        adjacency, weights = self.engine.undo_log.reuse(
            (self.projection.ids, graphs, self.labels),
            lambda: self.engine.compute(operation, memory_bytes),
        )
        return adjacency, weights

    def label_mask(self, label: str) -> Array:
        """Returns 1 for each node that has a label, and 0 for the others."""
        engine, count = self.engine, self.projection.ids.count
        if (members := self.projection.labels.get(label)) is None:
            raise ProcedureError(f"the node label `{label[:100]}` is missing from the graph")
        spread = engine.compute(
            ops.Scatter(values=members, positions=members, count=count), 8 * count
        )
        mask = engine.compute(
            ops.Combine(count=count, left=spread, operator=">=", right=engine.array([0]))
        )
        return engine.gather(mask, self.positions)

    def require_undirected(self) -> None:
        if directed := [name for name, rels in self.types.items() if not rels.is_undirected]:
            raise ProcedureError(
                f"This algorithm requires relationship projections to be UNDIRECTED, and {directed[:10]} are not."
                " Project them with `orientation: 'UNDIRECTED'`, or use gds.graph.relationships.toUndirected"
            )

    def node_property(self, key: str, *type_names: str) -> Array:
        """Returns a property that all labels must have. With ``type_names``, it must have one of these types."""
        self.engine.undo_log.check_current(self.projection.node_properties, [key])
        found = self.projection.node_properties.get(key)
        if found is None or not self.labels <= found.labels:
            missing = sorted(self.labels - (found.labels if found else frozenset()))
            raise ProcedureError(
                f"Node property `{key}` not found for the labels {missing[:10]} of the projection"
            )
        if type_names and found.values.type_name not in type_names:
            raise ProcedureError(
                f"`{key}` must have the type {' or '.join(type_names)}, got {found.values.type_name}"
            )
        return self.engine.gather(found.values, self.positions)

    def find(self, ids: Iterable[int], what: str) -> tuple[int, ...]:
        """Returns the positions of nodes."""
        requested = tuple(ids)
        positions = self.engine.compute(ops.FindPositions(ids=self.ids, targets=requested), 0)
        if missing := [
            node_id
            for node_id, position in zip(requested, positions, strict=True)
            if position is None
        ]:
            raise ProcedureError(
                f"{what} nodes do not exist in the in-memory graph: {missing[:10]}"
            )
        return tuple(position for position in positions if position is not None)
