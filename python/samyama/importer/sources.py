"""Decides what each column of the files is used for, and which keys find nodes."""

from __future__ import annotations

import glob
from dataclasses import dataclass, field, replace
from pathlib import Path

from samyama.importer.files import Dialect, about, is_csv, read_header
from samyama.importer.header import BadInput, Field, parse_header

__all__ = ["Source", "connect", "parse_source"]


@dataclass
class Source:
    """Files with the same columns. The first one has the header."""

    of_nodes: bool
    #: The labels of all nodes, or the type of the relationships that name none.
    names: list[str]
    paths: list[Path]
    fields: list[Field]
    #: The columns with keys, each as its position and the number of its ID space. :func:`connect` finds them.
    keys: list[tuple[int, int]] = field(default_factory=list)

    def position(self, *roles: str) -> int | None:
        return next((at for at, one in enumerate(self.fields) if one.role in roles), None)


def parse_source(argument: str, dialect: Dialect, *, of_nodes: bool) -> Source:
    """Parse ``[Label:Label=]file,file`` or ``[TYPE=]file,file``, and read the header. Raises: BadInput."""
    prefix, equals, listed = argument.partition("=")
    if not equals or "/" in prefix:
        prefix, listed = "", argument
    paths = []
    for pattern in listed.split(","):
        found = [pattern] if Path(pattern).is_file() else sorted(glob.glob(pattern))
        if not found or not all(Path(name).is_file() for name in found):
            raise BadInput(f"{pattern}: there is no such regular file")
        paths += [Path(name) for name in found]
    _check_same_columns([path for path in paths if not is_csv(path)], dialect)
    with about(paths[0]):
        fields = parse_header(read_header(paths[0], dialect), of_nodes=of_nodes)
        names = [*(prefix.split(":") if of_nodes else [prefix]), *(one.label for one in fields)]
        source = Source(of_nodes, [name for name in names if name], paths, fields)
        if not of_nodes and not prefix and source.position("type") is None:
            raise BadInput("the relationships have no type: add a :TYPE column, or write TYPE=file")
    at = source.position("id")
    if at is not None and fields[at].kind is None and dialect.id_type == "integer":
        fields[at] = replace(fields[at], kind="integer")
    return source


def _check_same_columns(paths: list[Path], dialect: Dialect) -> None:
    """Columns are matched by position, so another order would silently swap properties."""
    first = None
    for path in paths:
        with about(path):
            names = read_header(path, dialect)
            first = first or names
            if names != first:
                raise BadInput(f"it has the columns {names}, and {paths[0]} has {first}")


def connect(nodes: list[Source], relationships: list[Source]) -> int:
    """Fill in the keys of all sources, and return the number of ID spaces. Raises: BadInput."""
    spaces: dict[str, list[tuple[Source, int]]] = {}
    for source in nodes:
        if (at := source.position("id")) is not None:
            spaces.setdefault(source.fields[at].space, []).append((source, at))
    for source in relationships:
        for role in ("start_id", "end_id"):
            at = [one.role for one in source.fields].index(role)
            end = source.fields[at]
            if end.space not in spaces:
                spaces[end.space] = _property_columns(nodes, end.space)
            if not spaces[end.space]:
                raise BadInput(
                    f"{source.paths[0]}: `{end.text}` names neither the ID space of a file of nodes,"
                    " nor a property in the form Label.property"
                )
            if all(owner.fields[column].kind == "integer" for owner, column in spaces[end.space]):
                source.fields[at] = replace(end, kind="integer")
            source.keys.append((at, list(spaces).index(end.space)))
    for number, columns in enumerate(spaces.values()):
        for source, at in columns:
            source.keys.append((at, number))
    return len(spaces)


def _property_columns(nodes: list[Source], space: str) -> list[tuple[Source, int]]:
    """Return the columns that ``Person.email`` means. ``Person`` is the label or the ID space of whole files."""
    owner, _, name = space.partition(".")
    return [
        (source, at)
        for source in nodes
        if owner in (*source.names, *(one.space for one in source.fields if one.role == "id"))
        for at, one in enumerate(source.fields)
        if name and one.name == name
    ]
