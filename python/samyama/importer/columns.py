"""Converts Arrow arrays to the three layouts that the engine reads: 64-bit numbers, texts, and lists of those."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from samyama.importer.header import BadInput, Field

__all__ = ["Batch", "Buffers", "distinct_names", "to_buffers"]

_TICKS_PER_SECOND = {"s": 1, "ms": 10**3, "us": 10**6, "ns": 10**9}
_STRINGS = (pa.string(), pa.large_string(), pa.string_view(), pa.null())
_BINARIES = (pa.binary(), pa.large_binary(), pa.binary_view())
_LISTS = (pa.ListType, pa.LargeListType, pa.FixedSizeListType)


@dataclass(frozen=True)
class Buffers:
    """One column. ``Column`` in ``crates/import/src/column.rs`` describes the fields."""

    name: str
    kind: str
    valid: bytes | None
    data: bytes = b""
    offsets: bytes | None = None
    #: For a list, the one column of its items.
    items: tuple[Buffers, ...] = ()
    default: str | None = None
    ticks_per_second: int = 1


@dataclass(frozen=True)
class Batch:
    """Some rows. ``Rows`` in ``crates/import/src/lib.rs`` describes the fields."""

    of_nodes: bool
    count: int
    names: list[list[int]]
    name_positions: Buffers | None
    keys: list[tuple[int, bool, Buffers]]
    properties: list[tuple[int, Buffers]]


def to_buffers(array: Any, field: Field, array_delimiter: str) -> Buffers:
    """Return a copy of the array. Raises: BadInput: a property cannot have its type."""
    array = _plain(array)
    if field.is_list and array.type in _STRINGS + _BINARIES:
        array = array.cast(pa.binary())
        is_filled = pc.binary_length(array).cast(pa.bool_())
        array = pc.if_else(is_filled, array, pa.nulls(len(array), pa.binary()))
        array = pc.split_pattern(array, array_delimiter)
    if not isinstance(array.type, _LISTS) or pa.types.is_map(array.type):
        if field.is_list:
            raise BadInput(f"`{field.text}`: the file has {array.type} there, which is no list")
        return _simple(array, field)
    array = _plain(array.cast(pa.list_(array.type.value_type)))
    items = _simple(_plain(array.values), field)
    kind = "bytes" if field.is_bytes else items.kind
    return Buffers(field.text, kind, _valid(array), offsets=_buffer(array, 1), items=(items,))


def distinct_names(array: Any, field: Field, delimiter: str) -> tuple[list[list[str]], Buffers]:
    """Return the distinct cells of a :LABEL or :TYPE column as lists of names, and which of them each row has."""
    array = _plain(array)
    if isinstance(array.type, _LISTS) and field.role == "label":
        delimiter = "\0"
        array = pc.binary_join(array.cast(pa.list_(pa.string())), delimiter)
    encoded = array.cast(pa.string()).dictionary_encode("encode")
    cells = [cell or "" for cell in encoded.dictionary.to_pylist()]
    names = [cell.split(delimiter) if field.role == "label" else [cell] for cell in cells]
    return [list(filter(None, some)) for some in names], _simple(
        encoded.indices, replace(field, kind=None)
    )


def _plain(array: Any) -> Any:
    """Return the array without a dictionary, in buffers that hold only its own rows."""
    if isinstance(array, pa.ExtensionArray):
        array = array.storage
    if isinstance(array, pa.DictionaryArray):
        array = array.dictionary_decode()
    return pa.concat_arrays([array]) if array.offset or isinstance(array.type, _LISTS) else array


def _simple(array: Any, field: Field) -> Buffers:
    own = _kind(array.type)
    if own is None and not (field.kind and pa.types.is_decimal(array.type)):
        advice = "float or string" if pa.types.is_decimal(array.type) else "IGNORE"
        raise BadInput(
            f"`{field.text}`: a property cannot be a {array.type}; give it the type {advice} in a header file"
        )
    kind = field.kind or own or "string"
    if own in ("string", "bytes") or kind != own:
        array = array.cast(pa.binary() if own == "bytes" else pa.string())
        data, offsets = _buffer(array, 2), _buffer(array, 1)
        return Buffers(field.text, kind, _valid(array), data, offsets, default=field.default)
    ticks = _TICKS_PER_SECOND[getattr(array.type, "unit", "s")]
    if kind == "date":
        array = array.cast(pa.date32())
    if kind == "date" or pa.types.is_time32(array.type):
        array = array.cast(pa.int32())
    array = array.cast(pa.float64() if kind == "float" else pa.int64())
    return Buffers(field.text, kind, _valid(array), _buffer(array, 1), ticks_per_second=ticks)


def _kind(type: Any) -> str | None:
    if pa.types.is_timestamp(type):
        return "datetime" if type.tz else "localdatetime"
    kinds = {
        "string": type in _STRINGS,
        "bytes": type in _BINARIES or pa.types.is_fixed_size_binary(type),
        "integer": pa.types.is_integer(type),
        "float": pa.types.is_floating(type),
        "boolean": pa.types.is_boolean(type),
        "date": pa.types.is_date(type),
        "localtime": pa.types.is_time(type),
        "duration": pa.types.is_duration(type),
    }
    return next((kind for kind, fits in kinds.items() if fits), None)


def _valid(array: Any) -> bytes | None:
    return _buffer(array, 0) if array.null_count else None


def _buffer(array: Any, number: int) -> bytes:
    return bytes(array.buffers()[number] or b"")
