"""The field names of temporal values and points are case-insensitive, as in Neo4j."""

from collections.abc import Mapping
from typing import Any

from tests.support.reference.errors import fail

__all__ = ["canonical_fields"]

_CAMEL_CASE = {
    name.lower(): name
    for name in ("dayOfWeek", "dayOfQuarter", "ordinalDay", "epochSeconds", "epochMillis")
}


def canonical_fields(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The argument of a constructor, with its keys spelled as in the manual."""
    result = {_CAMEL_CASE.get(name.lower(), name.lower()): value for name, value in fields.items()}
    if len(result) < len(fields):
        fail("ArgumentError", "InvalidArgumentValue", "a field is given twice")
    return result
