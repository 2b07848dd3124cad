"""Prints results as a table, as plain lines, as CSV, or as one JSON object per row."""

import csv
import io
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Any

from rich.table import Table
from rich.text import Text

from samyama._base.escaping import printable
from samyama._cli.terminal import Console
from samyama._client.convert.json_values import encode_json
from samyama._client.convert.literals import display
from samyama._client.record import Record
from samyama._client.results import Result
from samyama._client.summary import Counters, Summary

__all__ = ["FORMATS", "describe", "print_result"]

#: A result with more rows is printed as several tables, because the width of a table's columns
#: depends on all its rows.
TABLE_ROWS = 1_000


def print_result(console: Console, result: Result, format: str) -> int:
    """Print all rows as they arrive, and return their number."""
    return FORMATS[format](console, result)


def _table(console: Console, result: Result) -> int:
    rows, count = iter(result), 0
    while batch := list(islice(rows, TABLE_ROWS)):
        table = Table(highlight=False, show_lines=False)
        for key in result.keys():  # noqa: SIM118 (iterating a result gives its rows)
            table.add_column(Text(printable(key)), overflow="fold")
        for record in batch:
            table.add_row(*(_cell(value) for value in record))
        console.print(table)
        count += len(batch)
    return count


def _cell(value: Any) -> Text:
    return Text(printable(display(value)), style="dim" if value is None else "")


def _plain(console: Console, result: Result) -> int:
    def row(values: Iterable[str]) -> str:
        return printable(", ".join(values))

    return _lines(console, result, lambda record: row(map(display, record)), row)


def _csv(console: Console, result: Result) -> int:
    is_terminal = console.file.isatty()

    def row(values: Iterable[Any]) -> str:
        out = io.StringIO()
        csv.writer(out, lineterminator="").writerow(values)
        # CSV has no escapes, so control characters are preserved for the consuming program.
        return printable(out.getvalue()) if is_terminal else out.getvalue()

    return _lines(console, result, lambda record: row(map(_csv_value, record)), row)


def _csv_value(value: Any) -> Any:
    """Return strings unchanged and null as an empty field. Other values are written as in Cypher."""
    if value is None or isinstance(value, str):
        return value
    return display(value)


def _json(console: Console, result: Result) -> int:
    return _lines(console, result, lambda record: printable(encode_json(record).decode()), None)


def _lines(
    console: Console,
    result: Result,
    render: Callable[[Record], str],
    header: Callable[[Sequence[str]], str] | None,
) -> int:
    if header is not None and result.keys():
        console.file.write(header(result.keys()) + "\n")
    count = 0
    for record in result:
        console.file.write(render(record) + "\n")
        count += 1
    return count


FORMATS: dict[str, Callable[[Console, Result], int]] = {
    "table": _table,
    "plain": _plain,
    "csv": _csv,
    "json": _json,
}

_WORDS = {
    "nodes-created": ("Created", "node"),
    "nodes-deleted": ("Deleted", "node"),
    "relationships-created": ("Created", "relationship"),
    "relationships-deleted": ("Deleted", "relationship"),
    "properties-set": ("Set", "property"),
    "labels-added": ("Added", "label"),
    "labels-removed": ("Removed", "label"),
    "indexes-added": ("Added", "index"),
    "indexes-removed": ("Removed", "index"),
    "constraints-added": ("Added", "constraint"),
    "constraints-removed": ("Removed", "constraint"),
}
_PLURALS = {"property": "properties", "index": "indexes"}


def plural(count: int, noun: str) -> str:
    """Return a count with its noun: ``1 row``, ``2 rows``, ``3 properties``."""
    return f"{count} {noun if count == 1 else _PLURALS.get(noun, noun + 's')}"


def _changes(counters: Counters) -> Iterator[str]:
    last = ""
    for name, (verb, noun) in _WORDS.items():
        if name in counters:
            yield f"{verb.lower() if last else verb} {plural(counters[name], noun)}"
            last = verb


def describe(summary: Summary, rows: int | None, elapsed_ms: float) -> str:
    """Return a one-line summary: changes, rows, time, and the log index that it read or wrote.

    ``rows`` is None if the user skipped some rows.
    """
    parts = list(_changes(summary.counters))
    if rows is None:
        parts.append("remaining rows skipped")
    elif rows or not parts:
        parts.append(plural(rows, "row"))
    parts.append(f"{elapsed_ms:.0f} ms" if elapsed_ms >= 10 else f"{elapsed_ms:.1f} ms")
    location = ""
    if summary.index is not None:
        term = f", term {summary.term}" if summary.term is not None else ""
        location = f" (log index {summary.index}{term})"
    return ", ".join(parts) + location
