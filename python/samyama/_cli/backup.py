"""``samyama backup`` and ``samyama restore``."""

from __future__ import annotations

import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import click

from samyama._cli import logical_backup
from samyama._cli.connection import (
    check_local,
    connect,
    login_options,
    server_options,
    usage_errors,
)
from samyama._cli.output import echo
from samyama._cli.progress import status_line
from samyama._transfer.errors import BackupDamaged

# The package for cluster backups is imported where it is used, because that takes as long as a small logical backup.
if TYPE_CHECKING:
    from samyama._transfer.archive import Until
    from samyama._transfer.archive.store import Store
    from samyama._transfer.backup.cluster import BackupDirectory, SavedGraph

__all__ = [
    "BACKUP_TIMEOUT_S",
    "backup",
    "moment",
    "restore",
    "store_at",
]

BACKUP_TIMEOUT_S, RESTORE_TIMEOUT_S = 30, 3_600


def _existing(context: click.Context, parameter: click.Parameter, text: str) -> str:
    return text if "://" in text else str(click.Path(exists=True).convert(text, parameter, context))


_backup_argument = click.argument("location", metavar="BACKUP", callback=_existing)


def _is_archive(location: str) -> bool:
    if "://" not in location and not Path(location).is_dir():
        return False
    from samyama._transfer.archive import is_archive

    return is_archive(location)


def moment(_: click.Context, __: click.Parameter, text: str | None) -> Until | None:
    """Read an option that is a transaction or a time."""
    if text is None:
        return None
    from samyama._transfer.archive import Until

    try:
        return Until.parse(text)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def store_at(location: str) -> Store:
    from samyama._transfer.archive import open_store

    with usage_errors():
        return open_store(location)


class _CreatesByDefault(click.Group):
    def parse_args(self, context: click.Context, args: list[str]) -> list[str]:
        if args and args[0] not in (*self.commands, *context.help_option_names):
            args = ["create", *args]
        return super().parse_args(context, args)


@click.group(cls=_CreatesByDefault)
def backup() -> None:
    """Take a backup, or verify one. The word `create` may be left out."""


@backup.command()
@server_options
@click.option(
    "--to",
    "target",
    required=True,
    type=click.Path(path_type=Path),
    help="What to write; it must not exist.",
)
@click.option(
    "--database",
    "databases",
    multiple=True,
    help="Copy only this database, besides `system`. Can be repeated, except with --logical.",
)
@click.option(
    "--logical",
    is_flag=True,
    help="Write one database as a file that other versions can read, without ids and users. --path implies this.",
)
@logical_backup.path_option
@click.option(
    "--rescue",
    is_flag=True,
    help="--path belongs to a member of a larger cluster, which is lost: take what this member knew.",
)
@click.option(
    "--timeout-s",
    type=click.IntRange(min=1),
    help=f"How long to wait for a member that can send a database (default: {BACKUP_TIMEOUT_S}).",
)
def create(
    uri: str | None,
    target: Path,
    databases: tuple[str, ...],
    logical: bool,
    path: str | None,
    rescue: bool,
    timeout_s: int | None,
) -> None:
    """Copy all databases of a cluster, with users and privileges, into a new directory.

    URI is bolt://HOST:PORT or neo4j://HOST:PORT, by default bolt://127.0.0.1:7687. Reads and writes can
    go on in the meantime. The backup has every write that was acknowledged before it began. It gets
    its name only when it is complete and on the disk. The user needs the privilege BACKUP, and the
    HTTP ports of the members have to be reachable. Exit code 4: nothing was written.

    \b
    Examples:
      samyama backup neo4j://127.0.0.1:7687 --to monday
      samyama backup --logical --database films --to films.backup
    """
    if rescue and path is None:
        raise click.UsageError("--rescue is about a directory: give --path")
    if logical or path is not None:
        if len(databases) > 1 or timeout_s is not None:
            raise click.UsageError("a logical backup has one database, and no --timeout-s")
        logical_backup.write_file(uri, path, next(iter(databases), None), target, rescue=rescue)
        return
    from samyama._transfer.backup.cluster import create_backup

    timeout_s = timeout_s or BACKUP_TIMEOUT_S
    client = connect(uri, timeout_s)
    with status_line("asking for the members") as progress:
        written = create_backup(client, target, databases, progress, timeout_s)
    _list(written, "written")


