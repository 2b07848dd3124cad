"""Maps properties to Arrow columns, without loss.

A key gets one column for each type among its values. Values that no common Parquet type represents exactly are
written as the strings that ``samyama import`` parses. Column names use that command's header syntax.
"""

import re
from collections import Counter
from dataclasses import dataclass
from typing import Any

import pyarrow as pa

from samyama._base.escaping import quoted_name

__all__ = ["PROPERTY_TYPES", "Column", "property_columns"]

#: Follows a query that binds ``e``. It finds the types of each key, and whether all its times fit Parquet's types.
PROPERTY_TYPES = """
UNWIND keys(e) AS key WITH key, e[key] AS v WHERE v IS NOT NULL
RETURN key, valueType(v) AS type, min(CASE
    WHEN v IS :: DATE THEN 1 <= v.year <= 9999
    WHEN v IS :: LOCAL DATETIME THEN 1 <= v.year <= 9999 AND v.nanosecond % 1000 = 0
    WHEN v IS :: ZONED DATETIME THEN 1 <= v.year <= 9999 AND v.nanosecond % 1000 = 0 AND v.timezone = 'Z'
    ELSE true END) AS fits"""

#: The header type and the Arrow type of each Cypher type. None means that values are written as strings.
_TYPES = {
    "INTEGER": ("long", pa.int64()),
    "FLOAT": ("double", pa.float64()),
    "BOOLEAN": ("boolean", pa.bool_()),
    "STRING": ("string", pa.string()),
    "BYTES": ("bytes", pa.binary()),
    "DATE": ("date", pa.date32()),
    "LOCAL DATETIME": ("localdatetime", pa.timestamp("us")),
    "ZONED DATETIME": ("datetime", pa.timestamp("us", "UTC")),
    "LOCAL TIME": ("localtime", None),
    "ZONED TIME": ("time", None),
    "DURATION": ("duration", None),
    "POINT": ("point", None),
    "UUID": ("uuid", None),
}
_COORDINATES = {
    "INTEGER8": ("byte", pa.int8()),
    "INTEGER16": ("short", pa.int16()),
    "INTEGER32": ("int", pa.int32()),
    "INTEGER": ("long", pa.int64()),
    "FLOAT32": ("float", pa.float32()),
    "FLOAT": ("double", pa.float64()),
}
_EMPTY_LISTS = {"LIST<NOTHING>", "LIST<NULL>"}
#: Cypher cannot compute the length of a byte array, so this is assumed.
_BYTE_ARRAY_BYTES = 4096


@dataclass(frozen=True)
class Column:
    """A column, and the Cypher that computes it from ``e``."""

    name: str
    type: Any
    expression: str
    #: The property key. None for ids, labels and types.
    key: str | None = None
    #: The header type with which to parse the cells, or None if they need no parsing.
    header_type: str | None = None
    #: A Cypher estimate of the size of a non-null cell.
    size_bytes: str = "8"


def property_columns(rows: list[list[Any]]) -> list[Column]:
    """Return the columns for the rows of ``PROPERTY_TYPES``, ordered by key. Names are unique even if case is ignored.

    Raises: ValueError: no column can hold the values of a key.
    """
    types: dict[str, dict[str, bool]] = {}
    for key, type, fits in sorted(rows):
        types.setdefault(key, {})[type.replace(" NOT NULL", "")] = fits
    spellings = Counter(key.lower() for key in types)
    columns: list[Column] = []
    for key, found in types.items():
        groups = {type: [type] for type in found if type not in _EMPTY_LISTS}
        if empty := sorted(_EMPTY_LISTS & found.keys()):
            first = next((type for type in groups if type.startswith("LIST")), "LIST<STRING>")
            groups.setdefault(first, []).extend(empty)
        is_plain = spellings[key.lower()] == 1 and re.fullmatch(r"(?!\s)[^:{]+(?<!\s)", key)
        for type, members in groups.items():
            value = f"e.{quoted_name(key)}"
            if len(groups) > 1:
                value = f"CASE WHEN replace(valueType({value}), ' NOT NULL', '') IN {members} THEN {value} END"
            type_name, arrow, expression, size = _layout(key, type, value, found.get(type, True))
            name = key if expression == value and len(groups) == 1 else f"{key}:{type_name}"
            if not is_plain:
                # No header can name this key. The option makes an import without the manifest fail.
                name = f"{key}:{type_name}{{column:{len(columns)}}}"
            header_type = None if expression == value else type_name
            columns.append(Column(name, arrow, expression, key, header_type, size))
    return columns


def _layout(key: str, type: str, value: str, fits: bool) -> tuple[str, Any, str, str]:
    """Return the header type, the Arrow type, and Cypher for a cell and for its size."""
    if vector := re.fullmatch(r"VECTOR<(\w+)>\((\d+)\)", type):
        type_name, arrow = _COORDINATES[vector[1]]
        function = "toFloatList" if pa.types.is_floating(arrow) else "toIntegerList"
        header = f"vector{{coordinateType:{type_name},dimensions:{vector[2]}}}"
        return header, pa.list_(arrow), f"{function}({value})", f"8 * size({value})"
    item = type.removeprefix("LIST<").removesuffix(">") if type.startswith("LIST<") else type
    if item not in _TYPES:
        raise ValueError(
            f"{quoted_name(key)} has type {type}, which no column can hold: return its parts instead"
        )
    type_name, arrow = _TYPES[item]
    is_list = item != type
    is_text = arrow is None or not fits or (is_list and pa.types.is_temporal(arrow))
    item_bytes = _BYTE_ARRAY_BYTES if item == "BYTES" else 64 if is_text else 8
    # The import reads a point as the map between its parentheses.
    text = "btrim(substring(toString({}), 5), '()')" if item == "POINT" else "toString({})"
    if not is_list:
        size = f"size({value})" if item == "STRING" else str(item_bytes)
        if is_text:
            return type_name, pa.string(), text.format(value), size
        return type_name, arrow, value, size
    size = f"{item_bytes} * size({value})"
    if item == "STRING":
        size = f"reduce(total = 0, item IN {value} | total + 8 + coalesce(size(item), 0))"
    if is_text:
        return (
            f"{type_name}[]",
            pa.list_(pa.string()),
            f"[item IN {value} | {text.format('item')}]",
            size,
        )
    return f"{type_name}[]", pa.list_(arrow), value, size
