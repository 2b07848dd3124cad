"""Reads an export. Its manifest replaces the column headers, which cannot express every property key."""

from dataclasses import replace
from pathlib import Path
from typing import IO

from samyama._transfer.encoder import EncodedSeed
from samyama._transfer.errors import BadInput
from samyama._transfer.importer.files import Dialect, read_header, reading
from samyama._transfer.importer.groups import FileGroup
from samyama._transfer.importer.header import Field, parse_header
from samyama._transfer.importer.rejects import Rejects
from samyama._transfer.importer.source import FileSource
from samyama._transfer.parquet.manifest import File, checksum, read_manifest
from samyama._transfer.pipeline import Progress

__all__ = ["ParquetSource"]

#: Labels and types come from the manifest.
_ROLES = {
    "nodes": {":ID": "id", ":LABEL": "ignore"},
    "relationships": {":START_ID": "start_id", ":END_ID": "end_id", ":TYPE": "ignore"},
}


class ParquetSource:
    """A directory written by ``ParquetSink``. Raises: BadInput: it is corrupt or incomplete."""

    def __init__(self, directory: Path, rejects: Rejects) -> None:
        self._directory, self._rejects = directory, rejects
        self._manifest = read_manifest(directory)
        self.schema = self._manifest.statements()

    def encode(self, spool: IO[bytes], progress: Progress) -> EncodedSeed:
        groups = [self._verify(file, progress) for file in self._manifest.files]
        seed = FileSource(groups, Dialect(), self._rejects).encode(spool, progress)
        for kind, count in (("nodes", seed.nodes), ("relationships", seed.relationships)):
            if count != (expected := self._manifest.count(kind)):
                raise BadInput(
                    f"the manifest lists {expected:,} {kind}, but the files have {count:,}"
                )
        return seed

    def _verify(self, file: File, progress: Progress) -> FileGroup:
        progress(f"verifying {file.path}")
        path = self._directory / file.path
        with reading(path):
            if not path.is_file() or checksum(path) != file.sha256:
                raise BadInput("file is missing or corrupt; copy the export again")
            fields = _fields(file, read_header(path, Dialect()))
        return FileGroup(file.of == "nodes", file.names, [path], fields)


def _fields(file: File, columns: list[str]) -> list[Field]:
    roles = _ROLES[file.of]
    if columns != [*roles, *file.properties]:
        raise BadInput(f"columns {columns} do not match the manifest")
    fields = [Field(name, "", role) for name, role in roles.items()]
    for name, column in file.properties.items():
        [field] = parse_header([f"key:{column.type}" if column.type else "key"], of_nodes=True)
        fields.append(replace(field, text=name, name=column.key))
    return fields
