"""Writes an export: one Parquet file per label set and per relationship type, and a manifest."""

import re
from collections.abc import Iterator
from pathlib import Path

import pyarrow.parquet

from samyama._base.directory import create_durable, staged_directory, sync_directory
from samyama._transfer.backup.logical import Header
from samyama._transfer.graph_source import LATEST_TRANSACTION, GraphSource
from samyama._transfer.parquet.manifest import MANIFEST, File, Manifest, Property, checksum, encode
from samyama._transfer.parquet.table import Table
from samyama._transfer.pipeline import Progress
from samyama._transfer.selection import name_pattern

__all__ = ["ParquetSink"]

_FOLDERS = ("nodes", "relationships")
_NAME_CHARACTERS_MAX = 100


class ParquetSink:
    """A new directory, which appears atomically."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def write(self, source: GraphSource, progress: Progress) -> Manifest:
        """Raises: FileExistsError: the directory exists. ValueError: no column type can hold a value."""
        header, size = Header.of(source), source.size
        schema = [{kind: text} for kind, text in source.schema]
        [latest] = source.transaction.run(LATEST_TRANSACTION).value()
        with staged_directory(self._path) as directory:
            for folder in _FOLDERS:
                (directory / folder).mkdir(0o700)
            files = list(_write_files(source, directory, progress))
            assert sum(file.rows for file in files) == size, "each entity is in exactly one file"
            manifest = Manifest(header.created, header.program, latest, schema, files)
            with create_durable(directory / MANIFEST) as file:
                file.write(encode(manifest))
            for folder in _FOLDERS:
                sync_directory(directory / folder)
        return manifest


def _write_files(source: GraphSource, directory: Path, progress: Progress) -> Iterator[File]:
    done, paths = 0, set[str]()
    for names, selection in source.groups():
        assert selection.of != "query", "a group consists of entities"
        path, rows = _unique_path(selection.of, names, paths), 0
        try:
            table = Table.infer(source.transaction, selection)
        except ValueError as error:
            pattern = name_pattern(names) or "without labels"
            raise ValueError(f"cannot export {selection.of} {pattern}: property {error}") from None
        with (
            create_durable(directory / path) as file,
            pyarrow.parquet.ParquetWriter(file, table.schema) as writer,
        ):
            for batch in source.arrow_batches(table):
                writer.write_table(batch)
                rows += len(batch)
                progress(f"{done + rows:,} of {source.size:,} nodes and relationships: {path}")
        done += rows
        properties = {
            column.name: Property(column.key, column.header_type)
            for column in table.columns
            if column.key is not None
        }
        yield File(path, selection.of, names, rows, checksum(directory / path), properties)


def _unique_path(folder: str, names: list[str], used: set[str]) -> str:
    """Choose a file name, and add it to ``used`` in lower case, because some file systems ignore case."""
    # Spark skips files whose names start with an underscore or a dot.
    words = [re.sub(r"\W", "_", name, flags=re.ASCII).lstrip("_") for name in names]
    stem = "+".join(filter(None, words))[:_NAME_CHARACTERS_MAX] or "unnamed"
    path = f"{folder}/{stem}.parquet"
    if path.lower() in used:
        path = f"{folder}/{stem}-{len(used)}.parquet"
    used.add(path.lower())
    return path
