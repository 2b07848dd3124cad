"""``samyama export``."""

import json
from pathlib import Path

import click

from samyama._cli.connection import (
    server_options,
)
from samyama._cli.logical_backup import path_option
from samyama._cli.output import echo, json_option
from samyama._cli.progress import status_line
from samyama._cli.transfer import open_graph, require_pyarrow, writing_to

__all__ = ["command"]


@click.command("export")
@server_options
@path_option
@click.option("--database", help="Database name (default: the home database).")
@click.option(
    "--to",
    "target",
    type=click.Path(path_type=Path),
    required=True,
    help="Output directory; must not exist.",
)
@json_option
def command(
    uri: str | None, path: str | None, database: str | None, target: Path, as_json: bool
) -> None:
    """Export a database to Parquet files.

    Writes a consistent snapshot, with one file per label set and relationship type. `samyama import --from`
    reads it back.

    \b
    Example: samyama export neo4j://127.0.0.1:7687 --database people --to people-tables
    """
    require_pyarrow()
    from samyama._transfer.parquet.sink import ParquetSink

    with (
        open_graph(uri, path, database) as source,
        writing_to(target),
        status_line("counting") as progress,
    ):
        manifest = ParquetSink(target).write(source, progress)
    nodes, relationships = manifest.count("nodes"), manifest.count("relationships")
    if as_json:
        summary = {"transaction": manifest.transaction, "files": len(manifest.files)}
        echo(json.dumps(summary | {"nodes": nodes, "relationships": relationships}))
        return
    echo(
        f"Exported transaction {manifest.transaction} into {target}. Nodes: {nodes:,},"
        f" relationships: {relationships:,}, indexes and constraints: {len(manifest.schema):,}"
    )
