"""Terminal-safe output, and the option that selects JSON."""

from __future__ import annotations

import logging

import click

from samyama._base.escaping import printable

__all__ = ["EchoHandler", "echo", "json_option"]

json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def echo(text: str | bytes = "", *, err: bool = False, nl: bool = True) -> None:
    """Print like ``click.echo``, with control characters escaped: the text may come from a database or a file."""
    safe = printable(text) if isinstance(text, str) else printable(text.decode()).encode()
    click.echo(safe, err=err, nl=nl)  # noqa: TID251


class EchoHandler(logging.Handler):
    """Prints timestamped log records to stderr."""

    def emit(self, record: logging.LogRecord) -> None:
        echo(logging.Formatter("%(asctime)s %(levelname)s %(message)s").format(record), err=True)
