"""Converts the nodes and relationships of a result to a networkx graph."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from samyama._base.optional import require
from samyama._client.record import Record
from samyama.types import Node, Path, Relationship

if TYPE_CHECKING:
    import networkx

__all__ = ["entities", "to_networkx"]


def to_networkx(records: Iterable[Record]) -> networkx.MultiDiGraph[str]:
    """Return a graph of all nodes and relationships in the records, including those inside lists, maps and paths.

    The keys of nodes and edges are element ids. The attributes ``labels`` and ``type`` always hold the labels and the
    type; a property of the same name gets a trailing underscore.
    """
    graph: networkx.MultiDiGraph[str] = require("networkx", "networkx").MultiDiGraph()
    for record in records:
        for entity in entities(list(record)):
            if isinstance(entity, Node):
                attributes = _attributes(entity, "labels", set(entity.labels))
                graph.add_nodes_from([(entity.element_id, attributes)])
    # Edges come after all nodes: adding an edge first would create its end nodes without
    # properties.
    for record in records:
        for entity in entities(list(record)):
            if isinstance(entity, Relationship):
                _add_edge(graph, entity)
    return graph


def _add_edge(graph: Any, relationship: Relationship) -> None:
    start, end = relationship.start_node, relationship.end_node
    if start is None or end is None:
        return  # Its statement deleted it, so its endpoints are unknown.
    attributes = _attributes(relationship, "type", relationship.type)
    graph.add_edges_from([(start.element_id, end.element_id, relationship.element_id, attributes)])


def _attributes(entity: Node | Relationship, reserved: str, value: object) -> dict[str, Any]:
    """Callers pass these as a dictionary, because keywords such as ``key`` would clash with networkx's own."""
    attributes, name = dict(entity), reserved
    while name in attributes:
        name += "_"
    if reserved in attributes:
        attributes[name] = attributes[reserved]
    return attributes | {reserved: value}


def entities(value: Any) -> Iterator[Node | Relationship]:
    """Return all nodes and relationships in a value, including those inside lists, maps and paths."""
    match value:
        case Node() | Relationship():
            yield value
        case Path():
            yield from value.nodes
            yield from value.relationships
        case list():
            for item in value:
                yield from entities(item)
        case dict():
            for item in value.values():
                yield from entities(item)
