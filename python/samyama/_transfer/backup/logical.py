"""The logical backup: gzipped JSON lines between a header and a checksummed trailer (``docs/format/backup.md``).

It holds the graph and schema of one database, without users, privileges or element ids. Any later version can read it.
"""

import datetime as dt
import gzip
import hashlib
import zlib
from collections.abc import Callable, Iterable, Iterator
from io import BufferedReader
from pathlib import Path
from typing import IO, Any

import msgspec

from samyama import __version__
from samyama._base.directory import staged_file
from samyama._transfer.backup.values import decode, encode
from samyama._transfer.errors import CorruptBackup
from samyama._transfer.graph_source import GraphSource
from samyama._transfer.pipeline import Counts, Progress, Row, RowSource
from samyama._transfer.schema import SchemaStatement

__all__ = ["BackupSink", "BackupSource", "Header", "JsonLinesSink"]

VERSION = 1
#: An entity has at most 64 MiB, and JSON needs up to six bytes for each of them.
LINE_BYTES_MAX = 1 << 30
COMPRESSION_LEVEL = 6
#: A batch may become one transaction, so it must fit into a log entry.
BATCH_ROWS_MAX, BATCH_BYTES_MAX = 2_000, 4_000_000


class Header(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The first line. ``index`` and ``term`` are the log position at which the backup was taken."""

    samyama_backup: int = VERSION
    created: str
    program: str
    index: int | None = None
    term: int | None = None

    @classmethod
    def of(cls, source: GraphSource) -> Header:
        return cls(
            created=f"{dt.datetime.now(dt.UTC):%Y-%m-%dT%H:%M:%SZ}",
            program=f"samyama {__version__}",
            index=source.summary.index,
            term=source.summary.term,
        )


class _Trailer(msgspec.Struct, forbid_unknown_fields=True):
    end: Counts
    #: Covers all preceding bytes, uncompressed.
    sha256: str


class _Node(msgspec.Struct, forbid_unknown_fields=True):
    id: int = msgspec.field(name="n")
    labels: list[str] = msgspec.field(name="l")
    properties: dict[str, Any] = msgspec.field(name="p")


class _Relationship(msgspec.Struct, forbid_unknown_fields=True):
    id: int = msgspec.field(name="r")
    type: str = msgspec.field(name="t")
    start: int = msgspec.field(name="s")
    end: int = msgspec.field(name="e")
    properties: dict[str, Any] = msgspec.field(name="p")


class JsonLinesSink:
    """Writes the lines of a backup, uncompressed."""

    def __init__(self, output: Callable[[bytes], object], header: Header) -> None:
        self._output, self._header, self._digest = output, header, hashlib.sha256()

    def write(self, source: RowSource, progress: Progress) -> Counts:
        counts = Counts(schema=len(source.schema))
        self._append([self._header, *({kind: text} for kind, text in source.schema)])
        for of_nodes, rows in source.batches(progress):
            if of_nodes:
                counts.nodes += len(rows)
                self._append(_Node(id, labels, _map(encode, values)) for id, labels, values in rows)
            else:
                counts.relationships += len(rows)
                self._append(
                    _Relationship(id, type, start, end, _map(encode, values))
                    for id, type, values, start, end in rows
                )
        self._append([_Trailer(counts, self._digest.hexdigest())])
        return counts

    def _append(self, records: Iterable[object]) -> None:
        for record in records:
            line = msgspec.json.encode(record) + b"\n"
            if len(line) > LINE_BYTES_MAX:
                raise ValueError(f"a record exceeds {LINE_BYTES_MAX} bytes; use a cluster backup")
            self._digest.update(line)
            self._output(line)


class BackupSink:
    """A new backup file, which appears atomically."""

    def __init__(self, path: Path, header: Header) -> None:
        self._path, self._header = path, header

    def write(self, source: RowSource, progress: Progress) -> Counts:
        """Raises: FileExistsError: the file exists."""
        with (
            staged_file(self._path) as file,
            gzip.GzipFile("", "wb", COMPRESSION_LEVEL, file, mtime=0) as compressed,
        ):
            return JsonLinesSink(compressed.write, self._header).write(source, progress)


class BackupSource(RowSource):
    """A backup file. The constructor verifies all of it, so that no sink starts on a corrupt one.

    Raises: CorruptBackup: the file is not a backup, or is corrupt or truncated.
    """

    def __init__(self, path: Path, progress: Progress = lambda _: None) -> None:
        self._path, reader = path, _Reader(path)
        for _, rows in reader:
            self.property_count += sum(len(row[2]) for row in rows)
            progress(f"verified {reader.counts.nodes + reader.counts.relationships:,} entities")
        self.header, self.counts, self._schema = reader.header, reader.counts, reader.schema

    @property
    def schema(self) -> list[SchemaStatement]:
        return self._schema

    @property
    def size(self) -> int:
        return self.counts.nodes + self.counts.relationships

    def _batches(self) -> Iterator[tuple[bool, list[Row]]]:
        reader = _Reader(self._path)
        yield from reader
        if (reader.header, reader.counts) != (self.header, self.counts):
            raise CorruptBackup(f"{self._path} was replaced while it was being read")


class _Reader:
    """One validating pass over a backup. Iteration yields the batches, and fills in the attributes."""

    header: Header

    def __init__(self, path: Path) -> None:
        self._path, self._line_number = path, 0
        self.counts = Counts()
        self.schema: list[SchemaStatement] = []

    def __iter__(self) -> Iterator[tuple[bool, list[Row]]]:
        try:
            file = BufferedReader(gzip.GzipFile(self._path))
        except OSError as error:
            raise CorruptBackup(f"{self._path}: {error.strerror or error}") from None
        with file:
            try:
                yield from self._read(file)
            except (ValueError, TypeError, OverflowError, msgspec.DecodeError) as error:
                raise CorruptBackup(f"{self._path}, line {self._line_number}: {error}") from None

    def _read(self, file: IO[bytes]) -> Iterator[tuple[bool, list[Row]]]:
        rows: list[Row] = []
        of_nodes, size_bytes = True, 0
        for record, line in self._records(file):
            is_full = len(rows) >= BATCH_ROWS_MAX or size_bytes >= BATCH_BYTES_MAX
            if rows and (is_full or (of_nodes and "r" in record)):
                yield of_nodes, rows
                rows, size_bytes = [], 0
            size_bytes += len(line)
            # Most lines have no object besides the record and its properties, and so nothing to decode.
            if line.count(b"{") > 2 and isinstance(record.get("p"), dict):
                record["p"] = _map(decode, record["p"])
            if "n" in record:
                node = msgspec.convert(record, _Node)
                if not of_nodes:
                    raise ValueError("nodes must precede relationships")
                rows.append((node.id, node.labels, node.properties))
                self.counts.nodes += 1
            elif "r" in record:
                edge, of_nodes = msgspec.convert(record, _Relationship), False
                rows.append((edge.id, edge.type, edge.properties, edge.start, edge.end))
                self.counts.relationships += 1
            else:
                self.schema.append(SchemaStatement.parse(record))
                self.counts.schema += 1
        if rows:
            yield of_nodes, rows

    def _records(self, file: IO[bytes]) -> Iterator[tuple[dict[str, Any], bytes]]:
        """Yield each record between the header and the trailer, with its line."""
        line = self._next_line(file)
        self.header, digest = _parse_header(line), hashlib.sha256(line)
        parse = msgspec.json.Decoder(dict[str, Any]).decode
        while line := self._next_line(file):
            if "end" in (record := parse(line)):
                break
            digest.update(line)
            yield record, line
        else:
            raise ValueError("missing trailer: the file is truncated")
        trailer = msgspec.convert(record, _Trailer)
        if trailer.sha256 != digest.hexdigest():
            raise ValueError("checksum mismatch")
        if trailer.end != self.counts:
            raise ValueError(f"expected {trailer.end}, got {self.counts}")
        if self._next_line(file):
            raise ValueError("unexpected data after the trailer")

    def _next_line(self, file: IO[bytes]) -> bytes:
        self._line_number += 1
        try:
            line = file.readline(LINE_BYTES_MAX)
        except (OSError, EOFError, zlib.error) as error:
            raise ValueError(f"the compressed data is corrupt or truncated: {error}") from None
        if line and not line.endswith(b"\n"):
            raise ValueError("incomplete line: the file is truncated")
        return line


def _parse_header(line: bytes) -> Header:
    try:
        header = msgspec.json.decode(line, type=Header)
    except msgspec.DecodeError as error:
        raise ValueError(f"not a backup: {error}") from None
    if header.samyama_backup != VERSION:
        raise ValueError(
            f"unsupported format version {header.samyama_backup} (expected {VERSION}); upgrade Samyama"
        )
    return header


def _map(convert: Callable[[Any], Any], properties: dict[str, Any]) -> dict[str, Any]:
    return {key: convert(value) for key, value in properties.items()}
