"""Validates values returned by user code, because the planner trusts a procedure's declared types."""

import datetime as dt
from collections.abc import Mapping
from typing import Any
from uuid import UUID

from samyama._base.nanoseconds import NanosecondDateTime, NanosecondTime
from samyama._engine.procedures.context import ProcedureError
from samyama._values.foreign import normalize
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
_EXACT |= {NanosecondDateTime: DATETIME, NanosecondTime: "ANY"}
_TEMPORALS = {"date": "DATE", "datetime": DATETIME, "local_datetime": DATETIME}
#: The size limit for one row or one query's parameters, which the node converts before it can account for them.
ROW_BYTES_MAX = 32 << 20
_VALUE_BYTES = 32


class ValueChecker:
    """Checks one row, or the parameters of one query."""

    def __init__(self, database_uuid: str) -> None:
        self._database_uuid = database_uuid
        #: The approximate size of the checked values in the engine, where nothing is shared.
        self.size_bytes = 0

    def convert(self, value: Any, expected_type: str = "ANY") -> object:
        """Returns the value as a Cypher value, using only the exact classes that the engine reads.

        Values of other libraries are converted like parameters. An integer becomes a float where one is expected.

        Raises: ProcedureError: the value has another type, is too large, or has an entity of another database.
        """
        kind = type(value)
        self.size_bytes += _VALUE_BYTES + (len(value) if kind in (str, bytes) else 0)
        self.size_bytes += 8 * len(value.coordinates) if kind is Vector else 0
        if self.size_bytes > ROW_BYTES_MAX:
            raise ProcedureError(
                f"it returned more than {ROW_BYTES_MAX >> 20} MiB in one row or query"
            )
        actual = _TEMPORALS.get(value.kind, "ANY") if kind is Temporal else _EXACT.get(kind)
        if actual in ("NODE", "RELATIONSHIP", "PATH"):
            self._check_entities(
                [*value.nodes, *value.relationships] if actual == "PATH" else [value]
            )
        if value is None or (actual is not None and expected_type in (actual, "ANY")):
            return value
        if actual == "INTEGER" and expected_type == "FLOAT":
            return float(value)
        if actual is None:
            if (plain := normalize(value)) is not value:
                return self.convert(plain, expected_type)
            if isinstance(value, list) and (
                expected_type == "ANY" or expected_type.startswith("LIST<")
            ):
                item_type = expected_type.removeprefix("LIST<").removesuffix(">")
                return [self.convert(item, item_type) for item in value]
            if isinstance(value, Mapping) and expected_type in ("ANY", "MAP"):
                return {
                    self.convert(key, "STRING"): self.convert(item) for key, item in value.items()
                }
        expected = "a Cypher value" if expected_type == "ANY" else expected_type
        raise ProcedureError(f"expected {expected}, got {kind.__name__}")

    def _check_entities(self, entities: list[Node | Relationship]) -> None:
        """The engine gets only the id, which in another database would name something else."""
        self.size_bytes += _VALUE_BYTES * len(entities)
        for entity in entities:
            if entity.id < 0 or not entity.element_id.endswith(
                f":{self._database_uuid}:{entity.id}"
            ):
                raise ProcedureError(
                    f"it returned {entity.element_id}, which is not stored in this database"
                )
