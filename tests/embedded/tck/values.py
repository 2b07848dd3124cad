"""Values as the suite compares them: by structure, with exact types, without ids.

A scalar, list or map is itself; nodes, relationships and paths have classes here. ``key`` turns a value into something
that is equal exactly when the suite calls two values the same: 1 is not 1.0, ``-0.0`` is ``0.0``, NaN is NaN.
"""

import math
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Any

__all__ = ["Node", "Path", "Relationship", "convert", "key", "render"]


@dataclass(frozen=True, slots=True)
class Node:
    labels: frozenset[str]
    properties: dict[str, Any]


@dataclass(frozen=True, slots=True)
class Relationship:
    type: str
    properties: dict[str, Any]


@dataclass(frozen=True, slots=True)
class Path:
    """Steps: a relationship, whether it was walked along its direction, and the node that was reached."""

    start: Node
    steps: tuple[tuple[Relationship, bool, Node], ...]

    @classmethod
    def of(cls, path: Any, value_of: Callable[[Any], Any]) -> Path:
        """A path as the engine and Neo4j's driver return it. A loop counts as walked along its direction."""
        steps = []
        for before, relationship, after in zip(
            path.nodes, path.relationships, path.nodes[1:], strict=False
        ):
            forward = relationship.start_node == before
            steps.append((value_of(relationship), forward, value_of(after)))
        return cls(value_of(path.start_node), tuple(steps))


def convert(value: Any, special: Callable[[Any], Any]) -> Any:
    """Converts an adapter's value to a TCK value. ``special`` converts entities, paths and temporal values."""
    match value:
        case None | bool() | int() | float() | str():
            return value
        case list():
            return [convert(item, special) for item in value]
        case dict():
            return {name: convert(item, special) for name, item in value.items()}
        case _:
            return special(value)


def key(value: Any, *, ordered: bool = True) -> Hashable:
    """Return a comparison key. Unless ``ordered``, list order is ignored at every depth."""

    def item_key(item: Any) -> Hashable:
        return key(item, ordered=ordered)

    def pairs(properties: dict[str, Any]) -> Hashable:
        return frozenset((name, item_key(item)) for name, item in properties.items())

    match value:
        case None | bool() | int() | str():
            return type(value).__name__, value
        case float():
            return "float", "NaN" if math.isnan(value) else value
        case list():
            items = [item_key(item) for item in value]
            return "list", tuple(items if ordered else sorted(items, key=repr))
        case dict():
            return "map", pairs(value)
        case Node():
            return "node", value.labels, pairs(value.properties)
        case Relationship():
            return "relationship", value.type, pairs(value.properties)
        case Path():
            steps = tuple((item_key(r), forward, item_key(n)) for r, forward, n in value.steps)
            return "path", item_key(value.start), steps
        case _:
            raise TypeError(f"the suite has no value of the type {type(value).__name__}: {value!r}")


def render(value: Any) -> str:
    """Format a value in TCK notation."""
    match value:
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case int():
            return str(value)
        case float():
            if math.isnan(value):
                return "NaN"
            return repr(value) if math.isfinite(value) else "Inf" if value > 0 else "-Inf"
        case str():
            escaped = value.replace("\\", "\\\\").replace("'", "\\'")
            return f"'{escaped}'"
        case list():
            return f"[{', '.join(map(render, value))}]"
        case dict():
            return f"{{{_pairs(value)}}}"
        case Node():
            return f"({_element_body(''.join(f':{label}' for label in sorted(value.labels)), value.properties)})"
        case Relationship():
            return f"[{_element_body(f':{value.type}', value.properties)}]"
        case Path():
            parts = [render(value.start)]
            for relationship, forward, node in value.steps:
                parts.append("-" if forward else "<-")
                parts.append(render(relationship))
                parts.append("->" if forward else "-")
                parts.append(render(node))
            return f"<{''.join(parts)}>"
        case _:
            return repr(value)


def _pairs(properties: dict[str, Any]) -> str:
    return ", ".join(f"{name}: {render(properties[name])}" for name in sorted(properties))


def _element_body(names: str, properties: dict[str, Any]) -> str:
    return " ".join(filter(None, [names, f"{{{_pairs(properties)}}}" if properties else ""]))
