"""Renders Bolt values as canonical strings, without database-assigned ids."""

import datetime as dt
import math
from typing import Any

from samyama.testing.bolt import Structure

__all__ = ["text_of"]

_EPOCH_DAY = dt.date(1970, 1, 1).toordinal()
_PLAIN_TAGS = {
    0x54: "time",
    0x74: "localtime",
    0x64: "localdatetime",
    0x49: "datetime",
    0x69: "datetime",
    0x45: "duration",
    0x58: "point",
    0x59: "point",
}
_DATE, _NODE, _RELATIONSHIP, _UNBOUND, _PATH = 0x44, 0x4E, 0x52, 0x72, 0x50


def text_of(value: Any) -> str:
    """Render a value, distinguishing ``1`` from ``1.0``. Entities show their labels or type, and properties."""
    match value:
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case float():
            return "NaN" if math.isnan(value) else repr(value)
        case int():
            return str(value)
        case str():
            return repr(value)
        case list():
            return f"[{', '.join(map(text_of, value))}]"
        case dict():
            return _map(value)
        case Structure():
            return _structure(value.tag, value.fields)
    return repr(value)


def _map(value: dict[str, Any]) -> str:
    return "{" + ", ".join(f"{key}: {text_of(value[key])}" for key in sorted(value)) + "}"


def _structure(tag: int, fields: list[Any]) -> str:
    if tag in _PLAIN_TAGS:
        return f"{_PLAIN_TAGS[tag]}({', '.join(map(text_of, fields))})"
    if tag == _DATE:
        return f"date({_date(fields[0])})"
    if tag == _NODE:
        return f"({''.join(':' + label for label in sorted(fields[1]))} {_map(fields[2])})"
    if tag == _RELATIONSHIP:
        return f"[:{fields[3]} {_map(fields[4])}]"
    if tag == _UNBOUND:
        return f"[:{fields[1]} {_map(fields[2])}]"
    assert tag == _PATH, f"unknown structure tag {tag:#x}"
    nodes, relationships, steps = fields
    text = text_of(nodes[0])
    for step, node in zip(steps[::2], steps[1::2], strict=True):
        relationship = text_of(relationships[abs(step) - 1])
        text += f"-{relationship}->" if step > 0 else f"<-{relationship}-"
        text += text_of(nodes[node])
    return f"<{text}>"


def _date(days: int) -> str:
    ordinal = days + _EPOCH_DAY
    if 1 <= ordinal <= dt.date.max.toordinal():
        return dt.date.fromordinal(ordinal).isoformat()
    return f"{days} days"
