"""Renders the reference page of the command line from the commands themselves."""

import inspect
from collections.abc import Container, Iterator

import click

from samyama._base.exit_codes import MEANINGS
from samyama._cli.connection import login_options
from samyama._cli.root import main

__all__ = ["render", "walk"]

INTRODUCTION = """# Command line

This page is generated from `samyama COMMAND --help`. Results go to stdout, and messages to stderr.
`NO_COLOR` disables color.

## Connection options

A `URI` defaults to `SAMYAMA_URI`, or `bolt://127.0.0.1:7687`. With `neo4j://`, commands follow the leader.
The scheme suffix `+s` enables TLS, and `+ssc` skips certificate verification.
`samyama cluster` takes HTTP addresses instead, which default to
`SAMYAMA_HTTP` (separated by spaces), or `127.0.0.1:7474`. Commands that connect to Samyama accept:
{login_options}
## Exit codes

| code | meaning |
| --- | --- |
"""
_LOGIN = login_options(click.Command("login"))


def walk(
    command: click.Command = main, path: tuple[str, ...] = ("samyama",)
) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    """Yield every command that is not a group, with its path."""
    if not isinstance(command, click.Group):
        yield path, command
        return
    context = click.Context(command)
    for name in command.list_commands(context):
        inner = command.get_command(context, name)
        assert inner is not None, f"{name} is listed"
        yield from walk(inner, (*path, name))


def render() -> str:
    """Return the whole page as Markdown."""
    parts = [INTRODUCTION.format(login_options=_options(_LOGIN))]
    parts += [f"| {code.value} | {meaning} |\n" for code, meaning in MEANINGS.items()]
    for path, command in walk():
        parts.append(_command(path, command))
    return "".join(parts)


def _command(path: tuple[str, ...], command: click.Command) -> str:
    context = click.Context(command, info_name=" ".join(path))
    usage = " ".join(command.collect_usage_pieces(context))
    heading = f"\n## {' '.join(path)}\n\n```text\n{' '.join(path)} {usage}\n```\n"
    return f"{heading}\n{_prose(command)}\n{_options(command, [option.name for option in _LOGIN.params])}"


def _options(command: click.Command, omit: Container[str | None] = ()) -> str:
    context = click.Context(command)
    records = (
        option.get_help_record(context) for option in command.params if option.name not in omit
    )
    rows = "".join(f"| `{_cell(name)}` | {_cell(help)} |\n" for name, help in filter(None, records))
    return rows and f"\n| option | description |\n| --- | --- |\n{rows}"


def _cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")


def _prose(command: click.Command) -> str:
    """Return a command's help as Markdown: paragraphs as text, and blocks that begin with ``\\b`` as code."""
    parts: list[str] = []
    for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
        if paragraph.startswith("\b"):
            lines = paragraph.removeprefix("\b\n").splitlines()
            if len(lines) == 1 and ":" in lines[0]:
                title, _, line = lines[0].partition(": ")
                lines = [f"{title}:", line]
            body = "\n".join(line.strip() for line in lines[1:])
            parts.append(f"{lines[0]}\n\n```sh\n{body}\n```")
        else:
            parts.append(" ".join(paragraph.split()))
    return "\n\n".join(parts)
