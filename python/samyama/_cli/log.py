"""``samyama log``: reads the log in a node's data directory, without a running node."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import click
import msgspec
from rich.progress import Progress

from samyama._base.exit_codes import Exit
from samyama._cli.output import echo
from samyama._cli.terminal import Console
from samyama._ops.inspect import Damage, group_of, read_log, replay, verify
from samyama._ops.inspect.directory import Progress as Note
from samyama._ops.inspect.render import (
    Selection,
    describe_damage,
    log_lines,
    plain,
    record_documents,
    verdict_lines,
)
from samyama._ops.salvage import Refused, SalvagedDatabase, salvage

__all__ = ["DATABASE", "command", "noting"]

DIRECTORY = click.Path(exists=True, file_okay=False, path_type=Path)


DATABASE = click.option("--database", help="The name or an alias of a database (default: neo4j).")


@contextmanager
def noting() -> Iterator[Note]:
    """Show on a terminal how far reading has come."""
    console = Console(stderr=True)
    with Progress(console=console, transient=True, disable=not console.is_terminal) as progress:
        tasks: dict[str, Any] = {}

        def note(what: str, done: int, total: int) -> None:
            if what not in tasks:
                tasks[what] = progress.add_task(what, total=total)
            progress.update(tasks[what], completed=done)

        yield note


def log_directory(directory: Path) -> Path:
    """Return the directory of the log's segments: ``directory`` itself, or ``log`` inside a data directory."""
    inner = directory / "log"
    found = inner if inner.is_dir() else directory
    if not any(found.glob("*.wal")):
        raise click.BadParameter(f"{directory}: there is no log in it", param_hint="'DIRECTORY'")
    return found


@click.group()
def command() -> None:
    """Inspect a node's log on disk. Except for `move`, nothing in the directory is changed.

    DIRECTORY is the node's data directory (node.data_directory).
    """


@command.command()
@click.argument("directory", type=DIRECTORY)
@click.option("--from", "first", type=int, help="First log index of the entries shown.")
@click.option("--to", "last", type=int, help="Last log index of the entries shown.")
@DATABASE
@click.option("--all", "of_all", is_flag=True, help="The records of all databases.")
@click.option("--effects", is_flag=True, help="Below each entry what its transactions did.")
@click.option("--json", "as_json", is_flag=True, help="One JSON object a record, a line each.")
def show(
    directory: Path,
    first: int | None,
    last: int | None,
    database: str | None,
    of_all: bool,
    effects: bool,
    as_json: bool,
) -> None:
    """Show the records of a database: votes, entries, truncations, purges, commit marks.

    If no database is named, and the log is damaged or has no neo4j, all records are shown. A bar
    before a record's number marks the end of a flush. Exit code 0: all records were read. 1:
    there is damage, which is printed last.

    \b
    Example: samyama log show data --from 100 --to 120 --effects
    """
    with noting() as note:
        log = read_log(
            log_directory(directory), progress=lambda done, total: note("log", done, total)
        )
    try:
        group = None if of_all else group_of(log.directory.resolve().parent, database, log)
    except (Damage, ValueError) as problem:
        if database is not None:
            raise click.BadParameter(str(problem), param_hint="'--database'") from None
        group = None
    selection = Selection(first, last, group)
    if as_json:
        for document in record_documents(log, selection):
            echo(msgspec.json.encode(document))
    else:
        for line in log_lines(log, selection, effects=effects):
            echo(line)
    if log.damage is not None:
        echo(f"DAMAGED {log.damage}", err=True)
        sys.exit(Exit.NO)


@command.command("verify")
@click.argument("directory", type=DIRECTORY)
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
def verify_command(directory: Path, as_json: bool) -> None:
    """Check the identity, every record and proposal of the log, and every snapshot with its fingerprint.

    Exit code 0: everything is right (a torn tail is not damage). 1: there is damage; what and where
    is printed. A million nodes take about half a minute.

    \b
    Example: samyama log verify data
    """
    with noting() as note:
        verdict = verify(directory, note)
    if as_json:
        log = verdict.log
        document = {
            "identity": plain(verdict.identity),
            "groups": [
                {"group": number, "database": verdict.names.get(number), "state": plain(one.state)}
                for number, one in sorted(log.groups.items() if log else ())
            ],
            "records": sum(len(segment.records) for segment in log.segments) if log else 0,
            "tear": plain(log.tear) if log else None,
            "snapshots": {
                str(file): plain(content) | {"fingerprint": f"{content.fingerprint:032x}"}
                for file, content in verdict.snapshots.items()
            },
            "damages": [describe_damage(damage) for damage in verdict.damages],
        }
        echo(msgspec.json.format(msgspec.json.encode(document), indent=2))
    else:
        for line in verdict_lines(verdict):
            echo(line)
    sys.exit(Exit.NO if verdict.damages else Exit.DONE)


