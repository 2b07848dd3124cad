"""Checks the values that the code of a user returns. The planner trusts the types that a procedure has declared."""

from __future__ import annotations

import datetime as dt
from collections.abc import Mapping
from typing import Any
from uuid import UUID

from samyama.procedures.context import ProcedureError
from samyama.types import Duration, Node, Path, Point, Relationship, Temporal, Vector

__all__ = ["CLASSES", "checked"]

DATETIME = "LOCAL DATETIME | ZONED DATETIME"
#: The classes of all values that are not built into Python, each with its type. Those with ANY cannot be type hints.
CLASSES: Mapping[type, str] = {
    Node: "NODE",
    Relationship: "RELATIONSHIP",
    Path: "PATH",
    Point: "POINT",
    Duration: "DURATION",
    dt.timedelta: "DURATION",
    dt.date: "DATE",
    dt.datetime: DATETIME,
    dt.time: "ANY",
    Temporal: "ANY",
    Vector: "ANY",
    UUID: "ANY",
}
_EXACT = {bool: "BOOLEAN", int: "INTEGER", float: "FLOAT", str: "STRING", bytes: "ANY", **CLASSES}
_TEMPORALS = {"date": "DATE", "datetime": DATETIME, "local_datetime": DATETIME}


def checked(database_uuid: str, value: Any, wanted: str = "ANY") -> object:
    """Returns a value of a type of Cypher, made of exactly the classes that the engine reads.

    The numbers and arrays of NumPy and PyTorch become those of Python, and an integer becomes a float if needed.

    Raises: ProcedureError: the value has another type, or has an entity that is not stored in this database.
    """
    own = _TEMPORALS.get(value.kind, "ANY") if type(value) is Temporal else _EXACT.get(type(value))
    if own in ("NODE", "RELATIONSHIP", "PATH"):
        # The engine gets only the id, which would name something else.
        for one in (*value.nodes, *value.relationships) if own == "PATH" else (value,):
            if one.id < 0 or not one.element_id.endswith(f":{database_uuid}:{one.id}"):
                raise ProcedureError(
                    f"it has given {one.element_id}, which is not stored in this database"
                )
    if value is None or (own is not None and wanted in (own, "ANY")):
        return value
    if own == "INTEGER" and wanted == "FLOAT":
        return float(value)
    if own is None:
        if hasattr(value, "tolist"):
            return checked(database_uuid, value.tolist(), wanted)
        if isinstance(value, list | tuple) and (wanted == "ANY" or wanted.startswith("LIST<")):
            item_type = wanted.removeprefix("LIST<").removesuffix(">")
            return [checked(database_uuid, item, item_type) for item in value]
        if isinstance(value, Mapping) and wanted in ("ANY", "MAP"):
            return {
                checked(database_uuid, key, "STRING"): checked(database_uuid, item)
                for key, item in value.items()
            }
    what = "a value of Cypher" if wanted == "ANY" else wanted
    raise ProcedureError(f"it has given a {type(value).__name__} where {what} is needed")
