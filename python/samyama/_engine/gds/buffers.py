"""Exposes a projection's arrays to user procedures (``samyama._engine.procedures.graph_arrays``)."""

from collections.abc import Iterator
from itertools import groupby
from operator import itemgetter
from pickle import PickleBuffer
from typing import Any

from msgspec.structs import asdict

from samyama._engine.gds.catalog import Caller
from samyama._engine.gds.declaration import gds
from samyama._engine.gds.engine import Array
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.requests import IsOnLeader
from samyama._engine.procedures import Context, Map, ProcedureError
from samyama._engine.procedures.graph_arrays import Buffer, ProjectionBuffers
from samyama._engine.procedures.requests import ReadProjection

__all__ = ["projection_buffers", "stream_arrays"]

_CHUNK_BYTES = 16 << 10
_STREAM = "CALL gds.graph.arrays.stream($name, $labels, $types, $keys, $weight)"


def projection_buffers(context: Context, request: ReadProjection) -> ProjectionBuffers:
    """Returns the engine's own memory on the leader. Another member gets a copy, which counts towards its statement."""
    fields = asdict(request)
    if not context.send(IsOnLeader()):
        return _join_chunks(context.run(_STREAM, **fields))
    # Checks the execute privilege, so that all members behave the same.
    context.columns(_STREAM, **fields)
    return _arrays(Caller(context), request)


@gds(
    "gds.graph.arrays.stream(graphName :: STRING, nodeLabels :: LIST<STRING>, relationshipTypes :: LIST<STRING>,"
    " nodeProperties :: LIST<STRING>, relationshipWeightProperty = null :: STRING) :: (name :: STRING,"
    " isProperty :: BOOLEAN, type :: STRING, shape :: LIST<INTEGER>, hasStoredIds :: BOOLEAN, bytes :: ANY)"
)
def stream_arrays(
    caller: Caller,
    name: str,
    labels: list[str],
    types: list[str],
    keys: list[str],
    weight_key: str | None,
) -> Iterator[Map]:
    """A projection's arrays, in chunks, for Python procedures. GDS does not have this procedure."""
    arrays, properties, are_stored = _arrays(
        caller, ReadProjection(name, labels, types, keys, weight_key)
    )
    for is_property, buffers in ((False, arrays), (True, properties)):
        for key, (item_type, shape, buffer) in buffers.items():
            metadata = {"name": key, "isProperty": is_property, "type": item_type, "shape": shape}
            data = buffer.raw()
            for first in range(0, max(len(data), 1), _CHUNK_BYTES):
                chunk = bytes(data[first : first + _CHUNK_BYTES])
                yield metadata | {"hasStoredIds": are_stored, "bytes": chunk}


def _join_chunks(rows: list[dict[str, Any]]) -> ProjectionBuffers:
    arrays: dict[str, Buffer] = {}
    properties: dict[str, Buffer] = {}
    for (is_property, key), group in groupby(rows, itemgetter("isProperty", "name")):
        chunks = list(group)
        data = PickleBuffer(b"".join(chunk.pop("bytes") for chunk in chunks))
        buffers = properties if is_property else arrays
        buffers[key] = chunks[0]["type"], tuple(chunks[0]["shape"]), data
    return arrays, properties, rows[0]["hasStoredIds"]


def _arrays(caller: Caller, request: ReadProjection) -> ProjectionBuffers:
    graph = Subgraph(caller.engine, caller.get(request.name), request.labels, request.types)
    adjacency, weights = graph.topology(request.weight)
    offsets, targets = _views(adjacency)
    arrays = {
        "ids": _buffer(graph.ids, "ids"),
        "offsets": ("int64", (graph.node_count + 1,), offsets),
        "targets": ("uint32", (adjacency.count,), targets),
    }
    if weights is not None:
        arrays["weights"] = _buffer(weights, "weights")
    properties = {key: _buffer(graph.node_property(key), key) for key in request.keys}
    return arrays, properties, graph.projection.are_stored


def _buffer(array: Array, name: str) -> Buffer:
    if not (views := _views(array)):
        raise ProcedureError(
            f"`{name}` contains lists that are not embeddings, so it cannot be read as an array. Use a query"
        )
    if item_type := {"Integer": "int64", "Float": "float64"}.get(array.type_name):
        return item_type, (array.count,), views[0]
    dimension = views[0].raw().nbytes // (4 * max(array.count, 1))
    return "float32", (array.count, dimension), views[0]


def _views(array: Array) -> list[PickleBuffer]:
    """Returns the memory of an array without copying it. Each view keeps the array alive."""
    return [PickleBuffer(view) for view in array.buffers()]
