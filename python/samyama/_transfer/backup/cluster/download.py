"""Downloads one database from a cluster, including every write acknowledged before the download."""

from dataclasses import dataclass
from pathlib import Path

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.directory import create_private, scratch_directory, sync_file
from samyama._base.quorum import is_quorum
from samyama._client.admin import Member, ReplicaStream
from samyama._client.retry import RetryPolicy
from samyama._core import LoadedGraph
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.pipeline import Progress
from samyama.errors import Rejected, Unavailable

__all__ = ["Download", "NoReplica", "download_catalog"]

#: One sync at the end would stall the commits of a node that shares the disk.
UNSYNCED_BYTES_MAX = 4 << 20


class NoReplica(Rejected):
    """No member could send a database."""


@dataclass
class Download:
    """Writes the graph of ``database``, whose Raft group is ``group``, to ``path``."""

    database: str
    group: int
    path: Path
    timeout_s: float
    progress: Progress
    #: For a stopped database, ``run`` sets ``earlier_fingerprint`` to the fingerprint after transaction ``earlier``.
    earlier: int | None = None
    earlier_fingerprint: int | None = None
    #: Set by ``run``: the time of the last commit, in microseconds. None if the database is stopped.
    commit_us: int | None = None
    #: Set by ``run`` for a stopped database: whether it has had no transaction since its creation or import.
    is_initial: bool = False

    def run(self, members: list[Member], *, retries: bool = True) -> None:
        """Try each member until one sends the graph, retrying for ``timeout_s``.

        Moves a member that fails to the end of ``members``, so that later downloads do not wait for it again.

        Raises: NoReplica: with each member's error. DatabaseGone. OSError: the file cannot be written.
        """

        def attempt() -> None:
            if problems := self._try_members(members):
                self.progress(f"{self.database}: {problems[0]}")
                raise Unavailable(
                    "\n  ".join([f"no member can send `{self.database}`:", *problems])
                )

        try:
            RetryPolicy(self.timeout_s if retries else 0).call(attempt)
        except Unavailable as error:
            raise NoReplica(error.message) from None

    def _try_members(self, members: list[Member]) -> list[str]:
        """Return the errors, or an empty list on success."""
        problems: list[str] = []
        stopped: dict[Member, tuple[int, ...]] = {}
        voters: dict[int, list[set[int]]] = {}
        for member in list(members):
            try:
                with member.admin.open_replica(
                    self.database, self.group, self.timeout_s
                ) as replica:
                    if replica is not None and replica.last_entry is not None:
                        stopped[member], voters[member.id] = replica.last_entry, replica.voters
                    elif replica is not None:
                        self._save(member, replica)
                        return []
            except Unavailable as error:
                problems.append(str(error))
                members[:] = sorted(members, key=member.__eq__)
        if not stopped:
            return problems or ["none of them has its data"]
        if problems and not _could_be_elected(max(stopped, key=stopped.__getitem__).id, voters):
            return [
                *problems,
                "It is stopped, and only a majority of its primaries is certain to have its last writes.",
            ]
        return self._download_newest(stopped)

    def _download_newest(self, stopped: dict[Member, tuple[int, ...]]) -> list[str]:
        """The log with the highest last entry has every committed entry (Raft's election restriction)."""
        problems = []
        for member in [member for member, last in stopped.items() if last == max(stopped.values())]:
            try:
                with member.admin.open_replica(
                    self.database, self.group, self.timeout_s
                ) as replica:
                    if replica is not None and replica.last_entry in (None, stopped[member]):
                        self._save(member, replica)
                        return []
                problems.append(f"{member.http}: its replica has changed")
            except Unavailable as error:
                problems.append(str(error))
        return problems

    def _save(self, member: Member, replica: ReplicaStream) -> None:
        self.commit_us = replica.commit_us
        with create_private(self.path, may_exist=True) as file:
            unsynced_bytes = 0
            for chunk in replica.chunks:
                unsynced_bytes += file.write(chunk)
                if unsynced_bytes >= UNSYNCED_BYTES_MAX:
                    sync_file(file.fileno())
                    unsynced_bytes = 0
                self.progress(f"{self.database}: {file.tell() / 1e6:,.0f} MB from {member.http}")
        try:
            if replica.last_entry is None:
                LoadedGraph.check(self.path)
            else:
                self.progress(f"{self.database}: replaying its log")
                graph, fingerprint, self.is_initial = LoadedGraph.replay(self.path, self.earlier)
                graph.write(self.path)
                self.earlier_fingerprint = fingerprint
        except OSError as error:
            raise Unavailable(f"{member.http}: its replica cannot be used: {error}") from None


def _could_be_elected(id: int, voters: dict[int, list[set[int]]]) -> bool:
    """``voters`` has :attr:`ReplicaStream.voters` of each member whose log is not newer."""
    supporters = [member for member, known in voters.items() if known]
    return bool(voters[id]) and all(is_quorum(supporters, half) for half in voters[id])


def download_catalog(members: list[Member], timeout_s: float) -> Catalog:
    """Return the current catalog of a cluster. Raises: as :meth:`Download.run`."""
    with scratch_directory() as directory:
        path = Path(directory, SYSTEM_DATABASE)
        Download(SYSTEM_DATABASE, 0, path, timeout_s, lambda _: None).run(members)
        return Catalog.read(path)
