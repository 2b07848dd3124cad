"""``samyama shell``: runs Cypher from a terminal, a pipe or a file."""

import sys
from contextlib import suppress
from pathlib import Path

import click

from samyama._cli.connection import (
    check_local,
    connect,
    server_options,
)
from samyama._cli.output import echo
from samyama._client.base import BaseDatabase
from samyama._client.database import Database
from samyama.errors import Unreachable

__all__ = ["command"]


@click.command()
@server_options
@click.option(
    "--path",
    type=click.Path(file_okay=False),
    help="Open this data directory instead of a URI. MEMORY opens an in-memory database.",
)
@click.option(
    "-c", "--command", "commands", multiple=True, help="Run these statements and exit. Repeatable."
)
@click.option(
    "-f",
    "--file",
    "files",
    multiple=True,
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Run this file and exit. Repeatable.",
)
@click.option(
    "--format",
    "format_",
    type=click.Choice(["table", "plain", "csv", "json"]),
    help="Output format (default: table on a terminal, otherwise plain).",
)
@click.option("--database", help="Database name (default: the home database).")
@click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="'NAME => EXPRESSION'",
    help="Set a parameter. Repeatable.",
)
@click.option(
    "--summary/--no-summary",
    default=None,
    help="Print a summary after each statement (default: on a terminal).",
)
def command(
    uri: str | None,
    path: str | None,
    commands: tuple[str, ...],
    files: tuple[Path, ...],
    format_: str | None,
    database: str | None,
    parameters: tuple[str, ...],
    summary: bool | None,
) -> None:
    """Run Cypher interactively or from a script.

    URI is neo4j://HOST:PORT[,HOST:PORT]... for a cluster, or bolt://HOST:PORT for one server. Add +s to the
    scheme for TLS. Statements end with a semicolon, and :help lists the shell's commands. A script stops at
    the first error. If it ends inside a transaction, that is rolled back and the exit code is 1.

    \b
    Examples:
      samyama shell
      echo 'MATCH (n) RETURN count(n);' | samyama shell --format csv neo4j://127.0.0.1:7687
      samyama shell --path ./graph -c 'CREATE (:Person {name: "Ada"})'
    """
    from samyama._cli.shell import Shell, StatementFailed
    from samyama._cli.shell.commands import ExitShell
    from samyama._cli.shell.terminal import run_terminal

    connection = _open(uri, path)
    is_interactive = not commands and not files and sys.stdin.isatty()
    on_terminal = sys.stdout.isatty()
    shell = Shell(
        connection,
        sys.stdout,
        sys.stdout if is_interactive and on_terminal else sys.stderr,
        format=format_ or ("table" if on_terminal else "plain"),
        database=database,
        path=None if path == "MEMORY" else path,
        summaries=on_terminal if summary is None else summary,
        pages=is_interactive and on_terminal,
    )
    try:
        with suppress(ExitShell):
            for parameter in parameters:
                shell.run_text(f":param {parameter}", "--param")
            if is_interactive:
                shell.print_message(
                    f"Connected to {shell.location()}. :help lists commands, :exit quits."
                )
                run_terminal(shell)
                return
            for text in commands:
                shell.run_text(text, "-c")
            # Line ends are not translated, because a name or a string may contain a carriage return.
            for file in files:
                shell.run_text(file.read_bytes().decode(), str(file))
            if not commands and not files:
                shell.run_text(sys.stdin.buffer.read().decode(), "standard input")
        if not is_interactive:
            shell.end_script()
    except StatementFailed as failed:
        sys.exit(failed.exit)
    finally:
        connection.close()


def _open(uri: str | None, path: str | None) -> BaseDatabase:
    if path is not None:
        check_local()
        return Database(None if path == "MEMORY" else _check_path(path))
    try:
        return connect(uri)
    except Unreachable as error:
        error.add_note("`samyama server` starts a server; --path opens a directory.")
        raise


def _check_path(path: str) -> str:
    """Return the path, with a notice if a database will be created. Raises: OSError: it has unrelated files."""
    names = {entry.name for entry in Path(path).expanduser().glob("*")} - {"lost+found"}
    if not names:
        echo(f"samyama shell: {path} has no database; creating a new one.", err=True)
    elif not names & {"IDENTITY", "LOCK"}:
        raise OSError(f"{path} is not a database and is not empty")
    return path
