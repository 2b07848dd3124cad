"""Procedure declarations and their signatures.

A signature looks like ``name(argument = default :: TYPE, ...) :: (column :: TYPE, ...)``.
"""

import re
from typing import Literal

import msgspec

__all__ = ["Field", "Mode", "Procedure", "parse_signature"]

Mode = Literal["READ", "DBMS", "WRITE", "SCHEMA"]

_NAME = r"(?:\w+|`(?:[^`]|``)+`)"
_SIGNATURE = re.compile(
    rf"\s*(?P<name>{_NAME}(?:\.{_NAME})*)\s*\((?P<arguments>.*?)\)\s*::\s*(?:\((?P<columns>.*?)\)|VOID)\s*",
    re.DOTALL,
)
_FIELD = re.compile(
    rf"\s*(?P<name>{_NAME})\s*(?:=\s*(?P<default>'[^']*'|[-\w.{{}}[\]]+)\s*)?::\s*(?P<type>[^,=]+?)\s*"
)


class Field(msgspec.Struct, frozen=True):
    """An argument or a column. ``default`` is a Cypher literal, or None if the argument must be given."""

    name: str
    type: str
    default: str | None = None

    @property
    def written(self) -> str:
        default = "" if self.default is None else f" = {self.default}"
        return f"{self.name}{default} :: {self.type}"


class Procedure(msgspec.Struct, frozen=True):
    """The declaration of a procedure. ``crates/exec/src/interface/procedure.rs`` explains the fields."""

    name: str
    arguments: tuple[Field, ...]
    columns: tuple[Field, ...]
    description: str
    mode: Mode = "READ"
    privileges: tuple[str, ...] = ()
    is_deterministic: bool = False
    commits: bool = False
    is_internal: bool = False
    is_built_in_query: bool = False
    #: Whether it builds a graph projection.
    projects_graph: bool = False
    is_function: bool = False

    @property
    def is_write(self) -> bool:
        """Whether the procedure changes data or the schema."""
        return self.mode in ("WRITE", "SCHEMA")

    @property
    def column_names(self) -> list[str]:
        return [column.name for column in self.columns]

    @property
    def required(self) -> int:
        """The number of arguments that must be given."""
        return sum(argument.default is None for argument in self.arguments)

    @property
    def signature(self) -> str:
        arguments = ", ".join(argument.written for argument in self.arguments)
        columns = ", ".join(column.written for column in self.columns)
        return f"{self.name}({arguments})" + (f" :: ({columns})" if columns else "")


def parse_signature(text: str) -> tuple[str, tuple[Field, ...], tuple[Field, ...]]:
    """Splits a signature into the name, the arguments and the columns. ``VOID`` means that there are no columns.

    Raises: ValueError: the text is not a signature.
    """
    found = _SIGNATURE.fullmatch(text)
    if found is None:
        raise ValueError(
            f"`{text}` is not a valid signature: write name(argument :: TYPE, ...) :: (column :: TYPE, ...)"
        )
    arguments = tuple(
        Field(_unquote(field["name"]), field["type"], field["default"])
        for field in _fields(text, found["arguments"])
    )
    columns = tuple(
        Field(_unquote(field["name"]), field["type"])
        for field in _fields(text, found["columns"] or "")
    )
    for names in ([argument.name for argument in arguments], [column.name for column in columns]):
        if len(set(names)) < len(names):
            raise ValueError(f"`{text}` uses a name twice")
    return re.sub(r"\s", "", found["name"]), arguments, columns


def _fields(text: str, part: str) -> list[re.Match[str]]:
    found = [_FIELD.fullmatch(piece) for piece in part.split(",")] if part.strip() else []
    if None in found:
        raise ValueError(
            f"`{text}` is not a valid signature: `{part}` is not a list of name :: TYPE"
        )
    return [field for field in found if field is not None]


def _unquote(name: str) -> str:
    return name[1:-1].replace("``", "`") if name.startswith("`") else name
