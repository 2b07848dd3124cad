"""Lets a new database of a running cluster begin with a seed, which is a whole graph (decision 0710)."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Protocol

from samyama._ops.cluster.client import (
    NodeStatus,
    NodeUnreachable,
    Refused,
    fetch_status,
    send_seed,
)
from samyama._ops.cluster.remote import Member, RemoteCluster

__all__ = ["Seed", "Seeder", "Unfinished", "check_database_name"]

POLL_INTERVAL_S = 0.1
STATUS_TIMEOUT_S = 30


class Unfinished(Exception):
    """The database may exist, and is not known to be on all members. The message says how to go on."""


class Seed(Protocol):
    """A graph in the format of ``docs/format/snapshot_content.md``."""

    @property
    def fingerprint(self) -> str: ...
    @property
    def size_bytes(self) -> int: ...
    def pieces(self) -> Iterator[bytes]: ...


def check_database_name(name: str) -> None:
    """Raise Refused for a name in lower case that CREATE DATABASE would refuse, before a seed is sent in vain."""
    if not re.fullmatch(r"(?!system)[a-z][a-z0-9.-]{2,62}", name):
        raise Refused(
            "a database's name has 3 to 63 letters, digits, dots and dashes,"
            " and begins with a letter but not with `system`"
        )


class Seeder:
    """Sends seeds to one member, and waits until the others have them.

    Raises: NodeUnreachable: a member does not answer. Refused: the user may not send seeds.
    """

    def __init__(self, cluster: RemoteCluster) -> None:
        self._timeout_s = cluster.timeout_s
        self.members = cluster.members()
        for member in self.members:
            fetch_status(member.http, STATUS_TIMEOUT_S)
        self._receiver = next(member for member in self.members if member.is_voter)
        send_seed(self._receiver.http, [], 0, self._timeout_s)

    def send(self, seed: Seed, progress: Callable[[str], None], to: int | None = None) -> str:
        """Send a seed, if possible to the member with the id ``to``, and return its id for CREATE DATABASE."""
        self._receiver = next((one for one in self.members if one.id == to), self._receiver)

        def pieces() -> Iterator[bytes]:
            sent = 0
            for piece in seed.pieces():
                sent += len(piece)
                progress(f"{sent / seed.size_bytes:.0%} sent to {self._receiver.http}")
                yield piece

        return send_seed(self._receiver.http, pieces(), seed.size_bytes, self._timeout_s)

    def has_copy(self, name: str, fingerprint: str) -> bool:
        """Return whether any member has a database with this content."""
        statuses = (fetch_status(member.http, STATUS_TIMEOUT_S) for member in self.members)
        return any(status.about(name).fingerprint == fingerprint for status in statuses)

    def full_members(self) -> list[int]:
        """Return the ids of the members whose memory is so full that no graph may grow."""
        return [one.id for one in map(_status, self.members) if one and one.memory_is_full]

    def wait_for_copies(self, name: str, fingerprint: str, progress: Callable[[str], None]) -> None:
        """Wait until every member that should keep a new database has it. Raises: Unfinished, TimeoutError."""
        deadline = time.monotonic() + self._timeout_s
        while True:
            statuses = {member: _status(member) for member in self.members}
            self._check_not_lost(name, statuses)
            missing = [
                member.http
                for member, status in statuses.items()
                if status is None or not _is_complete(status, name, fingerprint)
            ]
            if not missing:
                return
            progress(f"waiting for {', '.join(missing)}")
            if time.monotonic() > deadline:
                raise TimeoutError(f"still waiting for {', '.join(missing)}")
            time.sleep(POLL_INTERVAL_S)

    def _check_not_lost(self, name: str, statuses: dict[Member, NodeStatus | None]) -> None:
        """A receiver that has lost its seed opens an empty copy, as the others do."""
        own = statuses[self._receiver]
        is_empty = own is not None and any(one.name == name and one.is_empty for one in own.listed)
        if is_empty and all(
            one is None or one.about(name).role == "none" for one in statuses.values()
        ):
            raise Unfinished(
                f"{self._receiver.http} has lost the graph before it was on disk; its log may say why."
                f" Run DROP DATABASE `{name}`, and repeat this command"
            )


def _status(member: Member) -> NodeStatus | None:
    with suppress(NodeUnreachable):
        return fetch_status(member.http)
    return None


def _is_complete(status: NodeStatus, name: str, fingerprint: str) -> bool:
    """Return whether a member has what it should have of a database."""
    # A node that keeps nothing on disk has no list.
    listed = next((one for one in status.listed if one.name == name), None)
    if listed is not None and status.id not in listed.primaries + listed.secondaries:
        return True
    copy = status.about(name)
    lacks_vote = listed is not None and status.id in listed.primaries and copy.role == "learner"
    return copy.fingerprint == fingerprint and copy.leader is not None and not lacks_vote
