"""Converts Arrow arrays to the three layouts that the engine reads: 64-bit numbers, strings, and lists of those."""

from dataclasses import replace
from typing import Any
from uuid import UUID

import pyarrow as pa
import pyarrow.compute as pc

from samyama._transfer.encoder import Buffers
from samyama._transfer.errors import BadInput
from samyama._transfer.importer.header import Field

__all__ = ["distinct_names", "key_buffers", "to_buffers", "trimmed"]

_TICKS_PER_SECOND = {"s": 1, "ms": 10**3, "us": 10**6, "ns": 10**9}
_STRINGS = (pa.string(), pa.large_string(), pa.string_view(), pa.null())
_BINARIES = (pa.binary(), pa.large_binary(), pa.binary_view())
_LISTS = (pa.ListType, pa.LargeListType, pa.FixedSizeListType)
_TRANSPARENT_EXTENSIONS = ("arrow.json", "arrow.fixed_shape_tensor", "geoarrow.wkb", "geoarrow.wkt")


def to_buffers(array: Any, field: Field, array_delimiter: str, *, trims: bool = False) -> Buffers:
    """Return a copy of the array. With ``trims``, list items are stripped of surrounding whitespace.

    Raises: BadInput: the array's type is not a property type.
    """
    array, field = _prepare(array, field)
    if field.is_list and array.type in _STRINGS + _BINARIES:
        array = array.cast(pa.binary())
        is_filled = pc.binary_length(array).cast(pa.bool_())
        array = pc.if_else(is_filled, array, pa.nulls(len(array), pa.binary()))
        array = pc.split_pattern(array, array_delimiter)
        if trims:
            array = pa.ListArray.from_arrays(
                array.offsets, _trim(array.values), mask=array.is_null()
            )
    if not isinstance(array.type, _LISTS) or pa.types.is_map(array.type):
        if field.is_list:
            raise BadInput(f"`{field.text}`: expected a list, got {array.type}")
        return _scalar_buffers(array, field)
    array = _normalize(array.cast(pa.list_(array.type.value_type)))
    items = _scalar_buffers(*_prepare(array.values, field))
    kind = "bytes" if field.is_bytes else items.kind
    return Buffers(
        field.text,
        kind,
        _valid(array),
        offsets=_buffer(array, 1),
        items=(items,),
        coordinate_type=field.coordinate_type,
        dimensions=field.dimensions,
    )


def trimmed(array: Any, quote: str) -> Any:
    """Strip surrounding whitespace from a CSV column. A blank cell becomes null.

    Raises: BadInput: whitespace precedes a quote, so the field was not parsed as quoted.
    """
    if pc.any(pc.match_substring_regex(array, rf"^[ \t]+\x{ord(quote):02x}")).as_py():
        raise BadInput(
            "a field has spaces before its quote; --trim-strings requires the quote directly after the delimiter"
        )
    short = _trim(array)
    was_blank = pc.and_(pc.equal(short, b""), pc.not_equal(array, b""))
    return pc.if_else(was_blank, pa.scalar(None, pa.binary()), short)


def key_buffers(arrays: list[Any], fields: list[Field], separator: bytes) -> Buffers:
    """Join columns into composite keys. A key is null if one of its parts is null or empty."""
    parts = []
    for array, field in zip(map(_normalize, arrays), fields, strict=True):
        if _kind(array.type) not in ("string", "bytes", "integer"):
            raise BadInput(f"`{field.text}`: a key must be an integer or a string")
        part = array if array.type in _BINARIES else array.cast(pa.string())
        part = part.cast(pa.binary())
        parts.append(pc.if_else(pc.equal(part, b""), pa.scalar(None, pa.binary()), part))
    joined = pc.binary_join_element_wise(*parts, pa.scalar(separator, pa.binary()))
    return _scalar_buffers(
        joined, Field(",".join(field.text for field in fields), "", kind="string")
    )


def distinct_names(
    arrays: list[Any], field: Field, delimiter: str, *, trims: bool
) -> tuple[list[list[str]], Buffers]:
    """Return the distinct rows of the :LABEL or :TYPE columns as lists of names, and each row's index among them."""
    cells = []
    for array in map(_normalize, arrays):
        if field.role != "label":
            cells.append(array.cast(pa.string()))
        elif isinstance(array.type, _LISTS):
            lists = array.cast(pa.list_(array.type.value_type))
            items = _normalize(lists.values).cast(pa.string()).fill_null("")
            cells.append(
                pc.binary_join(
                    pa.ListArray.from_arrays(lists.offsets, items, mask=lists.is_null()), "\0"
                )
            )
        else:
            cells.append(pc.replace_substring(array.cast(pa.string()), delimiter, "\0"))
    filled = [column.fill_null("") for column in cells]
    encoded = pc.binary_join_element_wise(*filled, "\0").dictionary_encode()
    names = [
        row.split("\0") if field.role == "label" else [row]
        for row in encoded.dictionary.to_pylist()
    ]
    if trims:
        names = [[name.strip(" \t") for name in row] for row in names]
    return [list(filter(None, row)) for row in names], _scalar_buffers(
        encoded.indices, replace(field, kind=None)
    )


