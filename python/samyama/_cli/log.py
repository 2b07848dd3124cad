"""``samyama log``: reads the log in a node's data directory, without a running node."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import click
import msgspec
from rich.progress import Progress

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.directory import is_rocksdb
from samyama._base.exit_codes import Exit
from samyama._cli.output import echo, echo_json, json_option
from samyama._cli.terminal import Console
from samyama._ops.inspect import Corruption, group_of, replay, verify
from samyama._ops.inspect.directory import Progress as OnProgress
from samyama._ops.inspect.render import (
    Selection,
    describe_corruption,
    log_lines,
    plain,
    record_documents,
    report_lines,
)
from samyama._ops.rocksdb_log import as_segments
from samyama._ops.salvage import SalvagedDatabase, salvage
from samyama.errors import Rejected

__all__ = ["DATABASE", "command", "progress_bar"]

DIRECTORY = click.Path(exists=True, file_okay=False, path_type=Path)


DATABASE = click.option("--database", help="Database name or alias (default: neo4j).")


@contextmanager
def progress_bar() -> Iterator[OnProgress]:
    """Show a progress bar on a terminal."""
    console = Console(stderr=True)
    with Progress(console=console, transient=True, disable=not console.is_terminal) as progress:
        tasks: dict[str, Any] = {}

        def on_progress(what: str, done: int, total: int) -> None:
            if what not in tasks:
                tasks[what] = progress.add_task(what, total=total)
            progress.update(tasks[what], completed=done)

        yield on_progress


def log_directory(directory: Path) -> Path:
    """Return the directory of the log: ``directory`` itself, or ``log`` inside a data directory."""
    inner = directory / "log"
    found = inner if inner.is_dir() else directory
    if not any(found.glob("*.wal")) and not is_rocksdb(found):
        raise click.BadParameter(f"{directory}: no log found", param_hint="'DIRECTORY'")
    return found


@click.group()
def command() -> None:
    """Inspect, verify or salvage the write-ahead log.

    DIRECTORY is a node's data directory. Only `move` modifies it.
    """


@command.command()
@click.argument("directory", type=DIRECTORY)
@click.option("--from", "first", type=int, help="First log index to show.")
@click.option("--to", "last", type=int, help="Last log index to show.")
@DATABASE
@click.option("--all", "show_all", is_flag=True, help="Show all databases.")
@click.option("--effects", is_flag=True, help="Show the changes made by each entry.")
@json_option
def show(
    directory: Path,
    first: int | None,
    last: int | None,
    database: str | None,
    show_all: bool,
    effects: bool,
    as_json: bool,
) -> None:
    """Print a database's log records.

    A bar before a record number marks the end of a flush. Without --database, all records are shown if the
    log is corrupt or has no neo4j. Exits with 1 on corruption.

    \b
    Example: samyama log show data --from 100 --to 120 --effects
    """
    source = log_directory(directory)
    with progress_bar() as on_progress, as_segments(source) as segments:
        log = segments.read(progress=lambda done, total: on_progress("log", done, total))
    try:
        group = None if show_all else group_of(source.resolve().parent, database, log)
    except (Corruption, ValueError) as error:
        if database is not None:
            raise click.BadParameter(str(error), param_hint="'--database'") from None
        group = None
    selection = Selection(first, last, group)
    if as_json:
        for document in record_documents(log, selection):
            echo(msgspec.json.encode(document))
    else:
        for line in log_lines(log, selection, effects=effects):
            echo(line)
    if log.corruption is not None:
        raise log.corruption


@command.command("verify")
@click.argument("directory", type=DIRECTORY)
@json_option
def verify_command(directory: Path, as_json: bool) -> None:
    """Check a data directory for corruption.

    Verifies the identity file, the log and all snapshots, at about two million nodes a minute. Exits with 1
    on corruption. A torn write at the end of the log is not corruption.

    \b
    Example: samyama log verify data
    """
    with progress_bar() as on_progress, as_segments(directory / "log") as segments:
        report = verify(directory, on_progress, segments)
    if as_json:
        log = report.log
        document = {
            "identity": plain(report.identity),
            "groups": [
                {
                    "group": number,
                    "database": report.names.get(number),
                    "state": plain(group.state),
                }
                for number, group in sorted(log.groups.items() if log else ())
            ],
            "records": sum(len(segment.records) for segment in log.segments) if log else 0,
            "tear": plain(log.torn_tail) if log else None,
            "snapshots": {
                str(file): plain(content) | {"fingerprint": f"{content.fingerprint:032x}"}
                for file, content in report.snapshots.items()
            },
            "corruptions": [describe_corruption(corruption) for corruption in report.corruptions],
        }
        echo_json(document)
    else:
        for line in report_lines(report):
            echo(line)
    sys.exit(Exit.FAILED if report.corruptions else Exit.OK)


@command.command()
@click.argument("directory", type=DIRECTORY)
@click.option(
    "--at", type=int, help="Stop after this log index (default: the last, even if uncommitted)."
)
@DATABASE
@json_option
def graph(directory: Path, at: int | None, database: str | None, as_json: bool) -> None:
    """Replay a database and print its counts and fingerprint.

    Two replicas are identical if their fingerprints match at the same index. Exits with 1 on corruption, or
    if the index is not in the log.

    \b
    Example: samyama log graph data --at 1200
    """
    try:
        with progress_bar() as on_progress, as_segments(log_directory(directory)) as segments:
            log = segments.read()
            found = replay(directory, at, on_progress, group_of(directory, database, log), log)
    except ValueError as error:
        raise Rejected(str(error)) from None
    document = {
        "index": found.index,
        "transaction_number": found.graph.transaction_number,
        "nodes": len(found.graph.nodes),
        "relationships": len(found.graph.relationships),
        "fingerprint": f"{found.graph.fingerprint:032x}",
        "idempotency_keys": len(found.keys.clients),
        "forwarding_keys": found.keys.forwarding_keys,
        "fenced": found.fenced,
    }
    if as_json:
        echo(msgspec.json.encode(document))
        return
    for name, value in document.items():
        if value not in (None, []):
            echo(f"{name.replace('_', ' '):<19} {value}")


@command.command("salvage")
@click.argument("directory", type=DIRECTORY)
@click.option(
    "--to",
    "target",
    required=True,
    type=click.Path(path_type=Path),
    help="The new data directory; it must not exist.",
)
@click.option(
    "--standalone",
    is_flag=True,
    help="Turn a cluster member's data into a new single-node cluster.",
)
@json_option
def salvage_command(directory: Path, target: Path, standalone: bool, as_json: bool) -> None:
    """Recover data from a corrupt directory into a new one.

    Each database keeps its latest intact snapshot and its log up to the first unreadable entry. Losses are
    reported. DIRECTORY is not modified, and its node must be stopped. To recover a discarded replica, name its
    directory in quarantine/.

    \b
    Example: samyama log salvage data --to data-salvaged
    """
    with progress_bar() as on_progress:
        done = salvage(directory, target, standalone=standalone, progress=on_progress)
    if as_json:
        echo_json(done)
        return
    for corruption in done.corruptions:
        echo(f"CORRUPT {corruption}")
    for database in done.databases:
        echo(_describe_salvaged(database))
    for path in done.quarantined:
        echo(f"NOT INCLUDED: {path} may have other writes; run `samyama log salvage` on it")
    if done.is_new_cluster:
        echo("The other members may have acknowledged entries that this one never had.")
    suffix = ", as a new cluster without other members" if done.is_new_cluster else ""
    echo(f"{target}: start node {done.node} on it{suffix}")


def _describe_salvaged(database: SalvagedDatabase) -> str:
    name = database.name or f"a database of unknown name (Raft group {database.group})"
    if database.recovered_index is None:
        parts = ["NOTHING is saved"]
    else:
        parts = [f"saved up to log index {database.recovered_index}"]
    if database.lost_entries:
        qualifier = "at least " * database.may_lose_more
        parts.append(f"LOST: {qualifier}{database.lost_entries} entries")
    elif database.may_lose_more:
        parts.append("later entries MAY BE LOST")
    elif database.recovered_index is None:
        parts.append("this node had no replica")
    else:
        parts.append("nothing is lost")
    if database.name == SYSTEM_DATABASE and (database.lost_entries or database.may_lose_more):
        parts.append("changes to users, privileges and databases may be lost too")
    if database.is_renamed:
        parts.append("`system` did not list it, so this name was generated")
    if database.unconfirmed_entries and database.recovered_index is not None:
        parts.append(f"the last {database.unconfirmed_entries} are not known to be committed")
    return f"{name}{' (stopped)' * database.is_stopped}: {'; '.join(parts)}"


@command.command("move")
@click.argument("directory", type=DIRECTORY)
@click.option(
    "--to",
    required=True,
    type=click.Choice(["files", "rocksdb"]),
    help="The new log storage.",
)
def move(directory: Path, to: str) -> None:
    """Convert a stopped node's log to or from RocksDB.

    The switch is atomic, so an interrupted move can be repeated. Set storage.log afterwards.

    \b
    Example: samyama log move data --to rocksdb
    """
    from samyama import _core

    entries = _core.move_log(directory, to)
    if entries is None:
        echo(f"{directory}: the log is already stored in {to}")
    else:
        echo(f'{directory}: {entries} entries are in {to} now; set storage.log = "{to}"')
