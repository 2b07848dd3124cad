"""Encodes rows as readable but lossy JSON: temporal values become strings."""

import datetime as dt
import math
from collections.abc import Mapping
from typing import Any

import msgspec

from samyama._client.convert.literals import display, iso
from samyama._client.record import Record
from samyama.types import Duration, Node, Path, Point, Relationship, Temporal, Vector

__all__ = ["encode_json"]


def encode_json(record: Record | Mapping[str, Any]) -> bytes:
    """Return a row as a JSON object: times in ISO 8601, entities with labels or type and properties, bytes as hex."""
    return msgspec.json.encode({key: _json_value(value) for key, value in record.items()})


def _json_value(value: Any) -> Any:
    match value:
        case Node():
            properties = _json_value(dict(value))
            labels = sorted(value.labels)
            return {"elementId": value.element_id, "labels": labels, "properties": properties}
        case Relationship():
            start, end = value.start_node, value.end_node
            return {
                "elementId": value.element_id,
                "startNodeElementId": start.element_id if start is not None else None,
                "endNodeElementId": end.element_id if end is not None else None,
                "type": value.type,
                "properties": _json_value(dict(value)),
            }
        case Path():
            return {
                "nodes": [_json_value(node) for node in value.nodes],
                "relationships": [_json_value(edge) for edge in value.relationships],
            }
        case Point():
            z = {} if value.z is None else {"z": value.z}
            return {"srid": value.srid, "x": value.x, "y": value.y, **z}
        case Vector():
            return value.coordinates
        case dt.date() | dt.time() | Temporal() | Duration():
            return iso(value)
        case bytes():
            return value.hex()
        case float() if not math.isfinite(value):
            return display(value)
        case list():
            return [_json_value(item) for item in value]
        case Mapping():
            return {key: _json_value(item) for key, item in value.items()}
        case _:
            return value
