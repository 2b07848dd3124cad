"""Parses header fields in neo4j-admin's syntax: ``name:type(ID space){option: value}``."""

import re
from collections import Counter
from dataclasses import dataclass

from samyama._engine.admin.schema import VECTOR_DIMENSIONS_MAX
from samyama._transfer.errors import BadInput

__all__ = ["is_ignored", "Field", "parse_header"]

_ROLES = ("id", "start_id", "end_id", "label", "type", "ignore")
#: The engine's name for each header type.
_KINDS = {
    **dict.fromkeys(("int", "long", "short", "byte", "integer"), "integer"),
    **dict.fromkeys(("float", "double"), "float"),
    **dict.fromkeys(("string", "char"), "string"),
    **{name: name for name in ("boolean", "point", "duration", "date", "time", "datetime")},
    **{name: name for name in ("localtime", "localdatetime", "uuid")},
}
_OPTIONS = {
    "id": ("label", "id-type"),
    "point": ("crs",),
    "time": ("timezone",),
    "datetime": ("timezone",),
    "vector": ("coordinatetype", "dimensions"),
}
_COORDINATE_TYPES = {
    "byte": "INTEGER8",
    "short": "INTEGER16",
    "int": "INTEGER32",
    "long": "INTEGER64",
    "float": "FLOAT32",
    "double": "FLOAT64",
}
_FIELD = re.compile(r"([^{]*):(\w+)(\[\])?(?:\(([^)]*)\))?\s*(?:\{(.*)\})?")


@dataclass(frozen=True)
class Field:
    """The meaning of one column."""

    text: str
    #: The property key. Empty if the column is not stored.
    name: str
    role: str = "property"
    #: None keeps the file's column type, which is string for CSV.
    kind: str | None = None
    is_list: bool = False
    is_bytes: bool = False
    space: str = ""
    #: A label for all nodes of the file.
    label: str | None = None
    #: The default time zone or coordinate system.
    default: str | None = None
    #: For a vector, the type and the number of its coordinates.
    coordinate_type: str | None = None
    dimensions: int | None = None


def parse_header(texts: list[str], *, of_nodes: bool) -> list[Field]:
    """Parse and check a whole header. Raises: BadInput."""
    fields = [_parse_field(text.strip()) for text in texts]
    roles = Counter(field.role for field in fields)
    for role in ("start_id", "end_id", "type") if of_nodes else ("id", "label"):
        if roles[role]:
            raise BadInput(
                f"a file of {'nodes' if of_nodes else 'relationships'} cannot have :{role.upper()}"
            )
    if not of_nodes and not (roles["start_id"] and roles["end_id"]):
        raise BadInput(f"the header must have one :START_ID and one :END_ID, got {texts}")
    if roles["type"] > 1:
        raise BadInput("the header may have only one :TYPE")
    for role in ("id", "start_id", "end_id"):
        if len({field.space for field in fields if field.role == role}) > 1:
            raise BadInput(
                f"the :{role.upper()} columns form a composite key, and must name one ID space"
            )
    for name, count in Counter(field.name for field in fields).items():
        if name and count > 1:
            raise BadInput(f"the header names the property `{name}` more than once")
    return fields


def is_ignored(text: str) -> bool:
    return _parse_field(text).role == "ignore"


def _parse_field(text: str) -> Field:
    if ":" not in text:
        return Field(text, text, "property" if text else "ignore")
    found = _FIELD.fullmatch(text)
    if found is None:
        advice = (
            "put a field with several options in quotes" if "{" in text else "check --delimiter"
        )
        raise BadInput(f"`{text}` is not of the form name:type; {advice}")
    name, type_name, brackets, space, listed = found.groups("")
    if re.search(r":.*[,;|\t]", name):
        raise BadInput(f"`{text}` looks like several fields; check --delimiter")
    type_name = type_name.lower()
    pairs = [pair.partition(":") for pair in listed.split(",") if pair.strip()]
    options = {key.strip().lower(): value.strip(" '\"") for key, _, value in pairs}
    if unknown := options.keys() - _OPTIONS.get(type_name, ()):
        raise BadInput(f"`{text}`: the option `{min(unknown)}` is not supported here")
    if type_name in _ROLES:
        kind = _KINDS.get(options.get("id-type", "").lower())
        if "id-type" in options and kind not in ("string", "integer"):
            raise BadInput(f"`{text}`: id-type must be string, int or long")
        return Field(
            text,
            name if type_name == "id" else "",
            type_name,
            kind,
            space=space,
            label=options.get("label"),
        )
    if type_name not in (*_KINDS, "vector"):
        raise BadInput(
            f"`{text}`: unknown type `{type_name}`; expected one of {', '.join(_KINDS)}, vector"
        )
    if not name:
        raise BadInput(f"`{text}`: the property has no name")
    if type_name == "vector":
        return _vector_field(text, name, options, is_list=bool(brackets))
    default = options.get("crs") or options.get("timezone")
    is_bytes = type_name + brackets == "byte[]"
    return Field(
        text, name, "property", _KINDS[type_name], bool(brackets), is_bytes, default=default
    )


def _vector_field(text: str, name: str, options: dict[str, str], *, is_list: bool) -> Field:
    coordinate = options.get("coordinatetype", "").lower()
    dimensions = options.get("dimensions", "")
    if (
        is_list
        or coordinate not in _COORDINATE_TYPES
        or not re.fullmatch("[1-9][0-9]{0,3}", dimensions)
        or int(dimensions) > VECTOR_DIMENSIONS_MAX
    ):
        raise BadInput(
            f'`{text}`: write "{name}:vector{{coordinateType:float,dimensions:3}}", with the quotes;'
            f" coordinateType is one of {', '.join(_COORDINATE_TYPES)},"
            f" and dimensions is at most {VECTOR_DIMENSIONS_MAX}"
        )
    return Field(
        text,
        name,
        "property",
        _KINDS[coordinate],
        True,
        coordinate_type=_COORDINATE_TYPES[coordinate],
        dimensions=int(dimensions),
    )
