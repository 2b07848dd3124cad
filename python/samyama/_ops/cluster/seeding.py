"""Creates a database in a running cluster from a seed: a snapshot of its initial graph."""

from collections.abc import Callable, Collection, Container, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from samyama._base.database_names import name_error
from samyama._base.quorum import is_quorum
from samyama._client.admin import CHUNK_BYTES, Member, list_members
from samyama._client.client import Client
from samyama._client.retry import Poll
from samyama._client.status import DatabasePlacement, NodeStatus
from samyama._core import LoadedGraph
from samyama.errors import OutcomeUnknown, Rejected, Unavailable, Unreachable

__all__ = ["GraphSeed", "Seed", "Seeder", "Unfinished", "check_database_name"]

STATUS_TIMEOUT_S = 10


class Unfinished(OutcomeUnknown):
    """An operation stopped partway. The message explains how to continue."""


class Seed(Protocol):
    """A graph in the format of ``docs/format/snapshot_content.md``."""

    @property
    def fingerprint(self) -> str: ...
    @property
    def size_bytes(self) -> int: ...
    def chunks(self) -> Iterator[bytes]: ...


@dataclass(frozen=True)
class GraphSeed:
    """A seed in a file."""

    path: Path
    fingerprint: str
    size_bytes: int

    def chunks(self) -> Iterator[bytes]:
        with self.path.open("rb") as file:
            while chunk := file.read(CHUNK_BYTES):
                yield chunk


def check_database_name(name: str) -> None:
    """Reject an invalid lowercase name before time is spent on uploading a seed."""
    if reason := name_error(name):
        raise Rejected(f"invalid database name `{name}`. {reason}")


class Seeder:
    """Uploads seeds to one member, and waits for them to replicate.

    Raises: Unreachable: half of the voters are down. Rejected: the user lacks the privilege.
    """

    def __init__(self, client: Client, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        #: The members that are unreachable or impaired, with the reasons. They get their replicas when they return.
        self.down: dict[Member, str] = {}
        self.members = list_members(client)
        voters = [member for member in self._statuses() if member.is_voter]
        if not self._is_quorum(voters):
            raise Unreachable(
                "\n".join([*self.down.values(), "a majority of the voters must be reachable"])
            )
        self.members.sort(key=self.down.__contains__)
        self._receiver = voters[0]
        self._receiver.admin.send_seed([], 0, self._timeout_s)

    def _is_quorum(self, members: Iterable[Member]) -> bool:
        voters = [member.id for member in self.members if member.is_voter]
        return is_quorum((member.id for member in members), voters)

    def _statuses(self) -> dict[Member, NodeStatus]:
        responses = self._responses()
        return {member: status for member, status in responses.items() if member not in self.down}

    def _responses(self) -> dict[Member, NodeStatus]:
        """Also update ``down``. Impaired members count as down if the others can do without them."""
        responses, errors = {}, {}
        for member in self.members:
            try:
                timeout_s = 1 if member in self.down else STATUS_TIMEOUT_S
                responses[member] = member.admin.status(timeout_s)
            except Unavailable as error:
                errors[member] = str(error)
        impaired = {
            member: why for member, status in responses.items() if (why := status.impairment)
        }
        self.down = errors | (
            impaired if self._is_quorum(responses.keys() - impaired.keys()) else {}
        )
        return responses

    def describe_down(self) -> list[str]:
        return [
            f"Node {member.id} is down ({error}). It gets its replicas when it returns."
            for member, error in self.down.items()
        ]

    def check_memory(self, seed: Seed, hosts: Container[int] | None = None) -> int:
        """Raise Rejected unless these members, or all, can load a seed while their other databases keep growing.

        Returns the bytes it needs, for the option ``seedMemoryBytes``, with which CREATE DATABASE checks again.
        """
        needed_bytes = LoadedGraph.estimate_memory(seed.chunks())
        short = [
            f"node {status.id} can spare {status.seed_bytes_max / 1e6:,.0f} MB"
            for status in self._responses().values()
            if status.seed_bytes_max < needed_bytes and (hosts is None or status.id in hosts)
        ]
        if short:
            raise Rejected(
                f"the database needs about {needed_bytes / 1e6:,.0f} MB of memory, but {', and '.join(short)}."
                " Nothing was changed. Raise limits.memory_bytes_max, stop a database, or use another cluster"
            )
        return needed_bytes

    def send(self, seed: Seed, progress: Callable[[str], None], to: int | None = None) -> str:
        """Send a seed, if possible to the member with the id ``to``, and return its id for CREATE DATABASE."""
        self._receiver = next(
            (member for member in self.members if member.id == to and member not in self.down),
            self._receiver,
        )

        def chunks() -> Iterator[bytes]:
            sent = 0
            for chunk in seed.chunks():
                sent += len(chunk)
                progress(f"{sent / seed.size_bytes:.0%} sent to {self._receiver.http}")
                yield chunk

        return self._receiver.admin.send_seed(chunks(), seed.size_bytes, self._timeout_s)

    def has_copy(self, name: str, fingerprint: str) -> bool:
        """Return whether any member has a database with this content."""
        statuses = self._statuses().values()
        return any(status.for_database(name).fingerprint == fingerprint for status in statuses)

    def has_lost(self, group: int | None) -> bool:
        """Return whether the seed of a database was lost, so that it will never have data."""
        return any(entry.group == group for entry in _lost(self._statuses().values()))

    def full_members(self) -> list[int]:
        """Return the ids of the members that have reached their memory limit."""
        return [status.id for status in self._statuses().values() if status.memory_is_full]

    def wait_for_replicas(
        self, name: str, fingerprint: str, progress: Callable[[str], None]
    ) -> None:
        """Wait until a majority of its primaries and all its reachable hosts have a new database.

        Raises: Unfinished, TimeoutError.
        """
        for _ in Poll(self._timeout_s):
            statuses = self._statuses()
            for entry in _lost(statuses.values()):
                if entry.name == name:
                    raise Unfinished(f"`{name}` cannot start, because {entry.lost_seed}")
            missing = [
                member.http
                for member, status in statuses.items()
                if not _is_complete(status, name, fingerprint)
            ]
            if not missing and statuses:
                return
            missing += [member.http for member in self.down]
            progress(f"waiting for {', '.join(missing)}")
        raise TimeoutError(f"still waiting for {', '.join(missing)}")


def _lost(statuses: Collection[NodeStatus]) -> list[DatabasePlacement]:
    """Return the databases that have lost their seeds. A member with an older catalog may be wrong about that."""
    newest = max((status.applied_index for status in statuses), default=0)
    current = (status for status in statuses if status.applied_index == newest)
    return [entry for status in current for entry in status.placements if entry.lost_seed]


def _is_complete(status: NodeStatus, name: str, fingerprint: str) -> bool:
    """Return whether a member has its replica of a database, or needs none."""
    if name in status.unreplicated:
        return False
    # An in-memory node lists no databases.
    placement = next((entry for entry in status.placements if entry.name == name), None)
    if placement is not None and status.id not in placement.primaries + placement.secondaries:
        return True
    replica = status.for_database(name)
    lacks_vote = (
        placement is not None and status.id in placement.primaries and replica.role == "learner"
    )
    is_stable = replica.leader is not None and replica.change is None
    return replica.fingerprint == fingerprint and is_stable and not lacks_vote
