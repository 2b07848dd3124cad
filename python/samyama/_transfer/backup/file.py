"""Writes and reads the file of a backup: compressed lines of JSON between a head and an end with counts and checksum.

The file is written under a temporary name, flushed to the disk and then renamed, so a file under
its final name is complete. ``docs/format/backup.md`` describes the format.
"""

from __future__ import annotations

import datetime as dt
import gzip
import hashlib
import os
import secrets
import zlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from samyama._base.directory import create_private, sync_directory
from samyama._transfer.backup.records import check_record
from samyama.errors import CheckFailed

__all__ = ["BackupDamaged", "BackupFile", "Contents", "Head"]

VERSION = 1
#: The longest line, uncompressed. An entity has at most 64 MiB, and JSON takes up to six bytes for each of them.
LINE_BYTES_MAX = 1 << 30
COMPRESSION_LEVEL = 6

_encoder = msgspec.json.Encoder()
_decoder = msgspec.json.Decoder()


class BackupDamaged(CheckFailed):
    """The file is not a backup, or is damaged or incomplete; the message says what is wrong and where."""


class Head(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The first line. ``index`` and ``term`` are the place in the log at which the backup was taken."""

    samyama_backup: int = VERSION
    created: str
    program: str
    index: int | None = None
    term: int | None = None


class Contents(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """Numbers of schema statements, nodes and relationships, as the end of a file states them or as counted."""

    schema: int = 0
    nodes: int = 0
    relationships: int = 0


class _End(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The last line: the number of lines of each kind, and the SHA-256 of all uncompressed bytes before it."""

    end: Contents
    sha256: str


_HEAD = msgspec.json.Decoder(Head)
_END = msgspec.json.Decoder(_End)


class BackupFile:
    """The backup at ``path``, which exists or is still to be written."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def write(self, head: Head, records: Iterable[dict[str, Any]]) -> Contents:
        """Write all records and flush them to the disk.

        Raises: FileExistsError: the file exists already; a backup never replaces a file.
        """
        self._require_absent()
        # Two backups to the same path must not write into one file.
        temporary = self.path.with_name(f"{self.path.name}.{secrets.token_hex(4)}.part")
        try:
            with create_private(temporary) as raw:
                with gzip.GzipFile("", "wb", COMPRESSION_LEVEL, raw, mtime=0) as out:
                    contents = write_lines(out.write, head, records)
                raw.flush()
                os.fsync(raw.fileno())
            self._require_absent()
            temporary.rename(self.path)
            sync_directory(self.path.parent)
        except BaseException:
            with suppress(FileNotFoundError):
                temporary.unlink()
            raise
        return contents

    def _require_absent(self) -> None:
        if self.path.exists():
            raise FileExistsError(f"{self.path} exists; a backup does not replace a file")

    def check(self, progress: Callable[[int], None] = lambda _: None) -> tuple[Head, Contents]:
        """Read the whole file, and return its head and contents if it is undamaged.

        Args:
            progress: Called now and then with the number of records read so far.

        Raises: BackupDamaged: the file is not a backup, or is damaged or incomplete.
        """
        with self._open() as lines:
            reader = _BackupReader(self.path, lines)
            for number, _ in enumerate(reader.records(), 1):
                if number % 10_000 == 0:
                    progress(number)
            assert reader.end is not None, "records end with the end, or raise"
            return reader.head, reader.end

    def read(self) -> Iterator[dict[str, Any]]:
        """Yield the records: schema, then nodes, then relationships.

        Call :meth:`check` first: this method finds damage only when it reaches it, after it has
        yielded other records.

        Raises: BackupDamaged: the file is not a backup, or is damaged or incomplete.
        """
        with self._open() as lines:
            yield from _BackupReader(self.path, lines).records()

    def _open(self) -> gzip.GzipFile:
        try:
            return gzip.open(self.path, "rb")
        except OSError as error:
            raise BackupDamaged(f"{self.path}: {error.strerror or error}") from None


def new_head(program: str, index: int | None, term: int | None) -> Head:
    """Make the head of a backup that is taken now."""
    now = dt.datetime.now(dt.UTC).isoformat(timespec="seconds").replace("+00:00", "Z")
    return Head(created=now, program=program, index=index, term=term)


def write_lines(
    write: Callable[[bytes], Any], head: Head, records: Iterable[dict[str, Any]]
) -> Contents:
    """Write the lines of a backup, uncompressed."""
    digest = hashlib.sha256()
    contents = Contents()

    def put(line: bytes) -> None:
        if len(line) > LINE_BYTES_MAX:
            raise ValueError(f"a record exceeds {LINE_BYTES_MAX} bytes; use a cluster backup")
        digest.update(line)
        write(line)

    put(_encoder.encode(head) + b"\n")
    for record in records:
        put(_encoder.encode(record) + b"\n")
        _count(contents, record)
    write(_encoder.encode(_End(end=contents, sha256=digest.hexdigest())) + b"\n")
    return contents


def _count(contents: Contents, record: dict[str, Any]) -> None:
    if "n" in record:
        contents.nodes += 1
    elif "r" in record:
        contents.relationships += 1
    else:
        contents.schema += 1


class _BackupReader:
    """Reads the lines of a backup, and counts and hashes them to compare both with the last line."""

    def __init__(self, path: Path, lines: gzip.GzipFile) -> None:
        self._path = path
        self._lines = lines
        self._digest = hashlib.sha256()
        self._counted = Contents()
        self._number = 0
        self.end: Contents | None = None
        self.head = self._read_head()

    def _fail(self, why: str) -> BackupDamaged:
        return BackupDamaged(f"{self._path}, line {self._number}: {why}")

    def _next(self) -> bytes:
        self._number += 1
        try:
            line = self._lines.readline(LINE_BYTES_MAX)
        except (OSError, EOFError, zlib.error) as error:
            # gzip reports a truncated or changed file as one that ends too early or has a wrong
            # CRC.
            raise self._fail(f"the compressed data are damaged or cut off: {error}") from None
        if line and not line.endswith(b"\n"):
            raise self._fail("the line has no end: the file is cut off")
        return line

    def _read_head(self) -> Head:
        line = self._next()
        try:
            head = _HEAD.decode(line)
        except msgspec.DecodeError as error:
            raise self._fail(f"this is no backup: {error}") from None
        if head.samyama_backup != VERSION:
            raise self._fail(
                f"format {head.samyama_backup}; this program reads {VERSION}: use the one that wrote it or a later one"
            )
        self._digest.update(line)
        return head

    def records(self) -> Iterator[dict[str, Any]]:
        while line := self._next():
            try:
                record = _decoder.decode(line)
            except msgspec.DecodeError as error:
                raise self._fail(f"no JSON: {error}") from None
            if not isinstance(record, dict):
                raise self._fail("no record")
            if "end" in record:
                self._check_end(line)
                return
            try:
                check_record(record)
            except (ValueError, msgspec.ValidationError) as error:
                raise self._fail(str(error)) from None
            self._digest.update(line)
            _count(self._counted, record)
            yield record
        raise self._fail("the end is missing: the file is cut off")

    def _check_end(self, line: bytes) -> None:
        try:
            end = _END.decode(line)
        except msgspec.DecodeError as error:
            raise self._fail(f"the end cannot be read: {error}") from None
        if end.sha256 != self._digest.hexdigest():
            raise self._fail("the checksum is wrong: what is before has been changed")
        if end.end != self._counted:
            raise self._fail(f"{end.end} were written, {self._counted} are there")
        if self._next():
            raise self._fail("something follows the end")
        self.end = end.end
