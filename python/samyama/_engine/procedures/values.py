"""Checks the values that the code of a user returns. The planner trusts the types that a procedure has declared."""

from __future__ import annotations

import datetime as dt
from collections.abc import Mapping
from typing import Any
from uuid import UUID

from samyama._engine.procedures.context import ProcedureError
from samyama.types import Duration, Node, Path, Point, Relationship, Temporal, Vector

__all__ = ["CLASSES", "ValueChecker"]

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
#: One row, or the parameters of one query, may have this size. The node converts them before it can count their memory.
ROW_BYTES_MAX = 32 << 20
_VALUE_BYTES = 32


class ValueChecker:
    """Checks one row, or the parameters of one query."""

    def __init__(self, database_uuid: str) -> None:
        self._database_uuid = database_uuid
        #: About the memory that the checked values take in the engine, where no part is shared.
        self.size_bytes = 0

    def checked(self, value: Any, wanted: str = "ANY") -> object:
        """Returns a value of a type of Cypher, made of exactly the classes that the engine reads.

        The numbers and arrays of NumPy and PyTorch become those of Python, and an integer a float if that is wanted.

        Raises: ProcedureError: the value has another type, is too large, or has an entity of another database.
        """
        kind = type(value)
        self.size_bytes += _VALUE_BYTES + (len(value) if kind in (str, bytes) else 0)
        self.size_bytes += 8 * len(value.coordinates) if kind is Vector else 0
        if self.size_bytes > ROW_BYTES_MAX:
            raise ProcedureError(
                f"it has given more than {ROW_BYTES_MAX >> 20} MiB in one row or query"
            )
        own = _TEMPORALS.get(value.kind, "ANY") if kind is Temporal else _EXACT.get(kind)
        if own in ("NODE", "RELATIONSHIP", "PATH"):
            self._check_entities([*value.nodes, *value.relationships] if own == "PATH" else [value])
        if value is None or (own is not None and wanted in (own, "ANY")):
            return value
        if own == "INTEGER" and wanted == "FLOAT":
            return float(value)
        # NumPy makes integers of times that Python cannot hold, also in the fields of a record.
        may_have_times = getattr(getattr(value, "dtype", None), "kind", "") in ("m", "M", "V")
        if own is None and not may_have_times:
            # A `longdouble` stays one, because Python has no float of that precision.
            if hasattr(value, "tolist") and type(plain := value.tolist()) is not kind:
                return self.checked(plain, wanted)
            if isinstance(value, list | tuple) and (wanted == "ANY" or wanted.startswith("LIST<")):
                item_type = wanted.removeprefix("LIST<").removesuffix(">")
                return [self.checked(item, item_type) for item in value]
            if isinstance(value, Mapping) and wanted in ("ANY", "MAP"):
                return {
                    self.checked(key, "STRING"): self.checked(item) for key, item in value.items()
                }
        what = "a value of Cypher" if wanted == "ANY" else wanted
        raise ProcedureError(f"it has given a {kind.__name__} where {what} is needed")

    def _check_entities(self, entities: list[Node | Relationship]) -> None:
        """The engine gets only the id, which in another database would name something else."""
        self.size_bytes += _VALUE_BYTES * len(entities)
        for one in entities:
            if one.id < 0 or not one.element_id.endswith(f":{self._database_uuid}:{one.id}"):
                raise ProcedureError(
                    f"it has given {one.element_id}, which is not stored in this database"
                )
