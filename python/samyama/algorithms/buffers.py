"""Lends the arrays of a projection to a procedure of a user (``samyama.procedures.graph_arrays``)."""

from __future__ import annotations

import ctypes
from collections.abc import Sequence
from pickle import PickleBuffer

from samyama.algorithms.catalog import Caller
from samyama.algorithms.engine import Array
from samyama.algorithms.projection import Subgraph
from samyama.procedures import Context, ProcedureError
from samyama.procedures.graph_arrays import Buffer

__all__ = ["lend"]


def lend(
    context: Context,
    name: str,
    labels: Sequence[str],
    types: Sequence[str],
    weight_key: str | None,
    keys: Sequence[str],
) -> tuple[dict[str, Buffer], dict[str, Buffer], bool]:
    """Returns the arrays of the graph, those of node properties, and whether the ids are those of stored nodes."""
    caller = Caller(context)
    graph = Subgraph(caller.engine, caller.get(name), labels, types)
    adjacency, weights = graph.topology(weight_key)
    offsets, targets = _views(adjacency)
    arrays = {
        "ids": _buffer(graph.ids, "ids"),
        "offsets": ("int64", (graph.node_count + 1,), offsets),
        "targets": ("uint32", (adjacency.count,), targets),
    }
    if weights is not None:
        arrays["weights"] = _buffer(weights, "weights")
    properties = {key: _buffer(graph.node_property(key), key) for key in keys}
    return arrays, properties, graph.projection.are_stored


def _buffer(array: Array, name: str) -> Buffer:
    if not (views := _views(array)):
        raise ProcedureError(
            f"`{name}` has lists that are no embeddings, so it is no array. Read it with a query"
        )
    if item_type := {"Integer": "int64", "Float": "float64"}.get(array.type_name):
        return item_type, (array.count,), views[0]
    dimension = views[0].raw().nbytes // (4 * max(array.count, 1))
    return "float32", (array.count, dimension), views[0]


def _views(array: Array) -> list[PickleBuffer]:
    """Returns the memory of an array without copying it. Each view keeps the array alive."""
    views = []
    for address, size_bytes in array.buffers():
        memory = (ctypes.c_char * size_bytes).from_address(address)
        vars(memory)["owner"] = array
        views.append(PickleBuffer(memoryview(memory).toreadonly()))
    return views
