"""``samyama export``."""

from __future__ import annotations

import json
from pathlib import Path

import click

from samyama._cli.connection import (
    server_options,
)
from samyama._cli.logical_backup import path_option
from samyama._cli.output import echo
from samyama._cli.progress import status_line
from samyama._cli.requirements import require_pyarrow
from samyama._cli.transfer import open_graph, writing_to

__all__ = ["command"]


@click.command("export")
@server_options
@path_option
@click.option("--database", help="The database, if it is not the one with which a session begins.")
@click.option(
    "--to", "target", type=click.Path(path_type=Path), required=True, help="A directory to be made."
)
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
def command(
    uri: str | None, path: str | None, database: str | None, target: Path, as_json: bool
) -> None:
    """Write a database at one transaction as Parquet files, for other programs and for `samyama import --from`.

    There is one file for each set of labels, and one for each type of relationship.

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
        about = {"transaction": manifest.transaction, "files": len(manifest.files)}
        echo(json.dumps(about | {"nodes": nodes, "relationships": relationships}))
        return
    echo(
        f"Exported transaction {manifest.transaction} into {target}. Nodes: {nodes:,},"
        f" relationships: {relationships:,}, indexes and constraints: {len(manifest.schema):,}"
    )
