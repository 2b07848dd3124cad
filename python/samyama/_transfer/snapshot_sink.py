"""Creates a database from a seed, in a new directory or on a cluster. A failure leaves nothing behind."""

from __future__ import annotations

import tempfile
import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._base.directory import check_new_path, create_private, staged_directory
from samyama._client.base import BaseDatabase
from samyama._client.client import Client
from samyama._client.database import Database
from samyama._client.session import Query
from samyama._ops.cluster.seeding import Seed, Seeder, Unfinished, check_database_name
from samyama._transfer.graph_source import COUNT_NODES, LATEST_TRANSACTION
from samyama._transfer.pipeline import Progress, Source
from samyama._transfer.schema import SchemaStatement
from samyama.errors import OutcomeUnknown, Rejected, SamyamaError, Unavailable

__all__ = ["NewDatabase", "NewDirectory", "SnapshotSink"]


class SnapshotSink(ABC):
    """A database that does not exist yet. Constructors check the target, before any time is spent on the source."""

    name = DEFAULT_DATABASE
    #: The server that will host the database, if it is already running.
    client: Client | None = None
    _schema_commits = 0

    def write(self, source: Source, progress: Progress) -> None:
        with tempfile.TemporaryFile() as spool:
            self.load(source.encode(spool, progress), source.schema, progress)

    def load(self, seed: Seed, schema: Iterable[SchemaStatement], progress: Progress) -> None:
        with self.staged(seed, progress) as server:
            self.complete(server, schema, progress)

    @abstractmethod
    def staged(self, seed: Seed, progress: Progress) -> AbstractContextManager[BaseDatabase]:
        """Create the database, and remove it again if the block fails. The block must call :meth:`complete`."""

    def complete(
        self, server: BaseDatabase, schema: Iterable[SchemaStatement], progress: Progress
    ) -> None:
        """Make the staged database writable, and create its schema."""
        for statement in schema:
            progress(statement.text)
            result = server.execute_query(statement.text, database_=self.name)
            self._schema_commits += result.summary.counters.contains_updates


class NewDirectory(SnapshotSink):
    """The data directory of a single node or an embedded database. It appears atomically."""

    def __init__(self, path: Path) -> None:
        check_new_path(path)
        self._path = path

    def __str__(self) -> str:
        return str(self._path)

    @contextmanager
    def staged(self, seed: Seed, progress: Progress) -> Iterator[BaseDatabase]:
        progress("verifying the graph and writing its snapshot")
        with staged_directory(self._path) as directory:
            with create_private(directory / "SEED") as file:
                file.writelines(seed.pieces())
            with Database(directory) as database:
                # This waits until the node is the leader, and so has started its log.
                database.execute(COUNT_NODES).consume()
                yield database
            (directory / "SEED").unlink()


class NewDatabase(SnapshotSink):
    """A database on a running cluster. Its graph appears atomically, and is read-only until all replicas have it.

    Raises: Unfinished: a failed transfer could not be rolled back.
    """

    client: Client

    def __init__(self, client: Client, name: str, timeout_s: float) -> None:
        self.client, self.name = client, name.lower()
        check_database_name(self.name)
        if self._listed("databaseID"):
            raise Rejected(f"database `{name}` already exists; choose a new name")
        self._seeder = Seeder(client, timeout_s)
        #: Distinguishes this database from one that somebody else creates under the same name.
        self._id = str(uuid.uuid4())
        self._was_writable = False

    def __str__(self) -> str:
        count = len(self._seeder.members)
        return f"the database {self.name}" + (f" on all {count} members" if count > 1 else "")

    @contextmanager
    def staged(self, seed: Seed, progress: Progress) -> Iterator[BaseDatabase]:
        seed_id = self._seeder.send(seed, progress)
        try:
            self._run(
                "CREATE DATABASE $name OPTIONS {seed: $seed, uuid: $id}", seed=seed_id, id=self._id
            )
        except (OutcomeUnknown, KeyboardInterrupt) as error:
            raise self._left_behind(error, "may have been created") from None
        try:
            self._seeder.wait_for_copies(self.name, seed.fingerprint, progress)
            yield self.client
        except BaseException as error:
            self._roll_back(error)
            if isinstance(error, OutcomeUnknown):
                raise Unavailable(f"{error}\n`{self.name}` has been dropped.") from None
            raise

    def complete(
        self, server: BaseDatabase, schema: Iterable[SchemaStatement], progress: Progress
    ) -> None:
        self._check_not_replaced()
        self._was_writable = True
        self._run("ALTER DATABASE $name SET ACCESS READ WRITE WAIT")
        super().complete(server, schema, progress)
        self._check_not_replaced()

    def _roll_back(self, cause: BaseException) -> None:
        """Drop the database, unless that could lose somebody else's data."""
        try:
            if not (ids := self._listed("databaseID")):
                raise Rejected("it is not visible to this user, or no longer exists")
            if self._id not in ids:
                return
            if self._was_writable:
                self._run("ALTER DATABASE $name SET ACCESS READ ONLY WAIT")
                # An encoded seed is transaction 1.
                if self._latest_transaction() != 1 + self._schema_commits:
                    raise Rejected("another client may have written to it, so it is now read-only")
            elif (
                "read-write" in self._listed("access") or self._seeder.latest_applied(self.name) > 1
            ):
                raise Rejected("another client has made it writable, and may have written to it")
            self._run("DROP DATABASE $name IF EXISTS")
        except (SamyamaError, OSError, KeyboardInterrupt) as error:
            raise self._left_behind(cause, f"was not dropped: {_reason(error)}") from None

    def _left_behind(self, cause: BaseException, state: str) -> Unfinished:
        return Unfinished(
            f"{_reason(cause)}\n`{self.name}` {state}\n"
            f"It is incomplete. Run DROP DATABASE `{self.name}` before you retry."
        )

    def _check_not_replaced(self) -> None:
        if (ids := self._listed("databaseID")) and self._id not in ids:
            raise Rejected(f"database `{self.name}` was replaced during the transfer")

    def _listed(self, column: str) -> list[str]:
        """Return nothing if the user lacks ACCESS to the database, which an import does not require."""
        query = f"SHOW DATABASES YIELD name, {column} WHERE name = $name RETURN {column}"
        result = self.client.execute_query(query, {"name": self.name}, "r", SYSTEM_DATABASE)
        return [record[0] for record in result.records]

    def _latest_transaction(self) -> int:
        query = Query(LATEST_TRANSACTION, {"samyama.read": "linearizable"})
        return int(self.client.execute_query(query, None, "r", self.name).records[0][0])

    def _run(self, command: str, **parameters: object) -> None:
        parameters["name"] = self.name
        self.client.execute_query(command, parameters, database_=SYSTEM_DATABASE)


def _reason(error: BaseException) -> str:
    return str(error) or "interrupted"
