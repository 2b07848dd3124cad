"""Connects the shell to a server over Bolt, or to a directory that is opened in this process."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from samyama._client.database import open
from samyama._client.remote import Remote
from samyama._client.session import Session
from samyama._core import version

__all__ = ["Connection", "connect_embedded", "connect_remote"]


@dataclass(frozen=True)
class Connection:
    """What runs the shell's statements, as functions.

    ``where`` describes the connection for the user. ``reconnect``, ``leader`` and ``console`` are
    None for an embedded database.
    """

    where: Callable[[], str]
    session: Callable[[str | None], Session]
    close: Callable[[], None]
    reconnect: Callable[[], None] | None = None
    leader: Callable[[str | None], str | None] | None = None
    console: Callable[[], str] | None = None


def connect_remote(uri: str) -> Connection:
    """Connect to a server. Raises: ValueError: the URI is wrong. Unreachable: no server answers."""
    remote = Remote(uri, f"samyama-shell/{version()}")
    return Connection(
        where=lambda: f"{remote.address} ({remote.uri})",
        session=lambda database: remote.session(database=database),
        close=remote.close,
        reconnect=remote.reconnect,
        leader=remote.leader,
        console=remote.console,
    )


def connect_embedded(path: str | None) -> Connection:
    """Open a directory, or a database in memory if ``path`` is None.

    Raises: OSError: another process has the directory open, or it is damaged.
    """
    database = open(path)
    where = f"{Path(path).resolve()} (embedded)" if path else "memory (embedded)"
    return Connection(
        where=lambda: where,
        session=lambda name: database.session(database=name),
        close=database.close,
    )
