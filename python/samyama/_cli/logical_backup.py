"""``samyama dump``, and what ``samyama backup`` and ``samyama restore`` do with a logical backup."""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from rich.progress import Progress

from samyama._base.directory import create_private, make_private_directory, sync_directory
from samyama._base.exit_codes import Exit
from samyama._cli.connection import (
    check_local,
    connect,
    server_options,
)
from samyama._cli.output import echo
from samyama._cli.terminal import Console
from samyama._client.base import BaseDatabase
from samyama._client.database import Database, open_lost_member
from samyama.errors import Rejected

if TYPE_CHECKING:
    from samyama._client.session import Session
    from samyama._transfer.backup import Contents

__all__ = [
    "check_file",
    "dump",
    "open_session",
    "path_option",
    "program_name",
    "writing_to",
    "restore_file",
    "write_file",
]


path_option = click.option(
    "--path",
    type=click.Path(exists=True, file_okay=False),
    help="The directory of an embedded database that nobody has open, instead of a URI.",
)


def write_file(
    uri: str | None, path: str | None, database: str | None, target: Path, *, rescue: bool
) -> None:
    """Write a logical backup, and print what it holds."""
    from samyama._transfer.backup import BackupFile, export_graph

    if rescue:
        echo(
            "This member alone does not know whether its newest writes are committed, and leaves them out. To get"
            " them too, or a stopped database, use `samyama log salvage --standalone` first.",
            err=True,
        )
    opened = open_session(uri, path, database, read_only=True, rescue=rescue)
    with opened as session, writing_to(target):
        with export_graph(session, program_name()) as export, _progress(export.contents) as note:
            contents = BackupFile(target).write(export.head, note(export.records()))
        echo(f"{target}: {_words(contents)}, log index {export.head.index}")
    echo("Users, roles and privileges are not in a logical backup.", err=True)


def check_file(file: Path) -> None:
    """Print what a logical backup holds. Raises: BackupDamaged."""
    from samyama._transfer.backup import BackupFile

    head, contents = BackupFile(file).check()
    echo(f"{file}: whole; {_words(contents)}; of {head.created}, log index {head.index}")


def restore_file(file: Path, target: str, database: str | None) -> None:
    """Load a logical backup into an empty database or a new directory. Raises: BackupDamaged."""
    from samyama._transfer.backup import BackupFile

    source = BackupFile(file)
    _, contents = source.check()
    if "://" in target:
        loaded = _load_into_server(source, target, database, contents)
    elif database is None:
        loaded = _load_into_directory(source, target, contents)
    else:
        raise click.UsageError("--database is for a server: a new directory has one database")
    if loaded != contents:
        echo(f"samyama restore: {loaded} were loaded, not {contents}", err=True)
        sys.exit(Exit.BUG)
    echo(f"{target}: {_words(loaded)}")


@click.command()
@server_options
@path_option
@click.option("--database", help="The database, if it is not the one with which a session begins.")
@click.option(
    "--format",
    "format_",
    type=click.Choice(["cypher", "jsonl"]),
    default="cypher",
    show_default=True,
    help="A script, or the lines of a backup.",
)
@click.option(
    "--to",
    "target",
    type=click.Path(dir_okay=False, path_type=Path),
    help="The file to write (default: standard output); it must not exist.",
)
def dump(
    uri: str | None, path: str | None, database: str | None, format_: str, target: Path | None
) -> None:
    """Write everything in a database as a Cypher script, or as lines of JSON.

    The script creates the same graph in an empty database, of Samyama or of Neo4j: samyama shell -f
    FILE. Byte arrays have no literal in Cypher, so a graph that contains any can only be written as
    JSON.

    \b
    Examples:
      samyama dump > graph.cypher
      samyama dump --path ./graph --format jsonl | head -1
    """
    from samyama._transfer.backup import export_graph
    from samyama._transfer.backup.file import write_lines
    from samyama._transfer.backup.script import render_script

    with (
        open_session(uri, path, database, read_only=True) as session,
        writing_to(target),
        export_graph(session, program_name()) as export,
        _progress(export.contents) as note,
        _output(target) as write,
    ):
        if format_ == "jsonl":
            write_lines(write, export.head, note(export.records()))
        else:
            for statement in render_script(note(export.records())):
                write(statement.encode())


