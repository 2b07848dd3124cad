"""Encodes CSV, Parquet and Arrow files as a seed."""

from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO, Any

from samyama._transfer.encoder import Batch, Buffers, EncodedSeed, SeedEncoder
from samyama._transfer.importer.columns import distinct_names, key_buffers, to_buffers, trimmed
from samyama._transfer.importer.files import (
    Dialect,
    is_csv,
    read_batches,
    read_csv,
    reading,
    slice_batches,
)
from samyama._transfer.importer.groups import FileGroup, Key, assign_keys
from samyama._transfer.importer.rejects import Rejects
from samyama._transfer.pipeline import Progress

__all__ = ["FileSource"]


class FileSource:
    """The files of an import."""

    schema = ()

    def __init__(self, groups: list[FileGroup], dialect: Dialect, rejects: Rejects) -> None:
        nodes = [group for group in groups if group.of_nodes]
        relationships = [group for group in groups if not group.of_nodes]
        self._spaces = assign_keys(nodes, relationships)
        self._groups, self._dialect, self._rejects = nodes + relationships, dialect, rejects

    def encode(self, spool: IO[bytes], progress: Progress) -> EncodedSeed:
        """One thread does the I/O while this one encodes. Raises: BadInput."""
        encoder, rejects = SeedEncoder(self._spaces, spool), self._rejects
        parts = _Reader(self._dialect, rejects, encoder).read(self._groups)
        seed, sections = encoder.seed, b""

        def write_and_read(encoded: bytes) -> _Part | None:
            spool.write(encoded)
            return next(parts, None)

        with ThreadPoolExecutor(1) as thread:
            pending = thread.submit(next, parts, None)
            while (part := pending.result()) is not None:
                pending, path = thread.submit(write_and_read, sections), part.file.path
                sections, rejected = encoder.add(part.batch)
                for row, kind, reason in rejected:
                    cells = [_cell(column[row]) for column in part.columns]
                    number = part.file.row_number(part.first + row)
                    if not rejects.add(path, number, reason, cells, kind):
                        rejects.check()
                progress(f"{seed.nodes:,} nodes, {seed.relationships:,} relationships: {path.name}")
        spool.write(sections)
        rejects.check()
        return encoder.finish()


def _cell(scalar: Any) -> Any:
    try:
        return scalar.as_py()
    except OverflowError, ValueError:
        # Python's times have a smaller range and precision than Arrow's.
        return getattr(scalar, "value", None)


@dataclass
class _File:
    path: Path
    rejects: Rejects
    #: The rows so far that are not in any batch: the header, and those with the wrong field count.
    skipped: int
    ragged: deque[int] = field(default_factory=deque)

    def reject_ragged(self, number: int, reason: str, text: str) -> bool:
        self.ragged.append(number)
        return self.rejects.add(self.path, number, reason, text)

    def row_number(self, position: int) -> int:
        """Convert a position in the batches to a 1-based row number. Positions must be ascending."""
        while self.ragged and self.ragged[0] <= position + self.skipped + 1:
            self.ragged.popleft()
            self.skipped += 1
        return position + self.skipped + 1


@dataclass(frozen=True)
class _Part:
    """A batch, and where it comes from."""

    batch: Batch
    file: _File
    first: int
    columns: list[Any]


class _Reader:
    def __init__(self, dialect: Dialect, rejects: Rejects, encoder: SeedEncoder) -> None:
        self._dialect, self._rejects, self._encoder = dialect, rejects, encoder

    def read(self, groups: list[FileGroup]) -> Iterator[_Part]:
        for group in groups:
            for number, path in enumerate(group.paths):
                with reading(path):
                    yield from self._read_file(group, path, is_first=number == 0)

    def _read_file(self, group: FileGroup, path: Path, *, is_first: bool) -> Iterator[_Part]:
        is_text = group.table is None and is_csv(path)
        file = _File(path, self._rejects, skipped=int(is_first and is_text))
        columns, first = len(group.fields), 0
        if is_text:
            fields = [replace(column, kind=column.kind or "string") for column in group.fields]
            group = replace(group, fields=fields)
            batches = read_csv(path, columns, self._dialect, file.skipped, file.reject_ragged)
        elif group.table is None:
            batches = read_batches(path, columns, group.columns)
        else:
            batches = slice_batches(group.table.to_batches())
        trims = self._dialect.trim_strings and is_text
        for rows in batches:
            yield _Part(self._batch(group, rows, trims), file, first, rows.columns)
            first += len(rows)

    def _batch(self, group: FileGroup, rows: Any, trims: bool) -> Batch:
        fields, delimiter = group.fields, self._dialect.array_delimiter
        columns = rows.columns
        if trims:
            columns = [trimmed(column, self._dialect.quote) for column in columns]
        stored = sorted(
            (self._encoder.token("property keys", column.name), at)
            for at, column in enumerate(fields)
            if column.name or column.role == "property"
        )
        used = {at for _, at in stored} | {
            key.columns[0] for key in group.keys if len(key.columns) == 1
        }
        buffers = {at: to_buffers(columns[at], fields[at], delimiter, trims=trims) for at in used}

        def of_key(key: Key) -> Buffers:
            if len(key.columns) == 1:
                return buffers[key.columns[0]]
            parts = [columns[at] for at in key.columns]
            return key_buffers(parts, [fields[at] for at in key.columns], key.separator)

        names, positions = [group.names], None
        if named := group.positions("label", "type"):
            cells, positions = distinct_names(
                [columns[at] for at in named], fields[named[0]], delimiter, trims=trims
            )
            names = [
                group.names + row_names if group.of_nodes else row_names or group.names
                for row_names in cells
            ]
        return Batch(
            group.of_nodes,
            len(rows),
            [self._encoder.name_tokens(row, of_nodes=group.of_nodes) for row in names],
            positions,
            [(key.index, key.is_id, of_key(key)) for key in group.keys],
            [(key, buffers[at]) for key, at in stored],
        )
