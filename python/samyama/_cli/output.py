"""How commands print plain text."""

from __future__ import annotations

import logging

import click

from samyama._base.escaping import printable

__all__ = ["EchoHandler", "echo"]


def echo(text: str | bytes = "", *, err: bool = False, nl: bool = True) -> None:
    """Print like ``click.echo``, with control characters escaped: the text may come from a database or a file."""
    safe = printable(text) if isinstance(text, str) else printable(text.decode()).encode()
    click.echo(safe, err=err, nl=nl)  # noqa: TID251


class EchoHandler(logging.Handler):
    """Prints the log of a command that runs for long, with the time, on standard error."""

    def emit(self, record: logging.LogRecord) -> None:
        echo(logging.Formatter("%(asctime)s %(levelname)s %(message)s").format(record), err=True)