@command.command()
@click.argument("directory", type=DIRECTORY)
@click.option(
    "--at", type=int, help="After this log index; else after all there is, committed or not."
)
@DATABASE
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
def graph(directory: Path, at: int | None, database: str | None, as_json: bool) -> None:
    """Rebuild a database from snapshot and log, and show its counts and the fingerprint that nodes show in /status.

    The directories of two nodes hold the same graph if the fingerprints at the same index are
    equal. Exit code 1: there is damage, or the index is not there.

    \b
    Example: samyama log graph data --at 1200
    """
    try:
        with noting() as note:
            log = read_log(log_directory(directory))
            found = replay(directory, at, note, group_of(directory, database, log), log)
    except (Damage, ValueError) as problem:
        echo(str(problem), err=True)
        sys.exit(Exit.NO)
    document = {
        "index": found.index,
        "transaction_number": found.graph.transaction_number,
        "nodes": len(found.graph.nodes),
        "relationships": len(found.graph.relationships),
        "fingerprint": f"{found.graph.fingerprint:032x}",
        "client_keys": len(found.keys.clients),
        "forward_keys": found.keys.forward_keys,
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
    help="DIRECTORY belongs to a member of a cluster: make a new cluster of one node from it.",
)
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
def salvage_command(directory: Path, target: Path, standalone: bool, as_json: bool) -> None:
    """Copy what can be saved of a damaged directory into a new one, and say what each database loses.

    Each database keeps its newest snapshot that is whole, and its entries up to the first one that
    cannot be read. DIRECTORY is not changed, and no node may run on it. Exit code 0: the new
    directory is complete, and a node can start on it. 4: nothing was written; the message says why.

    \b
    Example: samyama log salvage data --to data-salvaged
    """
    try:
        with noting() as note:
            done = salvage(directory, target, standalone=standalone, progress=note)
    except (Refused, Damage, OSError) as problem:
        echo(f"samyama: {problem}", err=True)
        sys.exit(Exit.REFUSED)
    if as_json:
        echo(msgspec.json.format(msgspec.json.encode(done), indent=2))
        return
    for damage in done.damages:
        echo(f"DAMAGED {damage}")
    for database in done.databases:
        echo(_describe_salvaged(database))
    if done.is_new_cluster:
        echo("The other members may have acknowledged entries that this one never had.")
    alone = ", as a new cluster without other members" if done.is_new_cluster else ""
    echo(f"{target}: start node {done.node} on it{alone}")


def _describe_salvaged(database: SalvagedDatabase) -> str:
    name = database.name or f"a database whose name is lost (Raft group {database.group})"
    if database.kept_index is None:
        parts = ["NOTHING is saved"]
    else:
        parts = [f"saved up to log index {database.kept_index}"]
    if database.lost_entries:
        least = "at least " * database.may_lose_more
        parts.append(f"LOST: {least}{database.lost_entries} entries")
    elif database.may_lose_more:
        parts.append("later entries MAY BE LOST")
    elif database.kept_index is None:
        parts.append("this node had no copy")
    else:
        parts.append("nothing is lost")
    if database.name == "system" and (database.lost_entries or database.may_lose_more):
        parts.append("so may be changes of users, privileges and databases")
    if database.is_renamed:
        parts.append("`system` did not list it, so it has got this name")
    if database.unconfirmed_entries and database.kept_index is not None:
        parts.append(f"the last {database.unconfirmed_entries} are not known to be committed")
    return f"{name}{' (stopped)' * database.is_stopped}: {'; '.join(parts)}"


@command.command("move")
@click.argument("directory", type=DIRECTORY)
@click.option(
    "--to",
    required=True,
    type=click.Choice(["files", "rocksdb"]),
    help="Where the log is kept from now on.",
)
def move(directory: Path, to: str) -> None:
    """Move the log of a stopped node from its own files into RocksDB, or back.

    The new log takes the place of the old one in one step, so an interrupted move can be repeated. Afterwards set
    storage.log in the node's configuration. Exit code 1: it was not moved; the message says why.

    \b
    Example: samyama log move data --to rocksdb
    """
    from samyama import _core

    try:
        entries = _core.move_log(directory, to)
    except OSError as problem:
        echo(str(problem), err=True)
        sys.exit(Exit.NO)
    if entries is None:
        echo(f"{directory}: the log is kept in {to} already")
    else:
        echo(f'{directory}: {entries} entries are in {to} now; set storage.log = "{to}"')
