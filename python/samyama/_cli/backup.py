"""``samyama backup`` and ``samyama restore``."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from samyama._base.directory import scratch_directory
from samyama._cli import logical_backup
from samyama._cli.connection import (
    check_local,
    connect,
    login_options,
    server_options,
    usage_errors,
)
from samyama._cli.output import describe_size, echo
from samyama._cli.progress import status_line
from samyama._transfer.errors import CorruptBackup
from samyama.errors import OutcomeUnknown

# Imported lazily: this takes as long as a small logical backup.
if TYPE_CHECKING:
    from samyama._transfer.archive import Target
    from samyama._transfer.archive.store import Store
    from samyama._transfer.backup.cluster import BackupDirectory, SavedGraph

__all__ = [
    "BACKUP_TIMEOUT_S",
    "backup",
    "parse_until",
    "restore",
    "archive_store",
]

BACKUP_TIMEOUT_S, RESTORE_TIMEOUT_S = 30, 3_600


def _existing_path(context: click.Context, parameter: click.Parameter, text: str) -> str:
    return text if "://" in text else str(click.Path(exists=True).convert(text, parameter, context))


_backup_argument = click.argument("location", metavar="BACKUP", callback=_existing_path)


def _is_archive(location: str) -> bool:
    if "://" not in location and not Path(location).is_dir():
        return False
    from samyama._transfer.archive import is_archive

    return is_archive(location)


def parse_until(_: click.Context, __: click.Parameter, text: str | None) -> Target | None:
    """Parse an option that is a transaction number or a time."""
    if text is None:
        return None
    from samyama._transfer.archive import Target

    try:
        return Target.parse(text)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def archive_store(location: str) -> Store:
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
    """Create or verify a backup.

    `create` is the default subcommand.
    """


@backup.command()
@server_options
@click.option(
    "--to",
    "target",
    required=True,
    type=click.Path(path_type=Path),
    help="Output path; must not exist.",
)
@click.option(
    "--database",
    "databases",
    multiple=True,
    help="Back up only this database and `system`. Repeatable, except with --logical.",
)
@click.option(
    "--logical",
    is_flag=True,
    help="Write one database as a portable file, without ids or users. Implied by --path.",
)
@logical_backup.path_option
@click.option(
    "--rescue",
    is_flag=True,
    help="Read --path even though it belongs to a member of a lost cluster.",
)
@click.option(
    "--timeout-s",
    type=click.IntRange(min=1),
    help=f"How long to wait for an available replica (default: {BACKUP_TIMEOUT_S}).",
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
    """Back up a running cluster.

    Copies all databases, users and privileges without blocking writes. The backup includes every write
    acknowledged before it began, and appears atomically. If a database is unavailable, the others are still
    saved, and the exit code is 5. Needs the BACKUP privilege and access to the members' HTTP ports.

    \b
    Examples:
      samyama backup neo4j://127.0.0.1:7687 --to monday
      samyama backup --logical --database films --to films.backup
    """
    if rescue and path is None:
        raise click.UsageError("--rescue requires --path")
    if logical or path is not None:
        if len(databases) > 1 or timeout_s is not None:
            raise click.UsageError(
                "a logical backup takes one --database and does not support --timeout-s"
            )
        logical_backup.write_file(uri, path, next(iter(databases), None), target, rescue=rescue)
        return
    from samyama._transfer.backup.cluster import create_backup

    timeout_s = timeout_s or BACKUP_TIMEOUT_S
    client = connect(uri, timeout_s)
    with status_line("listing the members") as progress:
        written, errors = create_backup(client, target, databases, progress, timeout_s)
    _print_summary(written, "written in part" if errors else "written")
    if errors:
        raise OutcomeUnknown("\n".join([f"{target} can be restored, but is incomplete:", *errors]))


@backup.command()
@_backup_argument
def verify(location: str) -> None:
    """Check a backup or archive offline.

    Needs enough memory for the largest database, or twice that for an archive. Exits with 1 and names the
    files if any are missing or corrupt.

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
        raise CorruptBackup("\n".join(problems))
    _print_summary(saved, "intact")
    if absent := sorted(saved.catalog.standard.keys() - saved.graphs.keys()):
        echo(f"Not in this backup: {', '.join(absent)}", err=True)


def _verify_archive(location: str) -> None:
    from samyama._transfer.archive import Archive

    with status_line("listing the archive") as progress:
        verdict = Archive(archive_store(location), progress).verify()
    for line in verdict.ranges:
        echo(line)
    if verdict.problems:
        raise CorruptBackup("\n".join(verdict.problems))
    echo(f"{location}: intact")


