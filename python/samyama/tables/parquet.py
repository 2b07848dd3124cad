"""Writes a database as Parquet files, through one read transaction: one file for each set of labels and each type."""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Literal

import pyarrow.parquet

from samyama._base.directory import create_private, make_private_directory, sync_directory
from samyama._base.escaping import quoted_name
from samyama._client.session import Session, Transaction
from samyama._transfer.backup.export import Export
from samyama.tables.manifest import MANIFEST, File, Manifest, Property, checksum, encode
from samyama.tables.selection import Selection, schema_of

__all__ = ["export_tables"]

_Of = Literal["nodes", "relationships"]
_NAME_CHARACTERS_MAX = 100


def export_tables(
    session: Session, target: Path, program: str, progress: Callable[[str], None]
) -> Manifest:
    """Write what ``session``, whose access mode must be READ, sees now. The directory appears complete or not at all.

    Raises:
        FileExistsError: the target exists.
        ValueError: the user may not see all of the database, or no column can hold a value.
    """
    if os.path.lexists(target):
        raise FileExistsError(f"{target} exists; give a directory to be made")
    with tempfile.TemporaryDirectory(".part", f"{target.name}.", target.parent) as parent:
        directory = Path(parent, "export")
        with session.begin_transaction() as transaction:
            manifest = _Exporter(transaction, directory, program, progress).write_files()
        with create_private(directory / MANIFEST) as file:
            file.write(encode(manifest))
            file.flush()
            os.fsync(file.fileno())
        for folder in (directory / "nodes", directory / "relationships", directory):
            sync_directory(folder)
        directory.rename(target)
    sync_directory(target.parent)
    return manifest


class _Exporter:
    def __init__(
        self,
        transaction: Transaction,
        directory: Path,
        program: str,
        progress: Callable[[str], None],
    ) -> None:
        self._transaction, self._directory, self._progress = transaction, directory, progress
        self._export = Export(transaction, program)
        self._written = 0
        #: In lower case, because some file systems ignore the case.
        self._paths: set[str] = set()

    def write_files(self) -> Manifest:
        export = self._export
        for folder in ("nodes", "relationships"):
            make_private_directory(self._directory / folder)
        files = [self._write(*table) for table in self._tables()]
        export.require_everything()
        latest = self._transaction.run("CALL samyama.history.range() YIELD latest").value()[0]
        manifest = Manifest(export.head.created, export.head.program, latest, export.schema, files)
        counts = manifest.count("nodes"), manifest.count("relationships")
        assert counts == (export.contents.nodes, export.contents.relationships), (
            "each entity is in exactly one file"
        )
        return manifest

    def _tables(self) -> Iterator[tuple[_Of, list[str], Selection]]:
        run = self._transaction.run
        for labels in sorted(map(sorted, run("MATCH (n) RETURN DISTINCT labels(n)").value())):
            exactly = Selection.of_nodes(labels).where(f"size(labels(e)) = {len(labels)}", {})
            yield "nodes", labels, exactly
        for type in sorted(run("MATCH ()-[r]->() RETURN DISTINCT type(r)").value()):
            yield "relationships", [type], Selection.of_relationships(type)

    def _path(self, of: _Of, names: list[str]) -> str:
        """Spark leaves out files whose names begin with an underscore or a dot."""
        words = [re.sub(r"\W", "_", name, flags=re.ASCII).lstrip("_") for name in names]
        stem = "+".join(filter(None, words))[:_NAME_CHARACTERS_MAX] or "unnamed"
        path = f"{of}/{stem}.parquet"
        if path.lower() in self._paths:
            path = f"{of}/{stem}-{len(self._paths)}.parquet"
        self._paths.add(path.lower())
        return path

    def _write(self, of: _Of, names: list[str], selection: Selection) -> File:
        path, transaction, before = self._path(of, names), self._transaction, self._written
        self._note(path)
        try:
            columns = selection.columns(transaction)
        except ValueError as error:
            pattern = "".join(f":{quoted_name(name)}" for name in names) or "without labels"
            raise ValueError(f"of the {of} {pattern}, the property {error}") from None
        with create_private(self._directory / path) as file:
            with pyarrow.parquet.ParquetWriter(file, schema_of(columns)) as writer:
                for ranges in selection.ranges(transaction, columns):
                    for ids in ranges:
                        table = selection.read(transaction, columns, ids)
                        self._export.require_everything()
                        writer.write_table(table)
                        self._written += len(table)
                        self._note(path)
            file.flush()
            os.fsync(file.fileno())
        properties = {
            one.name: Property(one.key, one.header_type) for one in columns if one.key is not None
        }
        rows = self._written - before
        return File(path, of, names, rows, checksum(self._directory / path), properties)

    def _note(self, path: str) -> None:
        total = self._export.contents.nodes + self._export.contents.relationships
        self._progress(f"{self._written:,} of {total:,} nodes and relationships: {path}")
