"""Creates a database from a seed, in a new directory or on a cluster.

The graph and its schema are complete before the database appears, so there is never anything to roll back.
"""

import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._base.directory import (
    check_new_path,
    create_private,
    scratch_directory,
    scratch_file,
    staged_directory,
)
from samyama._client.base import BaseDatabase
from samyama._client.client import Client
from samyama._client.database import Database
from samyama._client.session import Transaction
from samyama._ops.cluster.seeding import GraphSeed, Seed, Seeder, Unfinished, check_database_name
from samyama._transfer.graph_source import COUNT_NODES
from samyama._transfer.pipeline import Progress, Source
from samyama._transfer.schema import SchemaStatement
from samyama.errors import OutcomeUnknown, Rejected, SamyamaError

__all__ = ["Hooks", "NewDatabase", "NewDirectory", "SnapshotSink", "access_of", "read_only_hint"]

_CREATE = "CREATE DATABASE $name OPTIONS {seed: $seed, seedMemoryBytes: $bytes, uuid: $id}"
_IDS = "SHOW DATABASES YIELD * WHERE name = $name RETURN databaseID, access"


class Hooks(Protocol):
    """Extra steps before a database is published. If one raises, nothing is created."""

    def verify(self, staged: Database, progress: Progress) -> None:
        """Check the graph and its schema, which are in the default database of ``staged``."""

    def before_publishing(self) -> list[str]:
        """Return administration commands to commit together with the database."""


class SnapshotSink(ABC):
    """A database that does not exist yet. Constructors check the target, before any time is spent on the source."""

    name = DEFAULT_DATABASE
    #: The server that will host the database, if it is already running.
    client: Client | None = None

    def write(self, source: Source, progress: Progress) -> None:
        with scratch_file() as spool:
            self.load(source.encode(spool, progress), source.schema, progress)

    @abstractmethod
    def load(
        self,
        seed: Seed,
        schema: Sequence[SchemaStatement],
        progress: Progress,
        hooks: Hooks | None = None,
    ) -> None:
        """Create the database atomically."""


class NewDirectory(SnapshotSink):
    """The data directory of a single node or an embedded database. It appears atomically."""

    def __init__(self, path: Path) -> None:
        check_new_path(path)
        self._path = path

    def __str__(self) -> str:
        return str(self._path)

    def load(
        self,
        seed: Seed,
        schema: Sequence[SchemaStatement],
        progress: Progress,
        hooks: Hooks | None = None,
    ) -> None:
        with (
            staged_directory(self._path) as directory,
            _build(directory, seed, schema, progress) as staged,
        ):
            if hooks:
                hooks.verify(staged, progress)
                _administer(staged, hooks.before_publishing())


class NewDatabase(SnapshotSink):
    """A database on a running cluster. It is read-only until all reachable replicas have it, and is never dropped.

    Raises: Unfinished: the database was or may have been created, but may still be read-only.
    """

    client: Client

    def __init__(self, client: Client, name: str, timeout_s: float) -> None:
        self.client, self.name = client, name.lower()
        check_database_name(self.name)
        if access := access_of(client, name):
            hint = read_only_hint(name, access)
            raise Rejected(f"database `{name}` already exists; choose a new name{hint}")
        self._seeder = Seeder(client, timeout_s)
        #: Distinguishes this database from one that somebody else creates under the same name.
        self._id = str(uuid.uuid4())

    def __str__(self) -> str:
        count = len(self._seeder.members)
        if down := ", ".join(str(member.id) for member in self._seeder.down):
            return f"the database {self.name} (node {down} is down, and gets it on return)"
        return f"the database {self.name}" + (f" on all {count} members" if count > 1 else "")

    def load(
        self,
        seed: Seed,
        schema: Sequence[SchemaStatement],
        progress: Progress,
        hooks: Hooks | None = None,
    ) -> None:
        with scratch_directory() as directory:
            if schema or hooks:
                with _build(directory, seed, schema, progress) as staged:
                    if hooks:
                        hooks.verify(staged, progress)
                    seed = _save(staged, directory / "graph")
            needed_bytes = self._seeder.check_memory(seed)
            seed_id = self._seeder.send(seed, progress)
        commands = [_CREATE, *(hooks.before_publishing() if hooks else ())]
        try:
            _administer(
                self.client, commands, name=self.name, seed=seed_id, bytes=needed_bytes, id=self._id
            )
        except (OutcomeUnknown, KeyboardInterrupt) as error:
            raise self._unfinished(error, "may have been created") from None
        try:
            self._seeder.wait_for_replicas(self.name, seed.fingerprint, progress)
            with self.client.session(database=SYSTEM_DATABASE) as session:
                session.execute_write(self._make_writable)
        except Unfinished:
            raise
        except (SamyamaError, OSError, KeyboardInterrupt) as error:
            raise self._unfinished(error, "was created") from None

    def _make_writable(self, transaction: Transaction) -> None:
        # The list is empty if the user lacks ACCESS to the database, which an import does not require.
        if set(transaction.run(_IDS, name=self.name).value()) - {self._id}:
            raise Unfinished(f"`{self.name}` was created, but another client has replaced it")
        transaction.run("ALTER DATABASE $name SET ACCESS READ WRITE", name=self.name)

    def _unfinished(self, cause: BaseException, state: str) -> Unfinished:
        return Unfinished(
            f"{str(cause) or 'interrupted'}\n`{self.name}` {state}, and may still be"
            f" read-only. When SHOW DATABASES YIELD * lists it as online everywhere, with the databaseID {self._id},"
            f" run ALTER DATABASE `{self.name}` SET ACCESS READ WRITE. If it stays `starting` with all members up,"
            " check their logs for a full disk."
        )


def access_of(client: Client, name: str) -> str | None:
    """Return ``read-only`` or ``read-write``, or None if there is no such database."""
    rows = client.execute_query(_IDS, {"name": name.lower()}, "r", SYSTEM_DATABASE).records
    return rows[0]["access"] if rows else None


def read_only_hint(name: str, access: str | None) -> str:
    """Return how to finish a load that was killed, if the database may be the result of one."""
    if access != "read-only":
        return ""
    return (
        "\nIt is read-only. If an interrupted run of this command created it, it is complete once it is online:"
        f" run ALTER DATABASE `{name}` SET ACCESS READ WRITE."
    )


@contextmanager
def _build(
    directory: Path, seed: Seed, schema: Sequence[SchemaStatement], progress: Progress
) -> Iterator[Database]:
    """Load a graph into a private embedded database, and create its schema, which validates the constraints."""
    progress("verifying the graph and writing its snapshot")
    with create_private(directory / "SEED") as file:
        file.writelines(seed.chunks())
    with Database(directory) as database:
        # This waits until the node is the leader, and so has started its log.
        database.execute(COUNT_NODES).consume()
        (directory / "SEED").unlink()
        for statement in schema:
            progress(statement.text)
            database.execute_query(statement.text)
        yield database


def _save(database: Database, path: Path) -> Seed:
    graph = database._engine.node.graph()
    path.touch()
    graph.write(path)
    return GraphSeed(path, f"{graph.fingerprint:032x}", path.stat().st_size)


def _administer(server: BaseDatabase, commands: list[str], **parameters: str | int) -> None:
    def work(transaction: Transaction) -> None:
        for command in commands:
            transaction.run(command, parameters).consume()

    with server.session(database=SYSTEM_DATABASE) as session:
        session.execute_write(work)
