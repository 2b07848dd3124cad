"""``samyama import``."""

import json
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from samyama._base.directory import scratch_file
from samyama._cli.connection import (
    login_options,
)
from samyama._cli.failures import on_failure
from samyama._cli.output import echo, json_option
from samyama._cli.progress import status_line
from samyama._cli.transfer import require_pyarrow, snapshot_sink
from samyama._transfer.importer.rejects import RejectsFile

__all__ = ["command"]

_EXPORT_OPTIONS = ("export", "to", "database", "rejects_file", "timeout_s", "as_json")


def _character(_: click.Context, __: click.Parameter, text: str) -> str:
    text = "\t" if text in ("TAB", "\\t") else text
    if len(text.encode()) != 1 or text in "\r\n":
        raise click.BadParameter("expected one ASCII character, or TAB")
    return text


def _switch(name: str, help: str) -> Callable[[Any], Any]:
    """Return a flag that also accepts ``=true`` and ``=false``, as in neo4j-admin."""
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
    help="Comma-separated node files; the first has the header. Repeatable.",
)
@click.option(
    "--relationships",
    multiple=True,
    metavar="[TYPE=]FILES",
    help="Relationship files, as for --nodes.",
)
@click.option(
    "--from",
    "export",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Import the output of `samyama export` instead.",
)
@click.option("--to", required=True, help="A cluster URI, or a new data directory.")
@click.option("--database", help="Name of the new database. Required with a URI.")
@click.option("--delimiter", default=",", callback=_character, help="CSV field delimiter.")
@click.option("--array-delimiter", default=";", callback=_character, help="List item delimiter.")
@click.option("--quote", default='"', callback=_character, help="CSV quote character.")
@_switch("--multiline-fields", "Allow line breaks in quoted fields.")
@_switch("--trim-strings", "Trim spaces and tabs around CSV fields and list items.")
@_switch("--short-rows", "Treat missing trailing CSV fields as empty.")
@_switch("--skip-duplicate-nodes", "Skip nodes with a duplicate id.")
@_switch("--skip-bad-relationships", "Skip relationships that refer to a missing node.")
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
    help="Skip up to this many bad rows before failing.",
)
@click.option(
    "--rejects",
    "rejects_file",
    type=click.Path(dir_okay=False, path_type=Path),
    default="import-rejects.jsonl",
    help="File for rejected rows and their errors.",
)
@click.option(
    "--timeout-s", type=click.IntRange(1), default=3600, help="How long to wait for replication."
)
@json_option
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
    """Bulk-load CSV, Parquet or Arrow files into a new database.

    CSV files use the neo4j-admin header format. Exits with 1 if the input is invalid, and with 5 if an
    incomplete database is left behind.

    \b
    Example: samyama import --nodes Person=people.csv --relationships KNOWS=knows.parquet --to data
    """
    require_pyarrow()
    from samyama._transfer.importer.files import Dialect
    from samyama._transfer.importer.groups import parse_group
    from samyama._transfer.importer.source import FileSource
    from samyama._transfer.parquet.source import ParquetSource

    _check_source(nodes, export)
    skips = {"duplicate node": skip_duplicate_nodes, "missing node": skip_bad_relationships}
    rejects = RejectsFile(
        rejects_file, bad_tolerance, [kind for kind, is_on in skips.items() if is_on]
    )
    dialect = Dialect(**csv)
    with (
        on_failure("Nothing was imported."),
        status_line("reading the headers") as progress,
        closing(rejects),
        scratch_file() as spool,
    ):
        sink = snapshot_sink(to, database, timeout_s)
        started, started_cpu = time.monotonic(), time.process_time()
        groups = [parse_group(text, dialect, of_nodes=True) for text in nodes]
        groups += [parse_group(text, dialect, of_nodes=False) for text in relationships]
        source = ParquetSource(export, rejects) if export else FileSource(groups, dialect, rejects)
        seed = source.encode(spool, progress)
        build_s, cpu_s = time.monotonic() - started, time.process_time() - started_cpu
        sink.load(seed, source.schema, progress)
    total_s = time.monotonic() - started
    if as_json:
        summary = {
            key: getattr(seed, key)
            for key in ("nodes", "relationships", "size_bytes", "fingerprint")
        }
        times = {"build_s": build_s, "build_cpu_s": cpu_s, "total_s": total_s}
        echo(json.dumps(summary | {"rejected": rejects.count} | times))
        return
    echo(
        f"Imported into {sink} in {total_s:.1f} s. Nodes: {seed.nodes:,}, relationships: {seed.relationships:,}"
    )
    if rejects.count:
        echo(f"Rejected rows: {rejects.count:,}, listed in {rejects_file}")


def _check_source(nodes: tuple[str, ...], export: Path | None) -> None:
    """Reject the options for files and bad rows when importing an export, which is loaded as is."""
    context = click.get_current_context()
    if export is None and not nodes:
        raise click.UsageError("specify --nodes, or --from with the directory of an export")
    for option in context.command.params if export else ():
        is_explicit = context.get_parameter_source(option.name or "") == ParameterSource.COMMANDLINE
        if is_explicit and option.expose_value and option.name not in _EXPORT_OPTIONS:
            raise click.UsageError(f"{option.opts[0]} does not apply to --from")
