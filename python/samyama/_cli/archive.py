"""``samyama archive``."""

import logging
import re
import signal
import threading

import click

from samyama._cli.backup import BACKUP_TIMEOUT_S, archive_store
from samyama._cli.connection import (
    connect,
    server_options,
)
from samyama._cli.output import EchoHandler, echo
from samyama._transfer.archive import Archiver, Policy
from samyama._transfer.archive.layout import format_time
from samyama._transfer.errors import CorruptBackup

__all__ = ["command"]

_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3_600, "d": 86_400}


def _seconds(_: click.Context, __: click.Parameter, text: str | None) -> float | None:
    if text is None:
        return None
    if not (match := re.fullmatch(r"([1-9][0-9]{0,8})(ms|s|m|h|d)", text)):
        raise click.BadParameter("expected a duration, such as 500ms, 90s, 15m, 12h or 7d")
    return int(match[1]) * _SECONDS[match[2]]


@click.command()
@server_options
@click.option(
    "--to",
    "target",
    required=True,
    help="Directory or s3://BUCKET/PREFIX: empty, or this cluster's archive.",
)
@click.option(
    "--keep",
    callback=_seconds,
    help="Retention period, stored in the archive (initially 7d).",
)
@click.option(
    "--snapshot-every",
    default="1d",
    show_default=True,
    callback=_seconds,
    help="Maximum time between snapshots of a changing database.",
)
@click.option(
    "--interval",
    default="1s",
    show_default=True,
    callback=_seconds,
    help="How often new transactions are stored.",
)
@click.option(
    "--verify-every",
    default="1h",
    show_default=True,
    callback=_seconds,
    help="How often each database is restored as a test, in this process's memory.",
)
@click.option(
    "--replace-archive",
    is_flag=True,
    help="With --once: switch the cluster to this empty location. What its previous one lacks is no longer retained.",
)
@click.option(
    "--once",
    is_flag=True,
    help="Exit after catching up, with 1 if that fails or the archive has a gap.",
)
def command(
    uri: str | None,
    target: str,
    keep: float | None,
    snapshot_every: float,
    interval: float,
    verify_every: float,
    replace_archive: bool,
    once: bool,
) -> None:
    """Archive continuously for point-in-time recovery.

    Stores snapshots and then every transaction of all databases, for `samyama restore --until`. Failures are
    logged and retried, except a rejected password. Needs the BACKUP privilege and access to the members' HTTP
    ports. S3 uses AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

    \b
    Examples:
      samyama archive neo4j://127.0.0.1:7687 --to /mnt/archive
      samyama archive neo4j://127.0.0.1:7687 --to s3://backups/graph --keep 30d
    """
    if replace_archive and not once:
        # In the command line of a service, it would accept an unmounted volume at every start.
        raise click.UsageError(
            "--replace-archive requires --once; then start the archiver without it"
        )
    log, stop = logging.getLogger("samyama.archive"), threading.Event()
    log.addHandler(EchoHandler())
    log.setLevel(logging.WARNING if once else logging.INFO)
    store = archive_store(target)
    policy = Policy(keep, snapshot_every, interval, verify_every, replace_archive)
    archiver = Archiver(connect(uri), store, policy, BACKUP_TIMEOUT_S)
    for number in (signal.SIGINT, signal.SIGTERM):
        # The handler may interrupt this thread while it holds the lock of the event.
        signal.signal(number, lambda *_: threading.Thread(target=stop.set).start())
    log.info("archiving to %s", target)
    is_complete = archiver.run(stop, BACKUP_TIMEOUT_S if once else None)
    for database, progress in sorted(archiver.status.items()):
        echo(
            f"{database.name}: transaction {progress.last}, complete until {format_time(progress.complete_us)}"
        )
    if once and not is_complete:
        raise TimeoutError("not everything was archived")
    if once and (error := archiver.verification_error):
        raise CorruptBackup(f"the archive is up to date, but could not be verified: {error}")
    if once and archiver.gaps_before_stops and not archiver.gaps:
        raise CorruptBackup(
            "the archive has the last state, but " + ". ".join(archiver.gaps_before_stops)
        )
    if once and archiver.gaps:
        raise CorruptBackup(f"the archive is up to date, but has gaps. {'; '.join(archiver.gaps)}")
