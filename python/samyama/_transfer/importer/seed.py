"""Builds a seed from files.

One thread reads and writes the files while another encodes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO, Any

from samyama._transfer.importer.columns import distinct_names, key_buffers, to_buffers, trimmed
from samyama._transfer.importer.encoder import Batch, Buffers, Seed, SeedEncoder
from samyama._transfer.importer.files import Dialect, about, is_csv, read_batches, read_csv
from samyama._transfer.importer.rejects import Rejects
from samyama._transfer.importer.sources import Key, Source, connect

__all__ = ["build_seed"]


def build_seed(
    sources: list[Source],
    dialect: Dialect,
    rejects: Rejects,
    records: IO[bytes],
    progress: Callable[[str], None],
) -> Seed:
    """Read all files, and write their rows into the empty file ``records``. Raises: BadInput."""
    nodes = [source for source in sources if source.of_nodes]
    relationships = [source for source in sources if not source.of_nodes]
    encoder = SeedEncoder(connect(nodes, relationships), records)
    reader, seed = _Reader(dialect, rejects, encoder), encoder.seed
    parts = reader.read(nodes + relationships)
    sections = b""

    def write_and_read(encoded: bytes) -> _Part | None:
        records.write(encoded)
        return next(parts, None)

    with ThreadPoolExecutor(1) as thread:
        reading = thread.submit(next, parts, None)
        while (part := reading.result()) is not None:
            reading = thread.submit(write_and_read, sections)
            sections, rejected = encoder.add(part.batch)
            for row, kind, reason in rejected:
                cells = [_cell(column[row]) for column in part.columns]
                if not rejects.add(
                    part.file.path, part.file.row_number(part.first + row), reason, cells, kind
                ):
                    rejects.check()
            progress(
                f"{seed.nodes:,} nodes, {seed.relationships:,} relationships: {part.file.path.name}"
            )
    records.write(sections)
    rejects.check()
    return encoder.finish()


def _cell(scalar: Any) -> Any:
    try:
        return scalar.as_py()
    except (
        OverflowError,
        ValueError,
    ):  # Python's times have a smaller range and precision than Arrow's.
        return getattr(scalar, "value", None)


@dataclass
class _File:
    path: Path
    rejects: Rejects
    #: The rows so far that are in no batch: the header, and those with a wrong number of fields.
    skipped: int
    misshapen: deque[int] = field(default_factory=deque)

    def reject_misshapen(self, number: int, reason: str, text: str) -> bool:
        self.misshapen.append(number)
        return self.rejects.add(self.path, number, reason, text)

    def row_number(self, position: int) -> int:
        """Return the number in the file, from 1, of a position in the batches. Positions must come in order."""
        while self.misshapen and self.misshapen[0] <= position + self.skipped + 1:
            self.misshapen.popleft()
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
        self._dialect, self._rejects, self._token = dialect, rejects, encoder.token

    def read(self, sources: list[Source]) -> Iterator[_Part]:
        for source in sources:
            for number, path in enumerate(source.paths):
                with about(path):
                    yield from self._read_file(
                        source, _File(path, self._rejects, int(number == 0 and is_csv(path)))
                    )

    def _read_file(self, source: Source, file: _File) -> Iterator[_Part]:
        columns, first = len(source.fields), 0
        if is_csv(file.path):
            fields = [replace(one, kind=one.kind or "string") for one in source.fields]
            source = replace(source, fields=fields)
            batches = read_csv(
                file.path, columns, self._dialect, file.skipped, file.reject_misshapen
            )
        else:
            batches = read_batches(file.path, columns, source.columns)
        trims = self._dialect.trim_strings and is_csv(file.path)
        for rows in batches:
            yield _Part(self._batch(source, rows, trims), file, first, rows.columns)
            first += len(rows)

    def _batch(self, source: Source, rows: Any, trims: bool) -> Batch:
        fields, delimiter = source.fields, self._dialect.array_delimiter
        columns = rows.columns
        if trims:
            columns = [trimmed(column, self._dialect.quote) for column in columns]
        stored = sorted(
            (self._token("property keys", one.name), at)
            for at, one in enumerate(fields)
            if one.name or one.role == "property"
        )
        used = {at for _, at in stored} | {
            key.columns[0] for key in source.keys if len(key.columns) == 1
        }
        buffers = {at: to_buffers(columns[at], fields[at], delimiter, trims=trims) for at in used}

        def of_key(key: Key) -> Buffers:
            if len(key.columns) == 1:
                return buffers[key.columns[0]]
            parts = [columns[at] for at in key.columns]
            return key_buffers(parts, [fields[at] for at in key.columns], key.separator)

        names, positions = [source.names], None
        if named := source.positions("label", "type"):
            cells, positions = distinct_names(
                [columns[at] for at in named], fields[named[0]], delimiter, trims=trims
            )
            names = [
                source.names + own if source.of_nodes else own or source.names for own in cells
            ]
        kind = "labels" if source.of_nodes else "relationship types"
        return Batch(
            source.of_nodes,
            len(rows),
            [sorted({self._token(kind, name) for name in some}) for some in names],
            positions,
            [(key.index, key.is_id, of_key(key)) for key in source.keys],
            [(key, buffers[at]) for key, at in stored],
        )