def _trim(array: Any) -> Any:
    """Uses a view, which unlike a cast accepts invalid UTF-8."""
    return pc.ascii_trim(array.view(pa.string()), " \t").view(pa.binary())


def _prepare(array: Any, field: Field) -> tuple[Any, Field]:
    """Normalize an array. UUID properties are passed as strings with the column type uuid."""
    if getattr(array.type, "extension_name", "") == "arrow.uuid" and field.role == "property":
        field = replace(field, kind=field.kind or "uuid")
    return _normalize(array), field


def _normalize(array: Any) -> Any:
    """Decode dictionaries and extension types, and copy slices into unshared buffers."""
    if isinstance(array, pa.ExtensionArray):
        # The storage of other types, such as pandas periods, has a different meaning.
        if (name := array.type.extension_name) == "arrow.uuid":
            return pa.array(
                [cell and str(UUID(bytes=cell)) for cell in array.storage.to_pylist()], pa.string()
            )
        if name not in _TRANSPARENT_EXTENSIONS:
            raise BadInput(
                f"Cypher has no type for a column of {name}; convert it, for example to strings"
            )
        array = array.storage
    if isinstance(array, pa.DictionaryArray):
        # Arrow cannot take from string views, which polars uses.
        values = array.dictionary
        array = (values.cast(pa.string()) if values.type == pa.string_view() else values).take(
            array.indices
        )
    return pa.concat_arrays([array]) if array.offset or isinstance(array.type, _LISTS) else array


def _scalar_buffers(array: Any, field: Field) -> Buffers:
    native = _kind(array.type)
    if native is None and not (field.kind and pa.types.is_decimal(array.type)):
        advice = "float or string" if pa.types.is_decimal(array.type) else "IGNORE"
        raise BadInput(
            f"`{field.text}`: a property cannot be a {array.type}; declare it as {advice} in the header"
        )
    kind = field.kind or native or "string"
    if native in ("string", "bytes") or kind != native:
        array = array.cast(pa.binary()) if native == "bytes" else _as_text(array, kind, field)
        data, offsets = _buffer(array, 2), _buffer(array, 1)
        return Buffers(field.text, kind, _valid(array), data, offsets, default=field.default)
    ticks = _TICKS_PER_SECOND[getattr(array.type, "unit", "s")]
    zone = field.default or getattr(array.type, "tz", None)
    if kind == "date":
        array = array.cast(pa.date32())
    if kind == "date" or pa.types.is_time32(array.type):
        array = array.cast(pa.int32())
    array = array.cast(pa.float64() if kind == "float" else pa.int64())
    data = _buffer(array, 1)
    return Buffers(field.text, kind, _valid(array), data, default=zone, ticks_per_second=ticks)


def _as_text(array: Any, kind: str, field: Field) -> Any:
    """Format an array for the parser of ``kind``. Arrow's own format has exponents, and a space before the time."""
    if pa.types.is_duration(array.type):
        raise BadInput(
            f"`{field.text}`: a duration has no unit as {kind}; convert the column first"
        )
    # In pandas, one missing value turns a column of integers into floats.
    if pa.types.is_floating(array.type) and kind == "string":
        wide = array.cast(pa.float64())
        is_integer = pc.and_(pc.equal(pc.floor(wide), wide), pc.less(pc.abs(wide), 2.0**63))
        integers = pc.if_else(is_integer, wide, 0.0).cast(pa.int64())
        return pc.if_else(is_integer, integers.cast(pa.string()), array.cast(pa.string()))
    if pa.types.is_floating(array.type) and kind == "integer":
        try:
            array = array.cast(pa.int64())
        except pa.ArrowInvalid as error:
            raise BadInput(f"`{field.text}`: {error}") from error
    if not pa.types.is_timestamp(array.type) or kind == "string":
        return array.cast(pa.string())
    if kind == "date" and pc.all(pc.equal(array, pc.floor_temporal(array, unit="day"))).as_py():
        return pc.strftime(array, "%Y-%m-%d")
    return pc.replace_substring(array.cast(pa.string()), " ", "T")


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
