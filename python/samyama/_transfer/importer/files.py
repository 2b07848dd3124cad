"""Reads CSV, Parquet and Arrow files as batches of columns."""

import codecs
import csv
import io
import shutil
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.csv
import pyarrow.parquet

from samyama._base.directory import scratch_directory
from samyama._transfer.errors import BadInput
from samyama._transfer.importer.quotes import check_quotes

__all__ = [
    "Dialect",
    "reading",
    "first_lines",
    "is_csv",
    "read_batches",
    "read_csv",
    "read_header",
    "slice_batches",
    "split_line",
]

#: CSV is read in blocks of this size. A row must fit into one.
BLOCK_BYTES = 4 << 20
BATCH_ROWS = 1 << 16
_PARQUET = (".parquet", ".pq")
_ARROW = (".arrow", ".arrows", ".feather", ".ipc")
#: A row with the wrong field count: its number, and its padded text, or None if it is rejected.
_RaggedRow = tuple[int, str | None]


@dataclass(frozen=True)
class Dialect:
    """The CSV format options."""

    delimiter: str = ","
    array_delimiter: str = ";"
    quote: str = '"'
    multiline_fields: bool = False
    #: ``string`` or ``integer``.
    id_type: str = "string"
    trim_strings: bool = False
    #: Whether a row may end early. Its missing fields are then empty.
    short_rows: bool = False


def is_csv(path: Path) -> bool:
    return path.suffix.lower() not in _PARQUET + _ARROW


@contextmanager
def reading(path: Path) -> Iterator[None]:
    """Report read errors as BadInput, prefixed with the file name."""
    try:
        yield
    except (BadInput, pa.ArrowException, OSError, UnicodeError, csv.Error) as error:
        raise BadInput(f"{path}: {error}") from None


def read_header(path: Path, dialect: Dialect) -> list[str]:
    """Return the first row of a CSV file, or the column names of a Parquet or Arrow file."""
    if path.suffix.lower() in _PARQUET:
        return list(pyarrow.parquet.read_schema(path).names)
    if not is_csv(path):
        with pa.input_stream(path) as stream:
            return list(_open_arrow(stream)[0].names)
    lines = first_lines(path)
    if not lines or not lines[0]:
        raise BadInput("line 1: expected a header, got an empty line")
    return split_line(lines[0], 1, dialect)


def first_lines(path: Path) -> list[bytes]:
    """Return the lines in the first block of a CSV file."""
    with pa.input_stream(path) as stream:
        start: bytes = stream.read(BLOCK_BYTES)
    return start.removeprefix(codecs.BOM_UTF8).splitlines()


def split_line(line: bytes, number: int, dialect: Dialect) -> list[str]:
    """Split a header line into fields. Raises: BadInput: the quoting is invalid."""
    options: dict[str, Any] = {"delimiter": dialect.delimiter, "quotechar": dialect.quote}
    try:
        return next(csv.reader([line.decode()], strict=True, **options))
    except csv.Error as error:
        raise BadInput(f"line {number}: invalid quoting in the header: {error}") from None


def read_batches(path: Path, columns: int, names: list[str] | None) -> Iterator[Any]:
    """Yield the record batches of a Parquet or Arrow file: the columns with these ``names``, or all of them."""
    with pa.input_stream(path) as stream:
        if path.suffix.lower() in _PARQUET:
            batches = pyarrow.parquet.ParquetFile(stream).iter_batches(BATCH_ROWS)
        else:
            batches = _open_arrow(stream)[1]
        for record_batch in batches:
            batch = record_batch if names is None else record_batch.select(names)
            if batch.num_columns != columns:
                raise BadInput(f"expected {columns} columns, got {batch.num_columns}")
            yield from slice_batches([batch])


def slice_batches(batches: Iterable[Any]) -> Iterator[Any]:
    """Validate record batches, and limit their rows."""
    for batch in batches:
        batch.validate(full=True)
        for first in range(0, len(batch), BATCH_ROWS):
            yield batch.slice(first, BATCH_ROWS)


def _open_arrow(stream: Any) -> tuple[Any, Iterator[Any]]:
    is_file_format = stream.read(6) == b"ARROW1"
    stream.seek(0)
    if is_file_format:
        file = pa.ipc.open_file(stream)
        return file.schema, map(file.get_batch, range(file.num_record_batches))
    reader = pa.ipc.open_stream(stream)
    return reader.schema, iter(reader)


