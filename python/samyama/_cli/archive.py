"""``samyama archive``."""

from __future__ import annotations

import logging
import re
import signal
import sys
import threading

import click

from samyama._base.exit_codes import Exit
from samyama._cli.backup import BACKUP_TIMEOUT_S, store_at
from samyama._cli.connection import (
    connect,
    server_options,
)
from samyama._cli.output import EchoHandler, echo
from samyama._transfer.archive import Archiver, Policy
from samyama._transfer.archive.layout import time_text

__all__ = ["command"]

_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3_600, "d": 86_400}


def _seconds(_: click.Context, __: click.Parameter, text: str | None) -> float | None:
    if text is None:
        return None
    if not (match := re.fullmatch(r"([1-9][0-9]{0,8})(ms|s|m|h|d)", text)):
        raise click.BadParameter("write a number with its unit, such as 500ms, 90s, 15m, 12h or 7d")
    return int(match[1]) * _SECONDS[match[2]]


@click.command()
@server_options
@click.option(
    "--to",
    "target",
    required=True,
    help="A directory, or s3://BUCKET/PREFIX. It is empty, or this cluster's archive.",
)
@click.option(
    "--keep",
    callback=_seconds,
    help="Every moment of this period can be restored. The archive stores it for later runs. A new archive keeps 7d.",
)
@click.option(
    "--snapshot-every",
    default="1d",
    show_default=True,
    callback=_seconds,
    help="How often a database that changes gets a new snapshot, at least.",
)
@click.option(
    "--interval",
    default="1s",
    show_default=True,
    callback=_seconds,
    help="How often new transactions are stored.",
)
@click.option("--once", is_flag=True, help="End when everything from before the start is archived.")
def command(
    uri: str | None,
    target: str,
    keep: float | None,
    snapshot_every: float,
    interval: float,
    once: bool,
) -> None:
    """Copy all databases of a cluster and then all their transactions, until it is stopped.

    URI is bolt://HOST:PORT or neo4j://HOST:PORT, by default bolt://127.0.0.1:7687. `samyama restore --until`
    brings back any moment of the archive. Failures of members and of the store are logged and tried again.
    The user needs the privilege BACKUP, and the HTTP ports of the members have to be reachable. S3 takes
    its keys from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Exit code 1: with --once, something was
    not archived.

    \b
    Examples:
      samyama archive neo4j://127.0.0.1:7687 --to /mnt/archive
      samyama archive neo4j://127.0.0.1:7687 --to s3://backups/graph --keep 30d
    """
    log, stop = logging.getLogger("samyama.archive"), threading.Event()
    log.addHandler(EchoHandler())
    log.setLevel(logging.WARNING if once else logging.INFO)
    store, policy = store_at(target), Policy(keep, snapshot_every, interval)
    archiver = Archiver(connect(uri), store, policy, BACKUP_TIMEOUT_S)
    for number in (signal.SIGINT, signal.SIGTERM):
        # The handler may interrupt this thread while it holds the lock of the event.
        signal.signal(number, lambda *_: threading.Thread(target=stop.set).start())
    log.info("archiving to %s", target)
    is_complete = archiver.run(stop, BACKUP_TIMEOUT_S if once else None)
    for database, progress in sorted(archiver.status.items()):
        echo(
            f"{database.name}: transaction {progress.last}, complete until {time_text(progress.complete_us)}"
        )
    if once and not is_complete:
        echo("samyama archive: not everything was archived", err=True)
        sys.exit(Exit.NO)
