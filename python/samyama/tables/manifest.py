"""The file that says what an export contains. ``docs/format/export.md`` describes it."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Literal

import msgspec

from samyama._transfer.backup.records import check_record
from samyama._transfer.importer.header import BadInput

__all__ = ["MANIFEST", "File", "Manifest", "Property", "checksum", "encode", "read_manifest"]

MANIFEST = "manifest.json"
VERSION = 1


class Property(msgspec.Struct, forbid_unknown_fields=True):
    """What a column means. ``type`` is that of a header, or None if the cells are the values."""

    key: str
    type: str | None


class File(msgspec.Struct, forbid_unknown_fields=True):
    """One Parquet file. ``names`` are the labels of its nodes, or the type of its relationships."""

    path: str
    of: Literal["nodes", "relationships"]
    names: list[str]
    rows: int
    sha256: str
    #: By the names of their columns.
    properties: dict[str, Property]


class Manifest(msgspec.Struct, forbid_unknown_fields=True):
    """An export. ``schema`` has the records of a logical backup for the constraints and indexes."""

    created: str
    program: str
    transaction: int
    schema: list[dict[str, str]]
    files: list[File]

    def count(self, of: str) -> int:
        """Return the number of ``nodes`` or of ``relationships``."""
        return sum(file.rows for file in self.files if file.of == of)

    def statements(self) -> list[str]:
        """Return the statements that create the constraints and indexes."""
        return [text for record in self.schema for text in record.values()]


class _Envelope(msgspec.Struct):
    samyama_export: int
    sha256: str
    contents: msgspec.Raw


def checksum(path: Path) -> str:
    """Return the SHA-256 of a file."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def encode(manifest: Manifest) -> bytes:
    """Return the content of the manifest's file."""
    contents = msgspec.json.format(msgspec.json.encode(manifest))
    envelope = _Envelope(VERSION, hashlib.sha256(contents).hexdigest(), msgspec.Raw(contents))
    return msgspec.json.encode(envelope) + b"\n"


def read_manifest(directory: Path) -> Manifest:
    """Return the manifest of an export. Raises: BadInput: it is missing, damaged or of a later version."""
    path = directory / MANIFEST
    if not path.is_file():
        raise BadInput(f"{directory} has no {MANIFEST}; give a directory of `samyama export`")
    try:
        envelope = msgspec.json.decode(path.read_bytes(), type=_Envelope)
        if envelope.samyama_export != VERSION:
            raise ValueError(f"its version is {envelope.samyama_export}; use a newer Samyama")
        if hashlib.sha256(envelope.contents).hexdigest() != envelope.sha256:
            raise ValueError("its checksum is wrong; copy the export again")
        manifest = msgspec.json.decode(envelope.contents, type=Manifest)
        # An export may come from anybody, and an administrator runs its statements.
        for record in manifest.schema:
            if record.keys() - {"index", "constraint"}:
                raise ValueError(f"{record} is no index or constraint")
            check_record(record)
        for file in manifest.files:
            if Path(file.path).is_absolute() or ".." in Path(file.path).parts:
                raise ValueError(f"{file.path} is outside of the export")
    except (ValueError, msgspec.DecodeError) as error:
        raise BadInput(f"{path}: {error}") from None
    return manifest