def read_csv(
    path: Path,
    columns: int,
    dialect: Dialect,
    skipped: int,
    reject: Callable[[int, str, str], bool],
) -> Iterator[Any]:
    """Yield the record batches of a CSV file, without its first ``skipped`` lines.

    Cells are read as bytes, because pyarrow fails the whole file if it cannot convert one. A row with the wrong field
    count is skipped: ``reject`` receives its number, the reason and its text, and returns whether to continue.
    If the dialect allows short rows, they are padded instead.
    """
    with pa.input_stream(path) as stream:
        start = stream.read(BLOCK_BYTES)
    if len(start) < BLOCK_BYTES and not any(
        map(bytes.strip, start.replace(b"\r", b"\n").split(b"\n", skipped)[skipped:])
    ):
        return  # pyarrow rejects a file without rows.
    with pa.input_stream(path) as stream:
        ending = check_quotes(
            stream,
            dialect.delimiter,
            dialect.quote,
            multiline=dialect.multiline_fields,
            block_bytes=BLOCK_BYTES,
        )

    ragged_rows: deque[_RaggedRow] = deque()

    def on_ragged_row(row: Any) -> str:
        missing = columns - row.actual_columns
        is_padded = dialect.short_rows and missing > 0
        if dialect.short_rows:
            ragged_rows.append(
                (row.number, row.text + dialect.delimiter * missing if is_padded else None)
            )
        reason = f"expected {columns} fields, got {row.actual_columns}"
        reason += "; --short-rows allows that" if missing > 0 else ""
        return "skip" if is_padded or reject(row.number, reason, row.text) else "error"

    names = [str(number) for number in range(columns)]
    # pyarrow does not report row numbers when it uses threads.
    read_options = pyarrow.csv.ReadOptions(
        use_threads=False, block_size=BLOCK_BYTES, skip_rows=skipped, column_names=names
    )
    parse_options = pyarrow.csv.ParseOptions(
        delimiter=dialect.delimiter,
        quote_char=dialect.quote,
        newlines_in_values=dialect.multiline_fields,
        invalid_row_handler=on_ragged_row,
    )
    convert_options = pyarrow.csv.ConvertOptions(
        column_types=dict.fromkeys(names, pa.binary()),
        null_values=[""],
        strings_can_be_null=True,
        quoted_strings_can_be_null=False,
    )

    def parse(rows: list[str]) -> Any:
        text = io.BytesIO("".join(f"{row}\n" for row in rows).encode())
        reparse_options = pyarrow.csv.ReadOptions(
            use_threads=False, block_size=2 * BLOCK_BYTES, column_names=names
        )
        return pyarrow.csv.read_csv(text, reparse_options, parse_options, convert_options)

    # pyarrow treats an empty field at the end of a file as quoted if the previous field is quoted.
    needs_newline = ending == (dialect.quote + dialect.delimiter).encode()
    with (
        _copy_with_newline(path) if needs_newline else nullcontext(path) as readable,
        pyarrow.csv.open_csv(readable, read_options, parse_options, convert_options) as reader,
    ):
        if not dialect.short_rows:
            yield from reader
            return
        # The last rows of a file may come after its last batch.
        batches = chain(reader, [pa.RecordBatch.from_pylist([], reader.schema)])
        yield from _with_short_rows(batches, ragged_rows, skipped, parse)


@contextmanager
def _copy_with_newline(path: Path) -> Iterator[Path]:
    with scratch_directory() as directory, (directory / "copy").open("wb") as copy:
        with pa.input_stream(path) as stream:
            shutil.copyfileobj(stream, copy)
        copy.write(b"\n")
        copy.flush()
        yield Path(copy.name)


def _with_short_rows(
    batches: Iterator[Any],
    ragged_rows: deque[_RaggedRow],
    last: int,
    parse: Callable[[list[str]], Any],
) -> Iterator[Any]:
    """Reinsert the padded rows in file order. ``last`` is the number of the row before the first batch.

    Order matters because the first of two duplicate nodes wins, and rejected rows are reported by number.
    """
    for batch in batches:
        order: list[int] = []
        padded: list[str] = []
        consumed = 0
        while ragged_rows and (before := ragged_rows[0][0] - last - 1) <= len(batch) - consumed:
            last, text = ragged_rows.popleft()
            order += range(consumed, consumed + before)
            consumed += before
            if text is not None:
                order.append(len(batch) + len(padded))
                padded.append(text)
        last += len(batch) - consumed
        if not padded:
            yield batch
            continue
        table = pa.concat_tables([pa.Table.from_batches([batch]), parse(padded)])
        yield from table.take([*order, *range(consumed, len(batch))]).to_batches(BATCH_ROWS)
