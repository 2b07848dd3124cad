"""Parses ``--nodes`` and ``--relationships``, and resolves the keys by which relationships refer to nodes."""

import glob
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from samyama._transfer.errors import BadInput
from samyama._transfer.importer.files import (
    Dialect,
    first_lines,
    is_csv,
    read_header,
    reading,
    split_line,
)
from samyama._transfer.importer.header import Field, parse_header

__all__ = ["Key", "FileGroup", "assign_keys", "parse_group", "table_group"]

#: Between the parts of a composite id, so that (a, bc) and (ab, c) are different ids.
_UNIT_SEPARATOR = b"\x1f"


@dataclass(frozen=True)
class Key:
    """Columns whose values, joined by ``separator``, identify a node."""

    columns: tuple[int, ...]
    #: The number of the engine's index in which the value is inserted or looked up.
    index: int
    #: Whether each node must have a unique value.
    is_id: bool = False
    separator: bytes = _UNIT_SEPARATOR


@dataclass
class FileGroup:
    """Files with the same columns. The first one has the header."""

    of_nodes: bool
    #: The labels of all nodes, or the default relationship type.
    names: list[str]
    paths: list[Path]
    fields: list[Field]
    #: The name of the column of each field, in files that are not CSV. None: they are matched by position.
    columns: list[str] | None = None
    #: Set by :func:`assign_keys`. Relationships have two: start and end.
    keys: list[Key] = field(default_factory=list)
    #: An Arrow table to read instead of files. ``paths`` then only has its name, for errors.
    table: Any = None

    def positions(self, *roles: str) -> tuple[int, ...]:
        return tuple(at for at, column in enumerate(self.fields) if column.role in roles)


def parse_group(argument: str, dialect: Dialect, *, of_nodes: bool) -> FileGroup:
    """Parse ``[Label:Label=]file,file`` or ``[TYPE=]file,file``, and read the header. Raises: BadInput."""
    prefix, equals, listed = argument.partition("=")
    if not equals or "/" in prefix:
        prefix, listed = "", argument
    paths = []
    for pattern in listed.split(","):
        found = [pattern] if Path(pattern).is_file() else sorted(glob.glob(pattern))
        if not found or not all(Path(name).is_file() for name in found):
            raise BadInput(f"{pattern}: no such regular file")
        paths += [Path(name) for name in found]
    with reading(paths[0]):
        header = read_header(paths[0], dialect)
        group = _new_group(prefix, paths, header, of_nodes=of_nodes)
    _check_no_second_header(paths[1:], header, dialect)
    _match_columns(group, dialect)
    for at in group.positions("id"):
        if group.fields[at].kind is None and dialect.id_type == "integer":
            group.fields[at] = replace(group.fields[at], kind="integer")
    return group


def table_group(names: str, table: Any, path: Path, *, of_nodes: bool) -> FileGroup:
    """Return the group of an Arrow table, whose column names are the header. Raises: BadInput."""
    return replace(_new_group(names, [path], table.column_names, of_nodes=of_nodes), table=table)


def _new_group(prefix: str, paths: list[Path], header: list[str], *, of_nodes: bool) -> FileGroup:
    fields = parse_header(header, of_nodes=of_nodes)
    names = [*(prefix.split(":") if of_nodes else [prefix]), *(column.label for column in fields)]
    group = FileGroup(of_nodes, [name for name in names if name], paths, fields)
    if not of_nodes and not prefix and not group.positions("type"):
        raise BadInput("the relationships have no type: add a :TYPE column, or write TYPE=file")
    return group


def _check_no_second_header(paths: list[Path], header: list[str], dialect: Dialect) -> None:
    """A header in a later file would become a node. A single word may also be a value, so it is accepted."""
    for path in filter(is_csv, paths) if len(header) > 1 or ":" in header[0] else ():
        with reading(path):
            line = b"".join(first_lines(path)[:1]).decode(errors="replace")
            if line.replace(dialect.quote, "") == dialect.delimiter.join(header):
                raise BadInput("line 1 repeats the header, which only the first file may have")


