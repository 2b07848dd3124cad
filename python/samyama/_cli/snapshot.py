"""``samyama snapshot``: reads a snapshot file, without a running node."""

from pathlib import Path

import click

from samyama._cli.log import DATABASE, progress_bar
from samyama._cli.output import echo, echo_json, json_option
from samyama._ops.inspect import group_of, open_snapshot, snapshot_files, snapshots_of
from samyama._ops.inspect.render import plain, snapshot_lines, state_document

__all__ = ["command"]


@click.group()
def command() -> None:
    """Inspect snapshot files."""


@command.command()
@click.argument("path", type=click.Path(exists=True, path_type=Path))
@DATABASE
@click.option("--header-only", is_flag=True, help="Read only the header.")
@json_option
def show(path: Path, database: str | None, header_only: bool, as_json: bool) -> None:
    """Print a snapshot's contents and verify its fingerprint.

    PATH is a snapshot file, or a data directory to use a database's latest snapshot. The node may be running.
    Exits with 1 on corruption.

    \b
    Example: samyama snapshot show data --database films
    """
    file = _newest(path, database) if path.is_dir() else path
    with open_snapshot(file) as snapshot, progress_bar() as on_progress:
        content = None
        if not header_only:
            content = snapshot.scan(lambda done, total: on_progress(file.name, done, total))
    if as_json:
        header = plain(snapshot.header) | {"fingerprint": f"{snapshot.header.fingerprint:032x}"}
        document = {
            "file_header": plain(snapshot.file_header),
            "state": state_document(snapshot.state),
            "graph": header,
        }
        if content is not None:
            document["content"] = plain(content) | {"fingerprint": f"{content.fingerprint:032x}"}
        echo_json(document)
        return
    for line in snapshot_lines(snapshot, content):
        echo(line)


def _newest(directory: Path, database: str | None) -> Path:
    try:
        files = snapshot_files(snapshots_of(directory, group_of(directory, database)))
    except (ValueError, OSError) as error:
        raise click.UsageError(str(error)) from None
    if not files:
        raise click.UsageError(f"{directory} has no snapshot of this database")
    return files[0]
