"""Creates an embedded database from DataFrames, with the importer of ``samyama import``."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pyarrow as pa

from samyama._transfer.errors import BadInput
from samyama._transfer.importer.files import Dialect, reading
from samyama._transfer.importer.groups import FileGroup, table_group
from samyama._transfer.importer.header import is_ignored
from samyama._transfer.importer.rejects import Rejects
from samyama._transfer.importer.source import FileSource
from samyama._transfer.snapshot_sink import NewDirectory
from samyama._values.tables import as_table

__all__ = ["import_tables"]


def import_tables(
    path: str | os.PathLike[str],
    nodes: Mapping[str, object],
    relationships: Mapping[str, object] | None = None,
) -> None:
    """Create a new data directory from tables, bypassing queries and transactions. It appears atomically.

    A table is a pandas or polars DataFrame, or anything else that pyarrow can read. Its column names are a header of
    ``samyama import``, such as ``id:ID``, ``:START_ID`` and ``:END_ID``. A column of Python objects must have one
    type.

    Args:
        path: the new directory. Open it afterwards with :func:`samyama.open`.
        nodes: tables by label. Separate several labels with colons.
        relationships: tables by relationship type.

    Raises:
        FileExistsError: the path exists.
        CheckFailed: a column or row is invalid, for example because of a duplicate id or a missing node.

    Examples:
        >>> import pyarrow
        >>> from samyama.tables import import_tables
        >>> import_tables("people", {"Person": pyarrow.table({"name:ID": ["Ada", "Charles"]})})
        >>> with samyama.open("people") as people:
        ...     people.execute("MATCH (p:Person) RETURN count(p)").value()
        [2]
    """
    sink = NewDirectory(Path(path).expanduser())
    groups = [_group(labels, table, of_nodes=True) for labels, table in nodes.items()]
    groups += [_group(name, table, of_nodes=False) for name, table in (relationships or {}).items()]
    sink.write(FileSource(groups, Dialect(), Rejects()), lambda _: None)


def _group(names: str, source: Any, *, of_nodes: bool) -> FileGroup:
    name = Path(f"{'nodes' if of_nodes else 'relationships'}[{names!r}]")
    with reading(name):
        try:
            table = as_table(pa, source, is_ignored=is_ignored)
        except (TypeError, ValueError) as error:
            raise BadInput(str(error)) from None
        return table_group(names, table, name, of_nodes=of_nodes)
