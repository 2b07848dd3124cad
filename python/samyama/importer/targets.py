"""Lets a new database begin with a seed: in a new data directory, or in a running cluster (decision 0710)."""

from __future__ import annotations

import re
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from samyama._database import Database
from samyama._directory import create_private, make_private_directory, sync_directory
from samyama._remote import Address, Remote
from samyama.cluster.client import DatabaseStatus, NodeUnreachable, Refused, fetch_status, send_seed
from samyama.errors import ClientError, SamyamaError

if TYPE_CHECKING:
    from samyama.importer.seed import Seed

__all__ = ["NewDatabase", "NewDirectory", "Unfinished"]

POLL_INTERVAL_S = 0.1


class Unfinished(Exception):
    """The database may exist, and is not known to be on all members. The message says how to go on."""


class NewDirectory:
    """The data directory of a single node or of an embedded database. It appears complete, or not at all."""

    def __init__(self, path: Path) -> None:
        if path.exists():
            raise Refused(f"{path} exists; give a directory to be made")
        if not path.parent.is_dir():
            raise Refused(f"there is no directory {path.parent}")
        self._path = path

    def fill(self, seed: Seed, progress: Callable[[str], None]) -> str:
        """Make the database, and return where it is."""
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
            (data / "SEED").unlink()
            sync_directory(data)
            data.rename(self._path)
        sync_directory(parent)
        return str(self._path)


class NewDatabase:
    """A database in a running cluster. The constructor checks what it can, before any time is spent on the files."""

    def __init__(self, uri: str, name: str, timeout_s: float) -> None:
        self._uri, self._name, self._timeout_s = uri, name.lower(), timeout_s
        if self._run("SHOW DATABASES YIELD name WHERE name = $name RETURN name"):
            raise Refused(f"the database `{name}` exists; an import makes a new one")
        if not re.fullmatch(r"(?!system)[a-z][a-z0-9.-]{2,62}", self._name):
            raise Refused(
                "a database's name has 3 to 63 letters, digits, dots and dashes,"
                " and begins with a letter but not with `system`"
            )
        rows = self._run(
            "CALL samyama.cluster() YIELD http, voter RETURN http, voter ORDER BY voter DESC"
        )
        #: The HTTP address of each member, and whether it votes.
        self._members = {_reachable(http, Address.parse(uri)): votes for http, votes in rows}
        for address in self._members:
            fetch_status(address, 30)
        self._receiver = next(iter(self._members))
        send_seed(self._receiver, [], 0, timeout_s)

    def fill(self, seed: Seed, progress: Callable[[str], None]) -> str:
        """Make the database, wait until every member has it, and return where it is."""

        def pieces() -> Iterator[bytes]:
            sent = 0
            for piece in seed.pieces():
                sent += len(piece)
                progress(f"{sent / seed.size_bytes:.0%} sent to {self._receiver}")
                yield piece

        id = send_seed(self._receiver, pieces(), seed.size_bytes, self._timeout_s)
        is_created = False
        try:
            self._run("CREATE DATABASE $name OPTIONS {seed: $seed}", seed=id)
            is_created = True
            self._wait_for_copies(seed.fingerprint, progress)
            self._run("ALTER DATABASE $name SET ACCESS READ WRITE WAIT")
        except (SamyamaError, OSError, KeyboardInterrupt) as error:
            if isinstance(error, ClientError) and not is_created:
                raise
            raise Unfinished(
                f"{str(error) or 'interrupted'}\nIf `{self._name}` was created, the cluster goes on copying it. When"
                f" SHOW DATABASES lists it on all members, run: ALTER DATABASE `{self._name}` SET ACCESS READ WRITE"
            ) from None
        count = len(self._members)
        return f"the database {self._name}" + (f" on all {count} members" if count > 1 else "")

    def _wait_for_copies(self, fingerprint: str, progress: Callable[[str], None]) -> None:
        deadline = time.monotonic() + self._timeout_s
        while True:
            copies = {address: self._copy(address) for address in self._members}
            if copies[self._receiver] is None and self._has_lost_seed():
                raise Unfinished(
                    f"{self._receiver} has lost the graph before it was on disk; its log may say why."
                    f" Run DROP DATABASE `{self._name}`, and import again"
                )
            missing = [
                address
                for address, copy in copies.items()
                if copy is None
                or copy.fingerprint != fingerprint
                or copy.leader is None
                or (self._members[address] and copy.role == "learner")
            ]
            if not missing:
                return
            progress(f"waiting for {', '.join(missing)}")
            if time.monotonic() > deadline:
                raise TimeoutError(f"still waiting for {', '.join(missing)}")
            time.sleep(POLL_INTERVAL_S)

    def _has_lost_seed(self) -> bool:
        with suppress(NodeUnreachable):
            listed = fetch_status(self._receiver).listed
            return any(one.name == self._name and one.is_empty for one in listed)
        return False

    def _copy(self, address: str) -> DatabaseStatus | None:
        with suppress(NodeUnreachable):
            for database in fetch_status(address).databases:
                if database.name == self._name:
                    return database
        return None

    def _run(self, statement: str, **parameters: str) -> list[list[Any]]:
        """Run a statement on a new connection, because minutes may have passed since the last one."""
        with closing(Remote(self._uri, "samyama import")) as remote:
            return (
                remote.session(database="system")
                .run(statement, {"name": self._name, **parameters})
                .values()
            )


def _reachable(http: str, given: Address) -> str:
    host, _, port = http.rpartition(":")
    if host in ("0.0.0.0", "[::]"):
        host = given.servers[0].rpartition(":")[0]
    return f"{'' if given.verify is None else 'https://'}{host}:{port}"
