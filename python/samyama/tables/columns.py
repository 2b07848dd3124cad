"""Decides which columns the properties become. No value is changed on the way.

A column of Arrow has one type, so a key gets one column for each type that its values have. A value that no common type
of Parquet holds exactly becomes the text that ``samyama import`` reads. The names are fields of that command's header.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass
from typing import Any

import pyarrow as pa

from samyama._base.escaping import quoted_name

__all__ = ["SURVEY", "Column", "property_columns", "structural_column"]

#: Follows a query that binds ``e``. It finds the types of each key, and whether all its times fit Parquet's types.
SURVEY = """
UNWIND keys(e) AS key WITH key, e[key] AS v WHERE v IS NOT NULL
RETURN key, valueType(v) AS type, min(CASE
    WHEN v IS :: DATE THEN 1 <= v.year <= 9999
    WHEN v IS :: LOCAL DATETIME THEN 1 <= v.year <= 9999 AND v.nanosecond % 1000 = 0
    WHEN v IS :: ZONED DATETIME THEN 1 <= v.year <= 9999 AND v.nanosecond % 1000 = 0 AND v.timezone = 'Z'
    ELSE true END) AS fits"""

#: For each type of Cypher, its name in a header and its type in Arrow. None stands for a text.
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
#: Cypher cannot tell the length of a byte array, so this is assumed.
_BYTE_ARRAY_BYTES = 4096


@dataclass(frozen=True)
class Column:
    """A column, and the Cypher that computes it from ``e``."""

    name: str
    type: Any
    expression: str
    #: The key of the property. None for ids, labels and types.
    key: str | None = None
    #: The type in a header that turns the cells into the values. None if the cells are the values.
    header_type: str | None = None
    #: Cypher for about the size of a cell that is not null.
    size_bytes: str = "8"


def structural_column(name: str, expression: str, type: Any = None) -> Column:
    """Return a column that is no property. Its default type is that of ids."""
    return Column(name, type or pa.int64(), expression)


def property_columns(survey: list[list[Any]]) -> list[Column]:
    """Return the columns for the rows of ``SURVEY``, ordered by key. Their names differ in more than their case.

    Raises: ValueError: no column can hold the values of a key.
    """
    types: dict[str, dict[str, bool]] = {}
    for key, type, fits in sorted(survey):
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
            word, arrow, expression, size = _layout(key, type, value, found.get(type, True))
            name = key if expression == value and len(groups) == 1 else f"{key}:{word}"
            if not is_plain:
                # No header can name this key. The option makes an import without the manifest fail.
                name = f"{key}:{word}{{column:{len(columns)}}}"
            header_type = None if expression == value else word
            columns.append(Column(name, arrow, expression, key, header_type, size))
    return columns


def _layout(key: str, type: str, value: str, fits: bool) -> tuple[str, Any, str, str]:
    """Return the type in a header, the type in Arrow, and Cypher for a cell and for its size."""
    if vector := re.fullmatch(r"VECTOR<(\w+)>\((\d+)\)", type):
        word, arrow = _COORDINATES[vector[1]]
        function = "toFloatList" if pa.types.is_floating(arrow) else "toIntegerList"
        header = f"vector{{coordinateType:{word},dimensions:{vector[2]}}}"
        return header, pa.list_(arrow), f"{function}({value})", f"8 * size({value})"
    item = type.removeprefix("LIST<").removesuffix(">") if type.startswith("LIST<") else type
    if item not in _TYPES:
        advice = (
            "make its numbers floats with toFloatList()"
            if item == "INTEGER | FLOAT"
            else "return its parts instead"
        )
        raise ValueError(f"{quoted_name(key)} is a {type}, which no column holds exactly: {advice}")
    word, arrow = _TYPES[item]
    is_list = item != type
    is_text = arrow is None or not fits or (is_list and pa.types.is_temporal(arrow))
    item_bytes = _BYTE_ARRAY_BYTES if item == "BYTES" else 64 if is_text else 8
    # The import reads a point as the map between its parentheses.
    text = "btrim(substring(toString({}), 5), '()')" if item == "POINT" else "toString({})"
    if not is_list:
        size = f"size({value})" if item == "STRING" else str(item_bytes)
        if is_text:
            return word, pa.string(), text.format(value), size
        return word, arrow, value, size
    size = f"{item_bytes} * size({value})"
    if item == "STRING":
        size = f"reduce(total = 0, item IN {value} | total + 8 + coalesce(size(item), 0))"
    if is_text:
        return (
            f"{word}[]",
            pa.list_(pa.string()),
            f"[item IN {value} | {text.format('item')}]",
            size,
        )
    return f"{word}[]", pa.list_(arrow), value, size
