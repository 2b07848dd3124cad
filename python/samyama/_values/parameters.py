"""The engine's entry point for a parameter whose type is not built into Python."""

from typing import Any

from samyama import types
from samyama._values.foreign import normalize
from samyama._values.tables import encode_table

__all__ = ["to_parts"]


def to_parts(value: object) -> tuple[str, tuple[Any, ...]]:
    """Extend :func:`samyama.types.to_parts` with tables, and with values to convert instead of this one."""
    if (plain := normalize(value)) is not value:
        return "value", (plain,)
    if hasattr(value, "__arrow_c_stream__"):
        return "table", encode_table(value)
    return types.to_parts(value)
