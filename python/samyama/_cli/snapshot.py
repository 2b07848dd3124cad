"""``samyama snapshot``: reads a snapshot file, without a running node."""

from __future__ import annotations

import sys
from pathlib import Path

import click
import msgspec

from samyama._base.exit_codes import Exit
from samyama._cli.log import DATABASE, noting
from samyama._cli.output import echo
from samyama._ops.inspect import Damage, group_of, open_snapshot, snapshot_files, snapshots_of
from samyama._ops.inspect.render import plain, snapshot_lines, state_document

__all__ = ["command"]


@click.group()
def command() -> None:
    """Inspect a snapshot on disk. Nothing is changed, and the node may be running."""


@command.command()
@click.argument("path", type=click.Path(exists=True, path_type=Path))
@DATABASE
@click.option(
    "--head", "head_only", is_flag=True, help="Do not read the graph, only what stands before it."
)
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
def show(path: Path, database: str | None, head_only: bool, as_json: bool) -> None:
    """Show what is in a snapshot, and check it by computing its fingerprint again.

    PATH is a snapshot file, or a data directory, which stands for the newest snapshot of a database.
    Exit code 0: the file is undamaged. 1: it is damaged; what and where is printed.

    \b
    Example: samyama snapshot show data --database films
    """
    try:
        file = _newest(path, database) if path.is_dir() else path
        with open_snapshot(file) as snapshot, noting() as note:
            content = None
            if not head_only:
                content = snapshot.scan(lambda done, total: note(file.name, done, total))
    except Damage as damage:
        echo(f"DAMAGED {damage}", err=True)
        sys.exit(Exit.NO)
    if as_json:
        header = plain(snapshot.header) | {"fingerprint": f"{snapshot.header.fingerprint:032x}"}
        document = {
            "head": plain(snapshot.head),
            "state": state_document(snapshot.state),
            "graph": header,
        }
        if content is not None:
            document["content"] = plain(content) | {"fingerprint": f"{content.fingerprint:032x}"}
        echo(msgspec.json.format(msgspec.json.encode(document), indent=2))
        return
    for line in snapshot_lines(snapshot, content):
        echo(line)


def _newest(directory: Path, database: str | None) -> Path:
    try:
        files = snapshot_files(snapshots_of(directory, group_of(directory, database)))
    except (ValueError, OSError) as problem:
        raise click.UsageError(str(problem)) from None
    if not files:
        raise click.UsageError(f"{directory} has no snapshot of this database")
    return files[0]