@click.command()
@_backup_argument
@login_options
@click.option("--to", "target", required=True, help="A cluster URI, or a new data directory.")
@click.option(
    "--database",
    help="Restore only this database. For a logical backup, the target database.",
)
@click.option("--as", "name", help="Restore the database under this name.")
@click.option(
    "--until",
    callback=parse_until,
    help="Stop just before this time, or this transaction of --database. Archives only.",
)
@click.option(
    "--trust-commit-times",
    is_flag=True,
    help="Compare --until with the recorded commit times even if a clock has jumped.",
)
@click.option(
    "--exclude-database",
    "excluded",
    multiple=True,
    help="Omit this database from a full restore. Repeatable. Archives only.",
)
@click.option(
    "--timeout-s",
    type=click.IntRange(min=1),
    help=f"How long to wait for replication (default: {RESTORE_TIMEOUT_S}).",
)
def restore(
    location: str,
    target: str,
    database: str | None,
    name: str | None,
    until: Target | None,
    trust_commit_times: bool,
    excluded: tuple[str, ...],
    timeout_s: int | None,
) -> None:
    """Restore from a backup or archive.

    Never overwrites data. A full restore needs a new cluster, of any size; --database adds one database to a
    cluster in use. Both resume when run again. A logical backup atomically creates a database, or fills
    an empty one. Exits with 1 if the backup is corrupt, and with 5 if the restore is incomplete.

    \b
    Examples:
      samyama restore monday --to neo4j://127.0.0.1:7687
      samyama restore monday --to neo4j://127.0.0.1:7687 --database films --as films-monday
      samyama restore /mnt/archive --to neo4j://127.0.0.1:7687 --until 2026-12-29T14:02:00Z
      samyama restore /mnt/archive --to neo4j://127.0.0.1:7687 --database films --until 4711 --as films-before
      samyama restore monday --to ./graph --database films
      samyama restore films.backup --to neo4j://127.0.0.1:7687 --database films
    """
    source, is_archive = Path(location), _is_archive(location)
    is_online = (is_archive or source.is_dir()) and "://" in target
    if "://" not in target:
        check_local()
    if excluded and (database is not None or not is_archive):
        raise click.UsageError("--exclude-database requires a full restore from an archive")
    if until is not None and not is_archive:
        raise click.UsageError("--until requires an archive")
    if until is not None and until.number is not None and database is None:
        raise click.UsageError(
            "transaction numbers are per database: specify --database, or a time for --until"
        )
    if trust_commit_times:
        if until is None or until.time_us is None:
            raise click.UsageError("--trust-commit-times requires a time for --until")
        until = replace(until, trusts_commit_times=True)
    if "://" not in target and timeout_s is not None:
        raise click.UsageError("--timeout-s requires a URI")
    if not is_online and name is not None:
        raise click.UsageError("--as applies only to a cluster backup that is restored to a URI")
    if name is not None and database is None:
        raise click.UsageError("--as requires --database")
    with ExitStack() as stack:
        if is_archive:
            directory = stack.enter_context(scratch_directory())
            saved = _replay_archive(location, directory, until, database, excluded)
            # `--database` may also be the name of a folder.
            database = database and saved.databases[0]
        elif source.is_dir():
            saved = _directory(source)
        else:
            logical_backup.restore_file(source, target, database, timeout_s or RESTORE_TIMEOUT_S)
            return
        if is_online:
            _restore_into_cluster(saved, target, database, name, timeout_s or RESTORE_TIMEOUT_S)
        else:
            _restore_into_directory(saved, Path(target), database)


def _replay_archive(
    location: str,
    directory: Path,
    until: Target | None,
    database: str | None,
    excluded: tuple[str, ...],
) -> BackupDirectory:
    from samyama._transfer.archive import Archive, Target

    warnings: list[str] = []
    try:
        with status_line("listing the archive") as progress:
            warnings = (archive := Archive(archive_store(location), progress)).notes
            saved = archive.as_backup(
                directory,
                until or Target(),
                database and database.lower(),
                {*map(str.lower, excluded)},
            )
    finally:
        for warning in dict.fromkeys(warnings):
            echo(f"Warning: {warning}", err=True)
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
        _print_summary(saved, "restored")
    else:
        echo(f"{name}: {_describe(saved.graphs[source])}")
    for warning in restoring.notes:
        echo(warning)


def _restore_into_directory(saved: BackupDirectory, target: Path, database: str | None) -> None:
    from samyama._transfer.snapshot_sink import NewDirectory

    if database is None:
        raise click.UsageError(
            f"a directory holds one database: specify --database ({', '.join(saved.databases)}), or a URI"
        )
    source, directory = _saved_database(saved, database), NewDirectory(target)
    with status_line("checking the file") as progress:
        directory.load(saved.seed(source), (), progress)
    echo(
        f"{target}: {_describe(saved.graphs[source])}, as the database neo4j, without users and privileges"
    )


def _directory(path: Path) -> BackupDirectory:
    from samyama._transfer.backup.cluster import BackupDirectory

    return BackupDirectory(path)


def _saved_database(saved: BackupDirectory, name: str) -> str:
    if name.lower() not in saved.databases:
        raise click.UsageError(f"--database must be one of: {', '.join(saved.databases)}")
    return name.lower()


def _print_summary(saved: BackupDirectory, verdict: str) -> None:
    for name in saved.databases:
        echo(f"{name}: {_describe(saved.graphs[name])}")
    echo(
        f"{saved.location}: {verdict}, with users and privileges, as of {saved.began:%Y-%m-%d %H:%M:%S} UTC"
    )
    for name, database in saved.catalog.databases.items():
        if database.seeding:
            what = f"`{name}` was still being imported or restored"
            echo(f"Warning: {what}, so it may be incomplete.", err=True)


def _describe(graph: SavedGraph) -> str:
    return (
        f"{describe_size(graph.nodes, graph.relationships)}, transaction {graph.transaction_number}"
    )
