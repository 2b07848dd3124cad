"""``samyama history``."""

import itertools
from typing import Any

import click

from samyama._base.database_names import DEFAULT_DATABASE
from samyama._cli.backup import archive_store, parse_until
from samyama._cli.connection import (
    DEFAULT_URI,
    URI_VARIABLE,
    check_local,
    connect,
    login_options,
)
from samyama._cli.output import echo, json_option
from samyama._client.convert.json_values import encode_json
from samyama._client.convert.literals import display
from samyama._client.session import Transaction
from samyama._transfer.archive import Archive, Target
from samyama._transfer.archive.layout import time_of

__all__ = ["command"]

_PAGE_TRANSACTIONS = 2_000
_RANGE = "CALL samyama.history.range() YIELD earliest, latest"
_QUERY = """CALL samyama.history.transactions($after)
    YIELD txId, commitTime, executingUser, authenticatedUser, txMetadata, nodesCreated, nodesDeleted,
        relationshipsCreated, relationshipsDeleted, propertiesSet, labelsChanged, schemaChanges
    WITH * LIMIT $count
    WITH * WHERE txId <= $after + $count AND nodesDeleted + relationshipsDeleted >= $deleted
        AND commitTime >= coalesce($since, commitTime) AND coalesce(commitTime < $until, true)
        AND executingUser = coalesce($user, executingUser)
    RETURN * ORDER BY txId DESC LIMIT $limit"""


@click.command()
@click.argument("source", required=False, envvar=URI_VARIABLE)
@login_options
@click.option("--database", default=DEFAULT_DATABASE, show_default=True, help="Database name.")
@click.option("--since", callback=parse_until, help="Start at this transaction or time.")
@click.option("--until", callback=parse_until, help="Stop before this transaction or time.")
@click.option("--by", help="Only transactions run as this user.")
@click.option(
    "--min-deleted",
    "deleted",
    type=click.IntRange(0, 1 << 62),
    default=0,
    help="Minimum number of nodes and relationships deleted.",
)
@click.option(
    "--limit",
    type=click.IntRange(1, 1 << 62),
    default=20,
    show_default=True,
    help="Show only the latest matches.",
)
@json_option
def command(
    source: str | None,
    database: str,
    since: Target | None,
    until: Target | None,
    by: str | None,
    deleted: int,
    limit: int,
    as_json: bool,
) -> None:
    """List committed transactions.

    SOURCE is an archive, or the URI of a cluster, which retains only recent transactions. To undo one, pass
    its number to `samyama restore --until`.

    \b
    Examples:
      samyama history neo4j://127.0.0.1:7687 --database films --min-deleted 100
      samyama history /mnt/archive --database films --since 2026-12-29T14:00:00Z
    """
    source, until = source or DEFAULT_URI, until or Target()
    if source.startswith(("bolt", "neo4j")) and "://" in source:
        filters = {"user": by, "deleted": deleted, "limit": limit}
        with connect(source).session(database=database) as session:
            rows = session.execute_read(_from_cluster, since or Target(), until, filters)
    else:
        check_local()
        archive = Archive(archive_store(source), lambda _: None)
        transactions = archive.transactions(database.lower(), since, until)
        matches = (
            row
            for row in transactions
            if row["nodesDeleted"] + row["relationshipsDeleted"] >= deleted
            and by in (None, row["executingUser"])
        )
        rows = list(itertools.islice(matches, limit))
        for note in archive.notes:
            echo(f"Warning: {note}", err=True)
    if as_json:
        for row in reversed(rows):
            echo(encode_json(dict(sorted(row.items()))))
    elif rows:
        _print_table(rows[::-1])
    else:
        echo("No retained transaction matches.", err=True)


def _from_cluster(
    transaction: Transaction, since: Target, until: Target, filters: dict[str, Any]
) -> list[dict[str, Any]]:
    times = {
        name: None if bound.time_us is None else time_of(bound.time_us)
        for name, bound in (("since", since), ("until", until))
    }
    [[first, last]] = transaction.run(_RANGE).values()
    first, last = max(first, (since.number or 1) - 1), min(last, (until.number or last + 1) - 1)
    rows: list[dict[str, Any]] = []
    # The history can have gigabytes, so it is read backward in pages.
    while last > first and len(rows) < filters["limit"]:
        count = min(last - first, _PAGE_TRANSACTIONS)
        last -= count
        rows += transaction.run(_QUERY, filters | times | {"after": last, "count": count}).data()
    return rows[: filters["limit"]]


def _print_table(rows: list[dict[str, Any]]) -> None:
    def both(created: int, deleted: int) -> str:
        return " ".join([f"+{created:,}"] * bool(created) + [f"-{deleted:,}"] * bool(deleted))

    lines = [
        [
            "transaction",
            "committed",
            "user",
            "nodes",
            "relationships",
            "properties",
            "labels",
            "schema",
            "metadata",
        ]
    ]
    for row in rows:
        user, authenticated = row["executingUser"], row["authenticatedUser"]
        lines.append(
            [
                str(row["txId"]),
                f"{row['commitTime']:%Y-%m-%dT%H:%M:%S.%f}Z",
                user if user == authenticated else f"{user} (by {authenticated})",
                both(row["nodesCreated"], row["nodesDeleted"]),
                both(row["relationshipsCreated"], row["relationshipsDeleted"]),
                *(
                    f"{row[key]:,}" if row[key] else ""
                    for key in ("propertiesSet", "labelsChanged", "schemaChanges")
                ),
                display(row["txMetadata"]) if row["txMetadata"] else "",
            ]
        )
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        echo(
            "  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip()
        )
