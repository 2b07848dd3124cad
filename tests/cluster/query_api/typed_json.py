"""Reads the typed JSON of the Query API into the values that Bolt would have sent, without using product code."""

import base64
import datetime as dt
import re
import struct
from decimal import Decimal
from typing import Any
from uuid import UUID

from samyama.testing.bolt import Structure

__all__ = ["TypedJson"]

_DATE = r"(?P<year>[+-]?\d{4,})-(?P<month>\d\d)-(?P<day>\d\d)"
_TIME = r"(?P<time>\d\d:\d\d:[\d.]+)(?P<offset>Z|[+-][\d:]+)?(\[(?P<zone>.+)\])?"
_DURATION = "P(?:(.+)Y)?(?:([^T]+)M)?(?:(.+)D)?(?:T(?:(.+)H)?(?:(.+)M)?(?:(.+)S)?)?"
_SECOND_NS = 10**9
#: The marker of each type of coordinates in Bolt, and its letter in ``struct``.
_COORDINATES = {
    "INT8": b"\xc8b",
    "INT16": b"\xc9h",
    "INT32": b"\xcai",
    "INT64": b"\xcbq",
    "FLOAT32": b"\xc6f",
    "FLOAT64": b"\xc1d",
}


class TypedJson:
    """A structure can be written only after it has been read, because its text is kept."""

    def __init__(self) -> None:
        self._read: dict[str, Any] = {}

    def write(self, value: Any) -> Any:
        content: Any
        match value:
            case Structure() | UUID() | bytes():
                return self._read[repr(value)]
            case list():
                name, content = "List", [*map(self.write, value)]
            case dict():
                name, content = "Map", {key: self.write(item) for key, item in value.items()}
            case None | bool():
                name, content = "Null" if value is None else "Boolean", value
            case _:
                name, content = (
                    {int: "Integer", float: "Float", str: "String"}[type(value)],
                    str(value),
                )
        return {"$type": name, "_value": content}

    def read(self, typed: Any) -> Any:
        name, content = typed["$type"], typed["_value"]
        match name:
            case "Null" | "Boolean" | "String":
                return content
            case "Integer" | "Float":
                return int(content) if name == "Integer" else float(content)
            case "List":
                return [*map(self.read, content)]
            case "Map":
                return self._map(content)
            case "Node":
                id = content["_element_id"]
                return _structure(
                    "N", _number(id), content["_labels"], self._map(content["_properties"]), id
                )
            case "Relationship":
                ids = [content[f"_{key}element_id"] for key in ("", "start_node_", "end_node_")]
                return _structure(
                    "R",
                    *map(_number, ids),
                    content["_type"],
                    self._map(content["_properties"]),
                    *ids,
                )
            case "Path":
                return _path([*map(self.read, content)])
        value = _scalar(name, content)
        self._read[repr(value)] = typed
        return value

    def _map(self, entries: dict[str, Any]) -> dict[str, Any]:
        return {key: self.read(item) for key, item in entries.items()}


def _structure(tag: str, *fields: Any) -> Structure:
    return Structure(ord(tag), list(fields))


def _number(element_id: str) -> int:
    return int(element_id.rpartition(":")[2] or -1)


def _path(parts: list[Structure]) -> Structure:
    nodes, relationships, steps = parts[::2], [], []
    for i, relationship in enumerate(parts[1::2], 1):
        id, start, _, type, properties, element_id, *_ = relationship.fields
        relationships.append(_structure("r", id, type, properties, element_id))
        steps += [i if start == nodes[i - 1].fields[0] else -i, i]
    return _structure("P", nodes, relationships, steps)


def _scalar(name: str, content: Any) -> Any:
    match name:
        case "Base64":
            return base64.b64decode(content)
        case "UUID":
            return UUID(content)
        case "Vector":
            marker, letter = _COORDINATES[content["coordinatesType"]]
            numbers = [*map(int if chr(letter) in "bhiq" else float, content["coordinates"])]
            return _structure(
                "V", bytes([marker]), struct.pack(f">{len(numbers)}{chr(letter)}", *numbers)
            )
        case "Point":
            srid, *coordinates = re.split(r";POINT (?:Z )?\(| ", content[len("SRID=") : -1])
            return _structure("XY"[len(coordinates) - 2], int(srid), *map(float, coordinates))
        case "Duration":
            parts = re.fullmatch(_DURATION, content)
            assert parts is not None, content
            years, months, days, hours, minutes, seconds = (
                Decimal(part or 0) for part in parts.groups()
            )
            total_ns = int(((hours * 60 + minutes) * 60 + seconds) * _SECOND_NS)
            return _structure(
                "E", int(years * 12 + months), int(days), *divmod(total_ns, _SECOND_NS)
            )
    return _instant(name, content)


def _seconds(clock: str) -> Decimal:
    return sum(
        (Decimal(part) * unit for part, unit in zip(clock.split(":"), (3600, 60, 1), strict=False)),
        Decimal(),
    )


def _instant(name: str, text: str) -> Structure:
    parts = re.fullmatch(f"({_DATE})?T?({_TIME})?", text)
    assert parts is not None, text
    # The calendar repeats itself after 400 years.
    cycles, year = divmod(int(parts["year"] or 1970) - 1600, 400)
    date = dt.date(1600 + year, int(parts["month"] or 1), int(parts["day"] or 1))
    days = (date - dt.date(1970, 1, 1)).days + cycles * 146_097
    time_ns = int(_seconds(parts["time"] or "0") * _SECOND_NS)
    offset_text = parts["offset"] or "Z"
    offset = int(_seconds(offset_text[1:] or "0")) * (-1 if offset_text[0] == "-" else 1)
    seconds, nanoseconds = divmod((days * 86_400 - offset) * _SECOND_NS + time_ns, _SECOND_NS)
    return {
        "Date": _structure("D", days),
        "LocalTime": _structure("t", time_ns),
        "Time": _structure("T", time_ns, offset),
        "LocalDateTime": _structure("d", seconds, nanoseconds),
        "OffsetDateTime": _structure("I", seconds, nanoseconds, offset),
        "ZonedDateTime": _structure("i", seconds, nanoseconds, parts["zone"]),
    }[name]
