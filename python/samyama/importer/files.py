"""Reads CSV, Parquet and Arrow files as batches of columns."""

from __future__ import annotations

import csv
import io
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.csv
import pyarrow.parquet

from samyama.importer.header import BadInput

__all__ = ["Dialect", "about", "is_csv", "read_batches", "read_csv", "read_header"]

#: CSV is read in blocks of this size. A row must fit into one.
BLOCK_BYTES = 4 << 20
BATCH_ROWS = 1 << 16
_PARQUET = (".parquet", ".pq")
_ARROW = (".arrow", ".arrows", ".feather", ".ipc")


@dataclass(frozen=True)
class Dialect:
    """How CSV files are written."""

    delimiter: str = ","
    array_delimiter: str = ";"
    quote: str = '"'
    multiline_fields: bool = False
    #: ``string`` or ``integer``.
    id_type: str = "string"


def is_csv(path: Path) -> bool:
    return path.suffix.lower() not in _PARQUET + _ARROW


@contextmanager
def about(path: Path) -> Iterator[None]:
    """Turn the errors of reading into BadInput with the file's name."""
    try:
        yield
    except (BadInput, pa.ArrowException, OSError, UnicodeError, csv.Error) as error:
        raise BadInput(f"{path}: {error}") from None


def read_header(path: Path, dialect: Dialect) -> list[str]:
    """Return the first row of a CSV file, or the names of the columns of another file."""
    if path.suffix.lower() in _PARQUET:
        return list(pyarrow.parquet.read_schema(path).names)
    with pa.input_stream(path) as stream:
        if not is_csv(path):
            return list(_open_arrow(stream)[0].names)
        lines = io.BufferedReader(stream).readline(BLOCK_BYTES).splitlines()
    if not lines or not lines[0]:
        raise BadInput("the first line is empty, and must be the header")
    line = lines[0].decode("utf-8-sig")
    return next(csv.reader([line], delimiter=dialect.delimiter, quotechar=dialect.quote))


def read_batches(path: Path, columns: int) -> Iterator[Any]:
    """Yield the record batches of a Parquet or Arrow file."""
    with pa.input_stream(path) as stream:
        if path.suffix.lower() in _PARQUET:
            batches = pyarrow.parquet.ParquetFile(stream).iter_batches(BATCH_ROWS)
        else:
            batches = _open_arrow(stream)[1]
        for batch in batches:
            if batch.num_columns != columns:
                raise BadInput(f"it has {batch.num_columns} columns, and its header has {columns}")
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

    All cells stay bytes, because pyarrow would refuse a whole file for one cell that it cannot convert. A row with
    another number of cells is left out: ``reject`` gets its number, the reason and its text, and says whether to go on.
    """
    with pa.input_stream(path) as stream:
        start = stream.read(BLOCK_BYTES)
    if len(start) < BLOCK_BYTES and not any(
        map(bytes.strip, start.replace(b"\r", b"\n").split(b"\n", skipped)[skipped:])
    ):
        return  # pyarrow refuses a file without rows.
    # An unclosed quote would silently swallow the rows after it.
    line_break = BadInput("a field has a line break: close its quote, or give --multiline-fields")
    swallowing = []

    def misshapen(row: Any) -> str:
        if "\n" in row.text and not dialect.multiline_fields:
            swallowing.append(row.number)
        why = f"it has {row.actual_columns} fields, and the header has {columns}"
        return "skip" if reject(row.number, why, row.text) else "error"

    names = [str(number) for number in range(columns)]
    # With threads of its own, pyarrow would not know the numbers of rows.
    reading = pyarrow.csv.ReadOptions(
        use_threads=False, block_size=BLOCK_BYTES, skip_rows=skipped, column_names=names
    )
    parsing = pyarrow.csv.ParseOptions(
        delimiter=dialect.delimiter,
        quote_char=dialect.quote,
        newlines_in_values=dialect.multiline_fields,
        invalid_row_handler=misshapen,
    )
    converting = pyarrow.csv.ConvertOptions(
        column_types=dict.fromkeys(names, pa.binary()),
        null_values=[""],
        strings_can_be_null=True,
        quoted_strings_can_be_null=False,
    )
    with pyarrow.csv.open_csv(path, reading, parsing, converting) as reader:
        for batch in reader:
            texts = (bytes(column.buffers()[2] or b"") for column in batch.columns)
            if not dialect.multiline_fields and any(b"\n" in text for text in texts):
                raise line_break
            yield batch
    if swallowing:
        raise line_break
