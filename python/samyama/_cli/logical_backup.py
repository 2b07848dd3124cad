"""``samyama dump``, and the logical forms of ``backup`` and ``restore``."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import click

from samyama._base import codes
from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.directory import (
    staged_file,
)
from samyama._cli.connection import (
    connect,
    reject_options,
    server_options,
)
from samyama._cli.output import describe_size, echo
from samyama._cli.progress import status_line
from samyama._cli.transfer import open_graph, snapshot_sink, writing_to
from samyama._client.retry import DEFAULT_RETRY
from samyama._transfer.backup.logical import BackupSink, BackupSource, Header, JsonLinesSink
from samyama._transfer.cypher_sink import (
    BatchSink,
    CypherSink,
    NotEmpty,
    ScriptSink,
    TransactionSink,
)
from samyama._transfer.pipeline import Counts
from samyama._transfer.snapshot_sink import NewDatabase, SnapshotSink, access_of, read_only_hint
from samyama._transfer.visibility import is_samyama
from samyama.errors import ClientError

__all__ = ["check_file", "dump", "path_option", "restore_file", "write_file"]

path_option = click.option(
    "--path",
    type=click.Path(exists=True, file_okay=False),
    help="Read this data directory instead of a URI. It must not be in use.",
)


def write_file(
    uri: str | None, path: str | None, database: str | None, target: Path, *, rescue: bool
) -> None:
    """Write a logical backup, and print what it holds."""
    if rescue:
        echo(
            "Writes that this member does not know to be committed are omitted. To recover"
            " them, or a stopped database, use `samyama log salvage --standalone` first.",
            err=True,
        )
    with (
        open_graph(uri, path, database, rescue=rescue) as source,
        writing_to(target),
        status_line("counting") as progress,
    ):
        header = Header.of(source)
        counts = BackupSink(target, header).write(source, progress)
    echo(f"{target}: {_describe(counts)}, log index {header.index}")
    echo("Users, roles and privileges are not in a logical backup.", err=True)


def check_file(file: Path) -> None:
    """Print what a logical backup holds. Raises: CorruptBackup."""
    backup = BackupSource(file)
    header, counts = backup.header, backup.counts
    echo(f"{file}: intact; {_describe(counts)}; created {header.created}, log index {header.index}")


def restore_file(file: Path, target: str, database: str | None, timeout_s: float) -> None:
    """Restore a logical backup. Raises: CorruptBackup."""
    with status_line("verifying the backup") as progress:
        sink = _restore_sink(target, database, timeout_s)
        sink.write(source := BackupSource(file, progress), progress)
    echo(f"{target}: {_describe(source.counts)}")


def _restore_sink(target: str, database: str | None, timeout_s: float) -> SnapshotSink | CypherSink:
    """Create the database if possible, which is faster. An existing one can only be filled with Cypher."""
    if "://" not in target:
        return snapshot_sink(target, database, timeout_s)
    client = connect(target, timeout_s)
    session = client.session(database=database)
    try:
        kind = TransactionSink if DEFAULT_RETRY.call(lambda: is_samyama(session)) else BatchSink
        sink = kind(session)
    except NotEmpty as error:
        if not database or kind is not TransactionSink:
            raise
        raise NotEmpty(f"{error}{read_only_hint(database, access_of(client, database))}") from None
    except ClientError as error:
        is_missing = error.code == codes.DATABASE_NOT_FOUND
        if database and is_missing and is_samyama(client.session(database=SYSTEM_DATABASE)):
            return NewDatabase(client, database, timeout_s)
        raise
    reject_options(("timeout_s",), "does not apply to an existing database")
    return sink


@click.command()
@server_options
@path_option
@click.option("--database", help="Database name (default: the home database).")
@click.option(
    "--format",
    "format_",
    type=click.Choice(["cypher", "jsonl"]),
    default="cypher",
    show_default=True,
    help="Output format.",
)
@click.option(
    "--to",
    "target",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Output file; must not exist (default: stdout).",
)
def dump(
    uri: str | None, path: str | None, database: str | None, format_: str, target: Path | None
) -> None:
    """Write a database as a Cypher script or JSON Lines.

    The script recreates the graph in an empty Samyama or Neo4j database: samyama shell -f FILE. A graph with
    byte arrays needs JSON, because Cypher has no literal for them.

    \b
    Examples:
      samyama dump > graph.cypher
      samyama dump --path ./graph --format jsonl | head -1
    """
    with (
        open_graph(uri, path, database) as source,
        writing_to(target),
        _output(target) as output,
        status_line("counting") as progress,
    ):
        if format_ == "jsonl":
            JsonLinesSink(output, Header.of(source)).write(source, progress)
        else:
            ScriptSink(output).write(source, progress)


@contextmanager
def _output(target: Path | None) -> Iterator[Callable[[bytes], object]]:
    if target is None:
        yield partial(echo, nl=False) if sys.stdout.isatty() else sys.stdout.buffer.write
        sys.stdout.flush()
    else:
        # A truncated script would run without an error.
        with staged_file(target) as file:
            yield file.write


def _describe(counts: Counts) -> str:
    return f"{describe_size(counts.nodes, counts.relationships)}, {counts.schema:,} indexes and constraints"
