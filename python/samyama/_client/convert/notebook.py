"""Draws results and plans in a notebook, using the console's rendering code.

Needs ``anywidget``, and a build with the console. Without them, a notebook shows tables and text.
"""

import json
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

from samyama._client.convert.networks import entities
from samyama.types import Node

__all__ = ["Plan", "graph_bundle"]

DRAW = Path(__file__).parents[2] / "_engine/console/draw.js"
#: The widget's ES module. The rendering code is a separate module, loaded from its source.
WIDGET = """
const source = %s
const address = URL.createObjectURL(new Blob([source], { type: 'text/javascript' }))
async function render ({ model, el }) {
  const { drawGraph, drawPlan } = await import(address)
  const { graph, plan } = model.get('drawn')
  return graph ? drawGraph(el, graph) : drawPlan(el, plan)
}
export default { render }
"""


class Plan(dict[str, Any]):
    """The plan of a statement. A notebook draws it."""

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any]:
        return _bundle({"plan": _plain(self)})


def graph_bundle(rows: Iterable[Iterable[Any]]) -> dict[str, Any]:
    """Return what a notebook needs to draw the nodes of these rows, or nothing if there are none."""
    nodes: dict[str, Any] = {}
    relationships: dict[str, Any] = {}
    for entity in (entity for row in rows for entity in entities(list(row))):
        drawn = {"id": entity.element_id, "properties": _plain(dict(entity))}
        if isinstance(entity, Node):
            nodes[entity.element_id] = {**drawn, "labels": sorted(entity.labels)}
        elif entity.start_node is not None and entity.end_node is not None:
            ends = {"start": entity.start_node.element_id, "end": entity.end_node.element_id}
            relationships[entity.element_id] = {**drawn, "type": entity.type, **ends}
    visible_edges = [
        edge for edge in relationships.values() if {edge["start"], edge["end"]} <= nodes.keys()
    ]
    if not nodes:
        return {}
    return _bundle({"graph": {"nodes": list(nodes.values()), "relationships": visible_edges}})


def _bundle(drawn: dict[str, Any]) -> dict[str, Any]:
    widget = _widget()
    if widget is None:
        return {}
    bundle = widget(drawn=drawn)._repr_mimebundle_()
    data: dict[str, Any] = dict(bundle[0] if isinstance(bundle, tuple) else bundle)
    # Keep the result's text representation instead of the widget's.
    data.pop("text/plain", None)
    return data


@cache
def _widget() -> Any | None:
    """Return the widget class, or None if a dependency is missing."""
    try:
        import anywidget
        import traitlets

        source = DRAW.read_text("utf-8")
    except ImportError, OSError:
        return None
    members = {"_esm": WIDGET % json.dumps(source), "drawn": traitlets.Dict().tag(sync=True)}
    return type("Drawing", (anywidget.AnyWidget,), members)


def _plain(value: Any) -> Any:
    """Make a value JSON-serializable: dates, durations and points become strings."""
    match value:
        case None | bool() | int() | float() | str():
            return value
        case dict():
            return {key: _plain(item) for key, item in value.items()}
        case list():
            return [_plain(item) for item in value]
        case _:
            return str(value)