@contextmanager
def _output(target: Path | None) -> Iterator[Callable[[bytes], object]]:
    if target is None:
        yield partial(echo, nl=False) if sys.stdout.isatty() else sys.stdout.buffer.write
        sys.stdout.flush()
        return
    with create_private(target) as out:
        try:
            yield out.write
            out.flush()
        except BaseException:
            # A part of a script would load without an error.
            target.unlink()
            raise


# ------------------------------------------------------------------------------------------------- loading


def _load_into_server(
    source: Any, target: str, database: str | None, contents: Contents
) -> Contents:
    with open_session(target, None, database, read_only=False) as session:
        return _load(session, source, contents, target)


def _load_into_directory(source: Any, target: str, contents: Contents) -> Contents:
    directory = Path(target)
    if directory.exists():
        echo(f"samyama restore: {directory} exists; give a directory to be made", err=True)
        sys.exit(Exit.WRONG_USE)
    directory.parent.mkdir(parents=True, exist_ok=True)
    # Each restore has its own temporary directory. Of two with the same target, the second fails to rename it.
    with tempfile.TemporaryDirectory(".part", f"{directory.name}.", directory.parent) as parent:
        temporary = Path(parent, "data")
        make_private_directory(temporary)
        with open_session(None, str(temporary), None, read_only=False) as session:
            loaded = _load(session, source, contents, target)
        temporary.rename(directory)
    sync_directory(directory.parent)
    return loaded


def _load(session: Session, source: Any, contents: Contents, target: str) -> Contents:
    from samyama._transfer.backup import NotEmpty, load_graph
    from samyama.errors import OutcomeUnknown, SamyamaError

    has_committed = False

    def note_commit(_: Contents) -> None:
        nonlocal has_committed
        has_committed = True

    with _progress(contents) as note, writing_to(Path(target)):
        try:
            return load_graph(session, note(source.read()), note_commit)
        except NotEmpty as error:
            echo(f"samyama restore: {target} is not empty: {error}", err=True)
            sys.exit(Exit.REFUSED)
        except (SamyamaError, ValueError, TypeError, OSError) as error:
            # A directory is only put in its place when it is complete.
            if "://" not in target or not (has_committed or isinstance(error, OutcomeUnknown)):
                raise
            advice = "The restore is incomplete. Empty the database before you repeat it."
            echo(f"samyama restore: {error}\n{advice}", err=True)
            sys.exit(Exit.UNKNOWN)


# ------------------------------------------------------------------------------------------- both directions


def program_name() -> str:
    import samyama

    return f"samyama {samyama.__version__}"


@contextmanager
def open_session(
    uri: str | None,
    path: str | None,
    database: str | None,
    *,
    read_only: bool,
    rescue: bool = False,
) -> Iterator[Session]:
    """Open a session on a server or on a directory."""
    source: BaseDatabase
    if path is None:
        source = connect(uri)
    else:
        check_local()
        source = open_lost_member(path) if rescue else Database(path)
    with source:
        yield source.session(
            database=database, default_access_mode="READ" if read_only else "WRITE"
        )


@contextmanager
def writing_to(target: Path | None) -> Iterator[None]:
    """Name the target in disk errors, and reject values that it cannot represent."""
    try:
        yield
    except (ValueError, TypeError) as error:
        raise Rejected(str(error)) from None
    except OSError as error:
        if error.strerror:
            error.filename = target or "standard output"
        raise


@contextmanager
def _progress(contents: Contents) -> Iterator[Any]:
    """Show a progress bar on a terminal. Gives a function that passes records through and counts them."""
    console = Console(stderr=True)
    total = contents.schema + contents.nodes + contents.relationships
    with Progress(console=console, disable=not console.is_terminal, transient=True) as bar:
        task = bar.add_task("records", total=total)

        def note(records: Iterable[dict[str, Any]]) -> Iterator[dict[str, Any]]:
            for number, record in enumerate(records, 1):
                yield record
                if number % 1_000 == 0:
                    bar.update(task, completed=number)

        yield note


def _words(contents: Contents) -> str:
    nodes = "node" if contents.nodes == 1 else "nodes"
    relationships = "relationship" if contents.relationships == 1 else "relationships"
    return (
        f"{contents.nodes:,} {nodes}, {contents.relationships:,} {relationships},"
        f" {contents.schema:,} indexes and constraints"
    )
