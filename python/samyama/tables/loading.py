"""Lets ``samyama import`` read an export. The manifest takes the place of the headers, which cannot name every key."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from samyama._transfer.importer.encoder import Seed
from samyama._transfer.importer.files import Dialect, about, read_header
from samyama._transfer.importer.header import BadInput, Field, parse_header
from samyama._transfer.importer.sources import Source
from samyama.tables.manifest import File, Manifest, checksum

__all__ = ["check_counts", "sources_of"]

#: The labels and the type are taken from the manifest.
_ROLES = {
    "nodes": {":ID": "id", ":LABEL": "ignore"},
    "relationships": {":START_ID": "start_id", ":END_ID": "end_id", ":TYPE": "ignore"},
}


def sources_of(
    directory: Path, manifest: Manifest, progress: Callable[[str], None]
) -> list[Source]:
    """Check all files of an export, and return them as sources. Raises: BadInput."""
    sources = []
    for file in manifest.files:
        progress(f"checking {file.path}")
        path = directory / file.path
        with about(path):
            if not path.is_file() or checksum(path) != file.sha256:
                raise BadInput("it is missing, or is not as it was exported; copy the export again")
            fields = _fields(file, read_header(path, Dialect()))
        sources.append(Source(file.of == "nodes", file.names, [path], fields))
    return sources


def _fields(file: File, columns: list[str]) -> list[Field]:
    roles = _ROLES[file.of]
    if columns != [*roles, *file.properties]:
        raise BadInput(f"it has the columns {columns}, which are not those in the manifest")
    fields = [Field(name, "", role) for name, role in roles.items()]
    for name, one in file.properties.items():
        [field] = parse_header([f"key:{one.type}" if one.type else "key"], of_nodes=True)
        fields.append(replace(field, text=name, name=one.key))
    return fields


def check_counts(manifest: Manifest, seed: Seed) -> None:
    """Raises: BadInput: the seed has other numbers of nodes and relationships than the manifest."""
    for of, count in (("nodes", seed.nodes), ("relationships", seed.relationships)):
        if count != manifest.count(of):
            raise BadInput(
                f"the files have {count:,} {of}, and the manifest {manifest.count(of):,}"
            )