@backup.command()
@_backup_argument
def verify(location: str) -> None:
    """Check that a backup or an archive is complete and undamaged. No cluster is needed.

    Each graph is loaded as a node would load it, so this needs the memory of the largest database, and
    twice that for an archive, whose transactions are all applied. Exit code 1: something is missing or
    damaged, and each such file is named, with the last point that can be reached.

    \b
    Examples:
      samyama backup verify monday
      samyama backup verify s3://backups/graph
    """
    source = Path(location)
    if _is_archive(location):
        _verify_archive(location)
        return
    if not source.is_dir():
        logical_backup.check_file(source)
        return
    saved = _directory(source)
    with status_line("reading the manifest") as progress:
        problems = saved.verify(progress)
    if problems:
        raise BackupDamaged("\n".join(problems))
    _list(saved, "whole")


def _verify_archive(location: str) -> None:
    from samyama._transfer.archive import Archive

    with status_line("listing the archive") as progress:
        verdict = Archive(store_at(location), progress).verify()
    for line in verdict.ranges:
        echo(line)
    if verdict.problems:
        raise BackupDamaged("\n".join(verdict.problems))
    echo(f"{location}: whole")


@click.command()
@_backup_argument
@login_options
@click.option(
    "--into", "target", required=True, help="The URI of a cluster, or a directory to be made."
)
@click.option(
    "--database",
    help="Restore only this database of a cluster backup. For a logical backup: a new or empty database.",
)
@click.option(
    "--as", "name", help="The name that this database gets, to have it beside the present one."
)
@click.option(
    "--until",
    callback=moment,
    help="For an archive: the moment just before this time, or before this transaction of --database.",
)
@click.option(
    "--timeout-s",
    type=click.IntRange(min=1),
    help=f"How long to wait until all members have a database (default: {RESTORE_TIMEOUT_S}).",
)
def restore(
    location: str,
    target: str,
    database: str | None,
    name: str | None,
    until: Until | None,
    timeout_s: int | None,
) -> None:
    """Bring back a whole cluster, or one database, from a backup or an archive. Nothing is ever replaced.

    A whole cluster needs a new one, of any size, which gets the databases, aliases, users and privileges
    of the backup. With --database, a cluster that is in use gets one more database. If either is
    interrupted, the same command goes on. A logical backup is restored atomically into a new
    directory or database, or in many transactions into an existing empty database.
    Exit code 1: the backup is damaged. 4: nothing was changed. 5: the restore is incomplete.

    \b
    Examples:
      samyama restore monday --into neo4j://127.0.0.1:7687
      samyama restore monday --into neo4j://127.0.0.1:7687 --database films --as films-monday
      samyama restore /mnt/archive --into neo4j://127.0.0.1:7687 --until 2026-12-29T14:02:00Z
      samyama restore /mnt/archive --into neo4j://127.0.0.1:7687 --database films --until 4711 --as films-before
      samyama restore monday --into ./graph --database films
      samyama restore films.backup --into neo4j://127.0.0.1:7687 --database films
    """
    source, is_archive = Path(location), _is_archive(location)
    is_online = (is_archive or source.is_dir()) and "://" in target
    if "://" not in target:
        check_local()
    if until is not None and not is_archive:
        raise click.UsageError("--until is for an archive; a backup has only one moment")
    if until is not None and until.number is not None and database is None:
        raise click.UsageError(
            "each database numbers its own transactions: give --database, or --until a time"
        )
    if "://" not in target and timeout_s is not None:
        raise click.UsageError("--timeout-s requires a URI")
    if not is_online and name is not None:
        raise click.UsageError("--as applies only to a cluster backup that is restored to a URI")
    if name is not None and database is None:
        raise click.UsageError("--as renames one database: give --database")
    with ExitStack() as stack:
        if is_archive:
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="samyama-restore-"))
            saved = _moment_of_archive(location, Path(directory), until, database)
        elif source.is_dir():
            saved = _directory(source)
        else:
            logical_backup.restore_file(source, target, database, timeout_s or RESTORE_TIMEOUT_S)
            return
        if is_online:
            _restore_into_cluster(saved, target, database, name, timeout_s or RESTORE_TIMEOUT_S)
        else:
            _restore_into_directory(saved, Path(target), database)


