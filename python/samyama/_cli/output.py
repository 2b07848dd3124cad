"""Terminal-safe output, and the option that selects JSON."""

import logging

import click
import msgspec

from samyama._base.escaping import printable

__all__ = ["EchoHandler", "describe_size", "echo", "echo_json", "json_option"]

json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def echo(text: str | bytes = "", *, err: bool = False, nl: bool = True) -> None:
    """Print like ``click.echo``, with control characters escaped: the text may come from a database or a file."""
    safe = printable(text) if isinstance(text, str) else printable(text.decode()).encode()
    click.echo(safe, err=err, nl=nl)  # noqa: TID251


def echo_json(document: object) -> None:
    echo(msgspec.json.format(msgspec.json.encode(document)))


def describe_size(nodes: int, relationships: int) -> str:
    return f"{nodes:,} node{'s' * (nodes != 1)}, {relationships:,} relationship{'s' * (relationships != 1)}"


class EchoHandler(logging.Handler):
    """Prints timestamped log records to stderr."""

    def emit(self, record: logging.LogRecord) -> None:
        echo(logging.Formatter("%(asctime)s %(levelname)s %(message)s").format(record), err=True)
