"""The manifest of an export (``docs/format/export.md``)."""

import hashlib
from pathlib import Path
from typing import Literal

import msgspec

from samyama._transfer.errors import BadInput
from samyama._transfer.schema import SchemaStatement

__all__ = ["MANIFEST", "File", "Manifest", "Property", "checksum", "encode", "read_manifest"]

MANIFEST = "manifest.json"
VERSION = 1


class Property(msgspec.Struct, forbid_unknown_fields=True):
    """A property column. ``type`` is the header type with which to parse it, if any."""

    key: str
    type: str | None


class File(msgspec.Struct, forbid_unknown_fields=True):
    """One Parquet file. ``names`` are the labels of its nodes, or the type of its relationships."""

    path: str
    of: Literal["nodes", "relationships"]
    names: list[str]
    rows: int
    sha256: str
    #: By column name.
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

    def statements(self) -> list[SchemaStatement]:
        """Return the schema. Raises: ValueError: a statement does something else."""
        return [SchemaStatement.parse(record) for record in self.schema]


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
    """Return the manifest of an export. Raises: BadInput: it is missing, corrupt or too new."""
    path = directory / MANIFEST
    if not path.is_file():
        raise BadInput(f"{directory} has no {MANIFEST}; expected the output of `samyama export`")
    try:
        envelope = msgspec.json.decode(path.read_bytes(), type=_Envelope)
        if envelope.samyama_export != VERSION:
            raise ValueError(
                f"unsupported format version {envelope.samyama_export}; upgrade Samyama"
            )
        if hashlib.sha256(envelope.contents).hexdigest() != envelope.sha256:
            raise ValueError("checksum mismatch; copy the export again")
        manifest = msgspec.json.decode(envelope.contents, type=Manifest)
        manifest.statements()
        for file in manifest.files:
            if Path(file.path).is_absolute() or ".." in Path(file.path).parts:
                raise ValueError(f"{file.path} is outside the export")
    except (ValueError, msgspec.DecodeError) as error:
        raise BadInput(f"{path}: {error}") from None
    return manifest
