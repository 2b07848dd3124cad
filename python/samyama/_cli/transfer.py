"""Opens the sources and sinks of the transfer commands."""

import importlib.util
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import click

from samyama._cli.connection import check_local, connect, reject_options
from samyama._client.base import BaseDatabase
from samyama._client.database import Database, open_lost_member
from samyama._transfer.graph_source import BATCH_ROWS_FIRST, GraphSource
from samyama._transfer.snapshot_sink import NewDatabase, NewDirectory, SnapshotSink
from samyama.errors import Rejected

__all__ = [
    "check_target",
    "open_graph",
    "require_pyarrow",
    "snapshot_sink",
    "writing_to",
]


@contextmanager
def open_graph(
    uri: str | None, path: str | None, database: str | None, *, rescue: bool = False
) -> Iterator[GraphSource]:
    """Read a database on a server or in a directory. The server's ``limits.query_timeout_ms`` applies."""
    server: BaseDatabase
    if path is None:
        server = connect(uri, scans=True)
    else:
        check_local()
        server = open_lost_member(path) if rescue else Database(path, read_only=True)
    with (
        server,
        server.session(
            database=database, default_access_mode="READ", fetch_size=BATCH_ROWS_FIRST
        ) as session,
    ):
        yield GraphSource(session.begin_transaction())


def require_pyarrow() -> None:
    if importlib.util.find_spec("pyarrow") is None:
        raise click.UsageError("this command needs pyarrow: pip install pyarrow")


def check_target(target: str, database: str | None) -> None:
    """Reject options that do not apply to this kind of target."""
    if ("://" in target) != (database is not None):
        raise click.UsageError("specify a URI together with --database, or a directory without it")
    if database is None:
        reject_options(("user", "password_file", "ca", "timeout_s"), "needs a URI as the target")


def snapshot_sink(target: str, database: str | None, timeout_s: float) -> SnapshotSink:
    """Return a new database on the server at ``target``, or in a new directory."""
    check_target(target, database)
    if database is None:
        return NewDirectory(Path(target))
    return NewDatabase(connect(target, timeout_s), database, timeout_s)


@contextmanager
def writing_to(target: Path | None) -> Iterator[None]:
    """Name the target in disk errors, and reject values that it cannot represent."""
    try:
        yield
    except (ValueError, TypeError) as error:
        raise Rejected(str(error)) from None
    except OSError as error:
        if error.strerror:
            error.filename = target or "standard output"
        raise
