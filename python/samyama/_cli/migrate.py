"""``samyama migrate``: ``check``, ``copy`` and ``compare``."""

import json
import sys
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path
from typing import Any

import click

from samyama._base.exit_codes import Exit
from samyama._cli.connection import connect, reject_options
from samyama._cli.failures import on_failure
from samyama._cli.migrate_options import (
    open_source,
    plan_options,
    read_config,
    source_options,
    target_options,
)
from samyama._cli.output import echo, json_option
from samyama._cli.progress import status_line
from samyama._cli.transfer import check_target, snapshot_sink
from samyama._client.database import Database
from samyama._transfer.migrate.check import check_files, check_source, compare
from samyama._transfer.migrate.comparison import Checksum, Digest
from samyama._transfer.migrate.endpoint import TARGET, Endpoint
from samyama._transfer.migrate.findings import has_problems
from samyama._transfer.migrate.migration import Migration

__all__ = ["command"]


class _CopiesByDefault(click.Group):
    def parse_args(self, context: click.Context, arguments: list[str]) -> list[str]:
        if (
            arguments
            and arguments[0] not in self.commands
            and any("://" in argument for argument in arguments)
        ):
            arguments = ["copy", *arguments]
        return super().parse_args(context, arguments)


@click.group("migrate", cls=_CopiesByDefault)
def command() -> None:
    """Migrate a database from Neo4j 5.26 or later.

    `copy` is the default subcommand.

    \b
    Examples:
      samyama migrate check neo4j://old.example.org queries.cypher
      samyama migrate neo4j://old.example.org --to neo4j://127.0.0.1:7687 --database people
    """


@command.command("check")
@click.argument("inputs", nargs=-1, required=True, metavar="[URI] [FILE]...")
@source_options
@plan_options
@click.option("--skip-graph", is_flag=True, help="Do not read the nodes and relationships.")
@json_option
def check_command(inputs: tuple[str, ...], skip_graph: bool, as_json: bool, **options: Any) -> None:
    """Report incompatibilities, without changing anything.

    Checks a running Neo4j, query files, or both. A file contains Cypher statements, or a JSON query log if it
    ends in .log, .json or .jsonl. Exits with 1 if there are problems.

    \b
    Example: samyama migrate check neo4j://old.example.org queries.cypher
    """
    uris, files = (
        [name for name in inputs if "://" in name],
        [Path(name) for name in inputs if "://" not in name],
    )
    if len(uris) > 1:
        raise click.UsageError("specify at most one URI")
    if not uris:
        reject_options((*options, "skip_graph"), "needs the URI of a source")
    source = open_source(uris[0], options) if uris else None
    config = read_config(options)
    try:
        queries, findings = check_files(files)
    except (ValueError, OSError) as error:
        raise click.UsageError(str(error)) from None
    if source is not None:
        with status_line("reading the schema") as progress:
            recent, found = check_source(source, config, progress, reads_graph=not skip_graph)
        queries, findings = queries + recent, findings + found
    if as_json:
        echo(
            json.dumps({"queries": queries, "findings": [asdict(finding) for finding in findings]})
        )
    else:
        for finding in sorted(findings, key=lambda finding: finding.is_problem):
            echo(str(finding))
        problems = sum(finding.is_problem for finding in findings)
        echo(f"Queries checked: {queries:,}. Problems: {problems:,}")
    sys.exit(Exit.FAILED if has_problems(findings) else Exit.OK)


@command.command("copy", context_settings={"show_default": True})
@click.argument("uri")
@source_options
@target_options
@plan_options
@click.option(
    "--timeout-s", type=click.IntRange(1), default=3600, help="How long to wait for replication."
)
@json_option
def copy_command(
    uri: str, to: str, database: str | None, timeout_s: int, as_json: bool, **options: Any
) -> None:
    """Copy a graph, its schema and roles, and verify the copy.

    The Neo4j at URI is only read; stop its writers first. Exits with 1, creating nothing, if there are
    problems or the source changes, and with 5 if the new database may still be read-only.

    \b
    Example: samyama migrate copy neo4j://old.example.org --source-user neo4j --to data
    """
    source, config = open_source(uri, options), read_config(options)
    with on_failure("Nothing was migrated."):
        sink = snapshot_sink(to, database, timeout_s)
        migration = Migration(source, sink, config)
        plan = migration.plan
        for finding in sorted(plan.findings, key=lambda finding: finding.is_problem):
            echo(str(finding), err=True)
        with status_line("copying") as progress:
            outcome = migration.run(progress)
    total_s = sum(outcome.steps_s.values())
    if as_json:
        summary = {
            "nodes": outcome.nodes,
            "relationships": outcome.relationships,
            "schema": [item.name for item in plan.schema],
            "roles": plan.roles.roles,
            "findings": [asdict(finding) for finding in plan.findings],
            "steps_s": outcome.steps_s,
            "total_s": total_s,
        }
        echo(json.dumps(summary | _comparison_json(outcome.digest, [])))
        return
    echo(
        f"Migrated into {sink} in {total_s:.1f} s. Indexes and constraints: {len(plan.schema)},"
        f" new roles: {', '.join(plan.roles.roles) or 'none'}"
    )
    echo(_describe_match(outcome.digest))


@command.command("compare")
@click.argument("uri")
@source_options
@target_options
@json_option
def compare_command(uri: str, to: str, database: str | None, as_json: bool, **options: Any) -> None:
    """Compare a Neo4j database with its copy, ignoring ids.

    Exits with 1 if the graphs or schemas differ.

    \b
    Example: samyama migrate compare neo4j://old.example.org --to neo4j://127.0.0.1:7687 --database people
    """
    check_target(to, database)
    if database is None and not Path(to, "IDENTITY").is_file():
        raise click.UsageError(f"{to} is not a data directory")
    source = open_source(uri, options)
    with status_line("comparing") as progress, ExitStack() as stack:
        if database is None:
            target = Endpoint(TARGET, stack.enter_context(Database(to)))
        else:
            target = Endpoint(TARGET, connect(to, scans=True), database)
        digest, found = compare(source, target, progress)
    if as_json:
        echo(json.dumps(_comparison_json(digest, found)))
    else:
        echo("\n  ".join(["The graphs differ:", *found]) if found else _describe_match(digest))
    sys.exit(Exit.FAILED if found else Exit.OK)


def _describe_match(digest: Digest) -> str:
    nodes, relationships = (
        sum((total for pattern, total in digest.items() if pattern.startswith(bracket)), Checksum())
        for bracket in "(["
    )
    return (
        f"Both sides are equal. Nodes: {nodes.count:,}, relationships: {relationships.count:,},"
        f" sum of hashes: {(nodes + relationships).hashes:032x}"
    )


def _comparison_json(digest: Digest, found: list[str]) -> dict[str, Any]:
    sums = {
        pattern: {"count": total.count, "hashes": f"{total.hashes:032x}"}
        for pattern, total in sorted(digest.items())
    }
    return {"equal": not found, "differences": found, "sums": sums}