def _match_columns(group: FileGroup, dialect: Dialect) -> None:
    """Decide which column of the Parquet and Arrow files belongs to which field. Raises: BadInput."""
    columns = {}
    for path in group.paths:
        if not is_csv(path):
            with reading(path):
                columns[path] = read_header(path, dialect)
    if columns and is_csv(group.paths[0]):
        with reading(group.paths[0]):
            group.columns = _column_names(group, dialect)
    for path, names in columns.items():
        with reading(path):
            if group.columns is None:
                _check_positions(group, names, next(iter(columns.items())))
            elif wrong := [name for name in group.columns if names.count(name) != 1]:
                raise BadInput(
                    f"line 2 of {group.paths[0]} requires exactly one column `{wrong[0]}`, got {names}"
                )
    if group.columns is not None:
        group.paths = group.paths[1:]


def _column_names(group: FileGroup, dialect: Dialect) -> list[str] | None:
    """Return the second line of a header file. As in neo4j-admin, it names the column of each field."""
    lines = [(n, line) for n, line in enumerate(first_lines(group.paths[0]), 1) if line.strip()]
    if len(lines) == 1:
        return None
    if len(lines) > 2 or any(map(is_csv, group.paths[1:])):
        raise BadInput(
            f"line {lines[-1][0]}: a header file for Parquet or Arrow may only have a second line"
            " of column names; pass CSV rows in a separate --nodes or --relationships"
        )
    number, line = lines[1]
    names = split_line(line, number, dialect)
    if len(names) != len(group.fields):
        raise BadInput(
            f"line {number} names {len(names)} columns, but the header has {len(group.fields)} fields"
        )
    return names


def _check_positions(group: FileGroup, names: list[str], first: tuple[Path, list[str]]) -> None:
    """Columns are matched by position, so another order would silently swap properties."""
    if names != first[1]:
        raise BadInput(f"expected the columns {first[1]}, as in {first[0]}, got {names}")
    for column, name in zip(group.fields, names, strict=False):
        if column.name in names and column.name != name and column.text != name:
            raise BadInput(
                f"column `{name}` would become `{column.text}`, although there is a column `{column.name}`;"
                f" name the column of each field in a second line of {group.paths[0]}"
            )


def assign_keys(nodes: list[FileGroup], relationships: list[FileGroup]) -> int:
    """Fill in the keys of all groups, and return the number of indexes that they need. Raises: BadInput.

    An ID space has one index. A space with composite ids gets a second one if relationships name its nodes by one
    column, which then holds the parts of an id without a separator, as in neo4j-admin 5.
    """
    spaces: dict[str, list[tuple[FileGroup, tuple[int, ...]]]] = {}
    for group in nodes:
        if columns := group.positions("id"):
            spaces.setdefault(group.fields[columns[0]].space, []).append((group, columns))
    indexes: dict[tuple[str, bytes], int] = {}

    def index_of(space: str, separator: bytes, *, is_id: bool = False) -> int:
        if (space, separator) not in indexes:
            index = indexes[space, separator] = len(indexes)
            for owner, columns in spaces[space]:
                owner.keys.append(Key(columns, index, is_id, separator))
        return indexes[space, separator]

    for space in spaces:
        index_of(space, _UNIT_SEPARATOR, is_id=True)
    for group in relationships:
        for columns in (group.positions("start_id"), group.positions("end_id")):
            end = group.fields[columns[0]]
            if end.space not in spaces:
                spaces[end.space] = _property_columns(nodes, end.space)
            widths = {len(key) for _, key in spaces[end.space]}
            if not widths:
                raise BadInput(
                    f"{group.paths[0]}: `{end.text}` names neither the ID space of a file of nodes,"
                    " nor a property in the form Label.property"
                )
            if len(columns) not in (1, *widths):
                raise BadInput(
                    f"{group.paths[0]}: `{end.text}` has {len(columns)} columns,"
                    f" but the node ids have {max(widths)}"
                )
            kinds = {owner.fields[key[0]].kind for owner, key in spaces[end.space]}
            if widths == {1} and kinds == {"integer"}:
                group.fields[columns[0]] = replace(end, kind="integer")
            is_concatenated = len(columns) == 1 and widths != {1}
            group.keys.append(
                Key(columns, index_of(end.space, b"" if is_concatenated else _UNIT_SEPARATOR))
            )
    return len(indexes)


def _property_columns(
    nodes: list[FileGroup], space: str
) -> list[tuple[FileGroup, tuple[int, ...]]]:
    """Return the columns that ``Person.email`` means. ``Person`` is the label or the ID space of whole files."""
    owner, _, name = space.partition(".")
    return [
        (group, (at,))
        for group in nodes
        if owner
        in (*group.names, *(column.space for column in group.fields if column.role == "id"))
        for at, column in enumerate(group.fields)
        if name and column.name == name
    ]
