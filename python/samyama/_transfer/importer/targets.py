"""Lets a new database begin with a seed: in a new data directory, or in a running cluster (decision 0710)."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from samyama._base.directory import create_private, make_private_directory, sync_directory
from samyama._client.client import Client
from samyama._client.database import Database
from samyama._client.status import SYSTEM_DATABASE
from samyama._ops.cluster.seeding import Seed, Seeder, Unfinished, check_database_name
from samyama.errors import ClientError, Rejected, SamyamaError

__all__ = ["NewDatabase", "NewDirectory"]


class NewDirectory:
    """The data directory of a single node or of an embedded database. It appears complete, or not at all."""

    def __init__(self, path: Path) -> None:
        if path.exists():
            raise Rejected(f"{path} exists; give a directory to be made")
        if not path.parent.is_dir():
            raise Rejected(f"there is no directory {path.parent}")
        self._path = path

    def fill(self, seed: Seed, progress: Callable[[str], None], schema: Sequence[str] = ()) -> str:
        """Make the database, run the statements of ``schema`` in it, and return where it is."""
        with self.staged(seed, progress) as database:
            for statement in schema:
                progress(statement)
                database.execute(statement).consume()
            return str(self._path)

    @contextmanager
    def staged(self, seed: Seed, progress: Callable[[str], None]) -> Iterator[Database]:
        """Give the open database in a temporary directory. It gets its name only if the block succeeds."""
        progress("checking the graph and writing its snapshot")
        parent = self._path.parent
        with tempfile.TemporaryDirectory(".part", f"{self._path.name}.", parent) as temporary:
            data = Path(temporary) / "data"
            make_private_directory(data)
            with create_private(data / "SEED") as file:
                file.writelines(seed.pieces())
            with Database(data) as database:
                # This waits until the node leads, and so has begun its log.
                database.execute("MATCH (n) RETURN count(n)").consume()
                yield database
            (data / "SEED").unlink()
            sync_directory(data)
            data.rename(self._path)
        sync_directory(parent)


class NewDatabase:
    """A database in a running cluster. The constructor checks what it can, before any time is spent on the files."""

    def __init__(self, client: Client, name: str, timeout_s: float) -> None:
        self._client, self._name = client, name.lower()
        check_database_name(self._name)
        self._run_system = partial(client.execute_query, database_=SYSTEM_DATABASE)
        query = "SHOW DATABASES YIELD name WHERE name = $name RETURN name"
        if self._run_system(query, name=self._name).records:
            raise Rejected(f"the database `{name}` exists; an import makes a new one")
        self._seeder = Seeder(client, timeout_s)
        #: Whether this object has created the database. None means that CREATE DATABASE has an unknown outcome.
        self.is_created: bool | None = False

    def fill(self, seed: Seed, progress: Callable[[str], None], schema: Sequence[str] = ()) -> str:
        """Make the database on every member, run the statements of ``schema`` in it, and return where it is."""
        name, missing = self._name, list(schema)
        try:
            self.create(seed, progress)
            self.allow_writes()
            self._run_each(missing, progress)
        except (SamyamaError, OSError, KeyboardInterrupt) as error:
            if self.is_created is False or isinstance(error, Unfinished):
                raise
            raise Unfinished(
                f"{str(error) or 'interrupted'}\nIf `{name}` was created, the cluster goes on copying it. When"
                f" SHOW DATABASES lists it on all members, run: ALTER DATABASE `{name}` SET ACCESS READ WRITE"
                + "".join(f"\nThen run in it: {statement}" for statement in missing)
            ) from None
        return self.place

    def _run_each(self, statements: list[str], progress: Callable[[str], None]) -> None:
        """Remove each statement from the list when it is done."""
        if not statements:
            return
        with self._client.session(database=self._name) as session:
            while statements:
                progress(statements[0])
                session.execute_write(lambda transaction: transaction.run(statements[0]).consume())
                del statements[0]

    @property
    def place(self) -> str:
        count = len(self._seeder.members)
        return f"the database {self._name}" + (f" on all {count} members" if count > 1 else "")

    def create(self, seed: Seed, progress: Callable[[str], None]) -> None:
        """Make the database read-only, and wait until every member has it."""
        id, name = self._seeder.send(seed, progress), self._name
        self.is_created = None
        try:
            self._run_system("CREATE DATABASE $name OPTIONS {seed: $seed}", name=name, seed=id)
        except ClientError:
            self.is_created = False
            raise
        self.is_created = True
        self._seeder.wait_for_copies(name, seed.fingerprint, progress)

    def allow_writes(self) -> None:
        self._run_system("ALTER DATABASE $name SET ACCESS READ WRITE WAIT", name=self._name)

    def drop(self) -> None:
        assert self.is_created, "only a database that this object has created may be dropped"
        self._run_system("DROP DATABASE $name IF EXISTS", name=self._name)
