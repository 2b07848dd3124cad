"""``samyama import``."""

from __future__ import annotations

import json
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from samyama._cli.connection import (
    login_options,
)
from samyama._cli.failures import on_failure
from samyama._cli.output import echo
from samyama._cli.progress import status_line
from samyama._cli.requirements import require_pyarrow
from samyama._cli.transfer import interruptible, snapshot_sink
from samyama._transfer.importer.rejects import Rejects

__all__ = ["command"]

_WITH_AN_EXPORT = ("export", "to", "database", "rejects_file", "timeout_s", "as_json")


def _character(_: click.Context, __: click.Parameter, text: str) -> str:
    text = "\t" if text in ("TAB", "\\t") else text
    if len(text.encode()) != 1 or text in "\r\n":
        raise click.BadParameter("give one ASCII character, or TAB")
    return text


def _switch(name: str, help: str) -> Callable[[Any], Any]:
    """Return a flag that also takes ``=true`` and ``=false``, as those of neo4j-admin do."""
    return click.option(
        name,
        type=bool,
        is_flag=False,
        flag_value=True,
        default=False,
        metavar="[true|false]",
        help=help,
    )


@click.command("import", context_settings={"show_default": True})
@click.option(
    "--nodes",
    multiple=True,
    metavar="[LABELS=]FILES",
    help="Files of nodes, separated by commas; the first has the header. Can be repeated.",
)
@click.option(
    "--relationships",
    multiple=True,
    metavar="[TYPE=]FILES",
    help="Files of relationships, in the same way.",
)
@click.option(
    "--from",
    "export",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="A directory of `samyama export`, instead of --nodes and --relationships.",
)
@click.option("--to", required=True, help="A data directory to be made, or the URI of a server.")
@click.option("--database", help="With a URI: the name of the new database.")
@click.option("--delimiter", default=",", callback=_character, help="Between the fields of CSV.")
@click.option("--array-delimiter", default=";", callback=_character, help="Between list items.")
@click.option("--quote", default='"', callback=_character, help="Around a field of CSV.")
@_switch("--multiline-fields", "Quoted fields may have line breaks.")
@_switch("--trim-strings", "Remove spaces and tabs around the fields and list items of CSV.")
@_switch("--short-rows", "A row of CSV may end early. Its missing fields are empty.")
@_switch("--skip-duplicate-nodes", "Leave out every node whose id an earlier node has.")
@_switch("--skip-bad-relationships", "Leave out every relationship whose start or end is no node.")
@click.option(
    "--id-type",
    type=click.Choice(["string", "integer"], case_sensitive=False),
    default="string",
    help="The type of :ID columns in CSV.",
)
@click.option(
    "--bad-tolerance",
    type=click.IntRange(0),
    default=0,
    help="Leave out up to this many bad rows. With more, nothing is imported.",
)
@click.option(
    "--rejects",
    "rejects_file",
    type=click.Path(dir_okay=False, path_type=Path),
    default="import-rejects.jsonl",
    help="Bad rows are written here, with the reasons.",
)
@click.option(
    "--timeout-s", type=click.IntRange(1), default=3600, help="How long to wait for the members."
)
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
@login_options
def command(
    nodes: tuple[str, ...],
    relationships: tuple[str, ...],
    export: Path | None,
    to: str,
    database: str | None,
    skip_duplicate_nodes: bool,
    skip_bad_relationships: bool,
    bad_tolerance: int,
    rejects_file: Path,
    timeout_s: int,
    as_json: bool,
    **csv: Any,
) -> None:
    """Make a new database from CSV in neo4j-admin's form, Parquet or Arrow files, or from an export.

    Exit code 1: invalid input or a timeout; nothing was imported. 5: an incomplete database may remain.

    \b
    Example: samyama import --nodes Person=people.csv --relationships KNOWS=knows.parquet --to data
    """
    require_pyarrow()
    from samyama._transfer.importer.files import Dialect
    from samyama._transfer.importer.groups import parse_group
    from samyama._transfer.importer.source import FileSource
    from samyama._transfer.parquet.source import ParquetSource

    _check_origin(nodes, export)
    skips = {"duplicate node": skip_duplicate_nodes, "missing node": skip_bad_relationships}
    rejects = Rejects(rejects_file, bad_tolerance, [kind for kind, is_on in skips.items() if is_on])
    dialect = Dialect(**csv)
    with (
        interruptible(),
        on_failure("Nothing was imported."),
        status_line("reading the headers") as progress,
        closing(rejects),
        tempfile.TemporaryFile() as spool,
    ):
        sink = snapshot_sink(to, database, timeout_s)
        started, started_processor = time.monotonic(), time.process_time()
        groups = [parse_group(text, dialect, of_nodes=True) for text in nodes]
        groups += [parse_group(text, dialect, of_nodes=False) for text in relationships]
        source = ParquetSource(export, rejects) if export else FileSource(groups, dialect, rejects)
        seed = source.encode(spool, progress)
        build_s, processor_s = time.monotonic() - started, time.process_time() - started_processor
        sink.load(seed, source.schema, progress)
    total_s = time.monotonic() - started
    if as_json:
        about = {
            key: getattr(seed, key)
            for key in ("nodes", "relationships", "size_bytes", "fingerprint")
        }
        times = {"build_s": build_s, "build_processor_s": processor_s, "total_s": total_s}
        echo(json.dumps(about | {"rejected": rejects.count} | times))
        return
    echo(
        f"Imported into {sink} in {total_s:.1f} s. Nodes: {seed.nodes:,}, relationships: {seed.relationships:,}"
    )
    if rejects.count:
        echo(f"Rejected rows: {rejects.count:,}, listed in {rejects_file}")


def _check_origin(nodes: tuple[str, ...], export: Path | None) -> None:
    """An export is imported whole and as it is, so the options about files and bad rows do not apply to it."""
    context = click.get_current_context()
    if export is None and not nodes:
        raise click.UsageError("give --nodes, or --from with the directory of an export")
    for option in context.command.params if export else ():
        is_given = context.get_parameter_source(option.name or "") == ParameterSource.COMMANDLINE
        if is_given and option.expose_value and option.name not in _WITH_AN_EXPORT:
            raise click.UsageError(f"{option.opts[0]} does not apply to --from")