def _moment_of_archive(
    location: str, directory: Path, until: Until | None, database: str | None
) -> BackupDirectory:
    from samyama._transfer.archive import Archive, Until

    notes: list[str] = []
    try:
        with status_line("listing the archive") as progress:
            notes = (archive := Archive(store_at(location), progress)).notes
            saved = archive.as_backup(directory, until or Until(), database and database.lower())
    finally:
        for note in dict.fromkeys(notes):
            echo(f"Warning: {note}", err=True)
    saved.location = location
    return saved


def _restore_into_cluster(
    saved: BackupDirectory, uri: str, database: str | None, name: str | None, timeout_s: int
) -> None:
    from samyama._transfer.backup.cluster import Restore

    source = None if database is None else _saved_database(saved, database)
    client = connect(uri, timeout_s)
    with status_line("reading the backup") as progress:
        restoring = Restore(saved, client, progress, timeout_s)
        if source is None:
            restoring.whole_cluster()
        else:
            name = (source if name is None else name).lower()
            restoring.database(source, name)
    if source is None:
        _list(saved, "restored")
    else:
        echo(f"{name}: {_words(saved.graphs[source])}")
    for note in restoring.notes:
        echo(note)


def _restore_into_directory(saved: BackupDirectory, target: Path, database: str | None) -> None:
    from samyama._transfer.snapshot_sink import NewDirectory

    if database is None:
        raise click.UsageError(
            f"a directory gets one database: give --database ({', '.join(saved.databases)}), or a URI"
        )
    source, directory = _saved_database(saved, database), NewDirectory(target)
    with status_line("checking the file") as progress:
        directory.load(saved.seed(source), (), progress)
    echo(
        f"{target}: {_words(saved.graphs[source])}, as the database neo4j, without users and privileges"
    )


def _directory(path: Path) -> BackupDirectory:
    from samyama._transfer.backup.cluster import BackupDirectory

    return BackupDirectory(path)


def _saved_database(saved: BackupDirectory, name: str) -> str:
    if name.lower() not in saved.databases:
        raise click.UsageError(f"--database is one of these: {', '.join(saved.databases)}")
    return name.lower()


def _list(saved: BackupDirectory, verdict: str) -> None:
    for name in saved.databases:
        echo(f"{name}: {_words(saved.graphs[name])}")
    echo(
        f"{saved.location}: {verdict}, with users and privileges, as of {saved.began:%Y-%m-%d %H:%M:%S} UTC"
    )
    for name, database in saved.catalog().databases.items():
        if database.seeding:
            what = f"`{name}` is a read-only copy, or an import or a restore of it had not ended"
            echo(f"Warning: {what}. Then the cluster may have lacked something.", err=True)


def _words(graph: SavedGraph) -> str:
    nodes, relationships = "s" * (graph.nodes != 1), "s" * (graph.relationships != 1)
    return (
        f"{graph.nodes:,} node{nodes}, {graph.relationships:,} relationship{relationships},"
        f" transaction {graph.transaction_number}"
    )
