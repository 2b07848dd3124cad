"""Decides what each column of the files is used for, and which keys find nodes."""

from __future__ import annotations

import glob
from dataclasses import dataclass, field, replace
from pathlib import Path

from samyama.importer.files import Dialect, about, first_lines, is_csv, read_header, split_line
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
    #: The name of the column of each field, in files that are not CSV. None: they are matched by position.
    columns: list[str] | None = None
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
    with about(paths[0]):
        header = read_header(paths[0], dialect)
        fields = parse_header(header, of_nodes=of_nodes)
        names = [*(prefix.split(":") if of_nodes else [prefix]), *(one.label for one in fields)]
        source = Source(of_nodes, [name for name in names if name], paths, fields)
        if not of_nodes and not prefix and source.position("type") is None:
            raise BadInput("the relationships have no type: add a :TYPE column, or write TYPE=file")
    _check_no_second_header(paths[1:], header, dialect)
    _match_columns(source, dialect)
    at = source.position("id")
    if at is not None and fields[at].kind is None and dialect.id_type == "integer":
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
