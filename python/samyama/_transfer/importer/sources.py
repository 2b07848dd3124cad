"""Decides what each column of the files is used for, and which keys find nodes."""

from __future__ import annotations

import glob
from dataclasses import dataclass, field, replace
from pathlib import Path

from samyama._transfer.importer.files import (
    Dialect,
    about,
    first_lines,
    is_csv,
    read_header,
    split_line,
)
from samyama._transfer.importer.header import BadInput, Field, parse_header

__all__ = ["Key", "Source", "connect", "parse_source"]

#: Between the parts of a composite id, so that (a, bc) and (ab, c) are different ids.
_UNIT_SEPARATOR = b"\x1f"


@dataclass(frozen=True)
class Key:
    """Columns whose values, joined by ``separator``, stand for a node."""

    columns: tuple[int, ...]
    #: The number of the engine's index in which the value is entered or looked up.
    index: int
    #: Whether each node must have a value of its own.
    is_id: bool = False
    separator: bytes = _UNIT_SEPARATOR


@dataclass
class Source:
    """Files with the same columns. The first one has the header."""

    of_nodes: bool
    #: The labels of all nodes, or the type of the relationships that name none.
    names: list[str]
    paths: list[Path]
    fields: list[Field]
    #: The name of the column of each field, in files that are not CSV. None: they are matched by position.
    columns: list[str] | None = None
    #: :func:`connect` finds them. For relationships, the key of the start and that of the end.
    keys: list[Key] = field(default_factory=list)

    def positions(self, *roles: str) -> tuple[int, ...]:
        return tuple(at for at, one in enumerate(self.fields) if one.role in roles)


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
    with about(paths[0]):
        header = read_header(paths[0], dialect)
        fields = parse_header(header, of_nodes=of_nodes)
        names = [*(prefix.split(":") if of_nodes else [prefix]), *(one.label for one in fields)]
        source = Source(of_nodes, [name for name in names if name], paths, fields)
        if not of_nodes and not prefix and not source.positions("type"):
            raise BadInput("the relationships have no type: add a :TYPE column, or write TYPE=file")
    _check_no_second_header(paths[1:], header, dialect)
    _match_columns(source, dialect)
    for at in source.positions("id"):
        if fields[at].kind is None and dialect.id_type == "integer":
            fields[at] = replace(fields[at], kind="integer")
    return source


def _check_no_second_header(paths: list[Path], header: list[str], dialect: Dialect) -> None:
    """A header in a later file would become a node. A single word may also be a value, so it is let through."""
    for path in filter(is_csv, paths) if len(header) > 1 or ":" in header[0] else ():
        with about(path):
            line = b"".join(first_lines(path)[:1]).decode(errors="replace")
            if line.replace(dialect.quote, "") == dialect.delimiter.join(header):
                raise BadInput("line 1 repeats the header, which only the first file may have")


def _match_columns(source: Source, dialect: Dialect) -> None:
    """Decide which column of the Parquet and Arrow files belongs to which field. Raises: BadInput."""
    columns = {}
    for path in source.paths:
        if not is_csv(path):
            with about(path):
                columns[path] = read_header(path, dialect)
    if columns and is_csv(source.paths[0]):
        with about(source.paths[0]):
            source.columns = _column_names(source, dialect)
    for path, names in columns.items():
        with about(path):
            if source.columns is None:
                _check_positions(source, names, next(iter(columns.items())))
            elif wrong := [name for name in source.columns if names.count(name) != 1]:
                raise BadInput(
                    f"line 2 of {source.paths[0]} needs one column `{wrong[0]}`, and there are {names}"
                )
    if source.columns is not None:
        source.paths = source.paths[1:]


def _column_names(source: Source, dialect: Dialect) -> list[str] | None:
    """Return the second line of a header file. As for neo4j-admin, it names the column of each field."""
    lines = [(n, line) for n, line in enumerate(first_lines(source.paths[0]), 1) if line.strip()]
    if len(lines) == 1:
        return None
    if len(lines) > 2 or any(map(is_csv, source.paths[1:])):
        raise BadInput(
            f"line {lines[-1][0]}: the header of Parquet or Arrow files has no rows, only perhaps a second line"
            " with the names of their columns; give rows of CSV with an option of their own"
        )
    number, line = lines[1]
    names = split_line(line, number, dialect)
    if len(names) != len(source.fields):
        raise BadInput(
            f"line {number} names {len(names)} columns, and the header has {len(source.fields)} fields"
        )
    return names


def _check_positions(source: Source, names: list[str], first: tuple[Path, list[str]]) -> None:
    """Columns are matched by position, so another order would silently swap properties."""
    if names != first[1]:
        raise BadInput(f"it has the columns {names}, and {first[0]} has {first[1]}")
    for one, name in zip(source.fields, names, strict=False):
        if one.name in names and one.name != name and one.text != name:
            raise BadInput(
                f"its column `{name}` would become `{one.text}`, although it has a column `{one.name}`;"
                f" name the column of each field in a second line of {source.paths[0]}"
            )


def connect(nodes: list[Source], relationships: list[Source]) -> int:
    """Fill in the keys of all sources, and return the number of indexes that they need. Raises: BadInput.

    An ID space has one index. A space with composite ids gets a second one if relationships name its nodes by one
    column, which then holds the parts of an id without a separator, as for neo4j-admin 5.
    """
    spaces: dict[str, list[tuple[Source, tuple[int, ...]]]] = {}
    for source in nodes:
        if columns := source.positions("id"):
            spaces.setdefault(source.fields[columns[0]].space, []).append((source, columns))
    indexes: dict[tuple[str, bytes], int] = {}

    def index_of(space: str, separator: bytes, *, is_id: bool = False) -> int:
        if (space, separator) not in indexes:
            index = indexes[space, separator] = len(indexes)
            for owner, columns in spaces[space]:
                owner.keys.append(Key(columns, index, is_id, separator))
        return indexes[space, separator]

    for space in spaces:
        index_of(space, _UNIT_SEPARATOR, is_id=True)
    for source in relationships:
        for columns in (source.positions("start_id"), source.positions("end_id")):
            end = source.fields[columns[0]]
            if end.space not in spaces:
                spaces[end.space] = _property_columns(nodes, end.space)
            widths = {len(own) for _, own in spaces[end.space]}
            if not widths:
                raise BadInput(
                    f"{source.paths[0]}: `{end.text}` names neither the ID space of a file of nodes,"
                    " nor a property in the form Label.property"
                )
            if len(columns) not in (1, *widths):
                raise BadInput(
                    f"{source.paths[0]}: `{end.text}` has {len(columns)} columns,"
                    f" and the ids of the nodes have {max(widths)}"
                )
            kinds = {owner.fields[own[0]].kind for owner, own in spaces[end.space]}
            if widths == {1} and kinds == {"integer"}:
                source.fields[columns[0]] = replace(end, kind="integer")
            is_concatenated = len(columns) == 1 and widths != {1}
            source.keys.append(
                Key(columns, index_of(end.space, b"" if is_concatenated else _UNIT_SEPARATOR))
            )
    return len(indexes)


def _property_columns(nodes: list[Source], space: str) -> list[tuple[Source, tuple[int, ...]]]:
    """Return the columns that ``Person.email`` means. ``Person`` is the label or the ID space of whole files."""
    owner, _, name = space.partition(".")
    return [
        (source, (at,))
        for source in nodes
        if owner in (*source.names, *(one.space for one in source.fields if one.role == "id"))
        for at, one in enumerate(source.fields)
        if name and one.name == name
    ]
