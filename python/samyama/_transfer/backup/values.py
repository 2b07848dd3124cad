"""Encodes property values as JSON without loss.

JSON's own types are written unchanged, and integers and floats stay distinct (``1`` and
``1.0``). Every other value is an object with one key that begins with ``$``. Such an object cannot
be confused with a property value, because a property is never a map.
"""

import base64
import math
from typing import Any
from uuid import UUID

from samyama import types

__all__ = ["decode", "encode"]

_SCALARS: dict[str, Any] = {
    "float": float,
    "bytes": lambda text: base64.b64decode(text, validate=True),
    "uuid": UUID,
}
_CONSTRUCTORS: dict[str, Any] = {
    "date": types.make_date,
    "local_time": types.make_local_time,
    "time": types.make_time,
    "local_datetime": types.make_local_datetime,
    "datetime": types.make_datetime,
    "duration": types.Duration,
    "point": types.Point,
    "vector": types.make_vector,
}


def encode(value: Any) -> Any:
    """Return the value in a form that ``json`` can write.

    >>> encode([1, 1.5, "a", None, float("inf"), types.Duration(1, 2, 3, 4)])
    [1, 1.5, 'a', None, {'$float': 'inf'}, {'$duration': [1, 2, 3, 4]}]
    """
    match value:
        case None | bool() | int() | str():
            return value
        case float():
            return value if math.isfinite(value) else {"$float": repr(value)}
        case bytes():
            return {"$bytes": base64.b64encode(value).decode("ascii")}
        case UUID():
            return {"$uuid": str(value)}
        case list():
            return [encode(item) for item in value]
        case _:
            tag, parts = types.to_parts(value)
            return {f"${tag}": list(parts)}


def decode(value: Any) -> Any:
    """Invert :func:`encode`.

    Raises: ValueError: ``value`` was not written by :func:`encode`.
    """
    match value:
        case list():
            return [decode(item) for item in value]
        case dict():
            if len(value) != 1:
                raise ValueError(f"invalid property value {value}")
            ((tag, parts),) = value.items()
            if (tag := tag.removeprefix("$")) in _SCALARS:
                return _SCALARS[tag](parts)
            if tag not in _CONSTRUCTORS:
                raise ValueError(f"unknown property type `{tag}`")
            return _CONSTRUCTORS[tag](*parts)
        case _:
            return value
