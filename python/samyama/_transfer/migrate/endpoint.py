"""One database of Neo4j or of Samyama, on a server or embedded. Only ``write`` changes it."""

from __future__ import annotations

import gc
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import Any

from samyama._client.base import BaseDatabase
from samyama._client.session import AccessMode, Query, Session
from samyama.errors import AuthError, SamyamaError

__all__ = ["SOURCE", "SYSTEM", "TARGET", "Endpoint", "Row"]

SYSTEM = "system"
#: The titles of the two sides.
SOURCE, TARGET = "the source", "the target"
#: Takes the place of Neo4j's ``db.transaction.timeout``, because one query reads all relationships.
SCAN_TIMEOUT_S = 7 * 24 * 3600
#: A batch has as many rows as take about ``BATCH_CHARACTERS`` when they are printed.
BATCH_CHARACTERS, BATCH_ROWS_FIRST, BATCH_ROWS_MAX = 8 << 20, 100, 20_000
#: The size of a batch is estimated from one row in so many.
SAMPLE_STEP_ROWS = 200

#: The default language of a source may be Cypher 25, which names the types of constraints differently.
_LANGUAGE = "CYPHER 5 "
_SCANS = {
    "nodes": ("MATCH (n) RETURN count(n) AS n", "MATCH (n) RETURN id(n), labels(n), properties(n)"),
    "relationships": (
        "MATCH ()-[r]->() RETURN count(r) AS n",
        "MATCH (a)-[r]->(b) RETURN id(a), id(b), type(r), properties(r)",
    ),
}

Row = tuple[Any, ...]


class Endpoint:
    """One side of a migration.

    ``title`` names the database in messages, and is added to errors as a note. ``database`` is None for the home
    database.
    """

    def __init__(self, title: str, server: BaseDatabase, database: str | None = None) -> None:
        self.title, self._server, self._database = title, server, database

    @contextmanager
    def _session(self, mode: AccessMode, *, in_system: bool = False) -> Iterator[Session]:
        try:
            with self._server.session(
                database=SYSTEM if in_system else self._database,
                default_access_mode=mode,
                fetch_size=BATCH_ROWS_FIRST,
            ) as session:
                yield session
        except SamyamaError as error:
            error.add_note(f"This error comes from {self.title}.")
            if self.title == SOURCE and isinstance(error, AuthError):
                error.add_note("Give --source-user, and --source-password-file or NEO4J_PASSWORD.")
            if "does not speak Bolt" in str(error):
                error.add_note("Neo4j must have version 5.26 or later. Upgrade a copy of it first.")
            raise

    def read(self, query: str, **parameters: Any) -> list[dict[str, Any]]:
        with self._session("READ") as session:
            return session.run(_LANGUAGE + query, parameters).data()

    def read_system(self, query: str) -> list[dict[str, Any]]:
        with self._session("READ", in_system=True) as session:
            return session.run(_LANGUAGE + query).data()

    def write(self, statements: Iterable[str], *, in_system: bool = False) -> None:
        """Run the statements in one transaction."""
        with (
            self._session("WRITE", in_system=in_system) as session,
            session.begin_transaction() as transaction,
        ):
            for statement in statements:
                transaction.run(statement).consume()

    def try_out(self, statement: str) -> None:
        """Run a statement, and roll it back."""
        with self._session("WRITE") as session, closing(session.begin_transaction()) as transaction:
            transaction.run(statement).consume()

    def name(self) -> str:
        """Return the name of the database, also if it was given by an alias."""
        return str(self.read("CALL db.info() YIELD name RETURN name")[0]["name"])

    def bookmark(self) -> str:
        """Return a text that changes with every transaction that writes to the database."""
        with self._session("READ") as session:
            transaction = session.begin_transaction()
            transaction.run(_LANGUAGE + _SCANS["nodes"][0]).consume()
            return transaction.commit()

    def scan(
        self, what: str, verb: str, progress: Callable[[str], None]
    ) -> Generator[list[Row], None, None]:
        """Yield all ``nodes`` or ``relationships`` in batches, as the result of one query.

        A node is its id, labels and properties. A relationship is the ids of its start and its end, its type and its
        properties. The keys of properties are sorted. The server computes the next batch while the caller works.
        """
        count_query, query = _SCANS[what]
        total, done = self.read(count_query)[0]["n"], 0
        with (
            _rare_garbage_collection(),
            self._session("READ") as session,
            ThreadPoolExecutor(1) as thread,
        ):
            result = session.run(Query(_LANGUAGE + query, timeout=SCAN_TIMEOUT_S))
            fetching = thread.submit(result._take_rows, BATCH_ROWS_FIRST)
            try:
                while rows := fetching.result():
                    fetching = thread.submit(result._take_rows, _next_batch_rows(rows))
                    yield rows
                    done += len(rows)
                    progress(f"{verb} {what} of {self.title}: {done:,} of {total:,}")
            finally:
                if not fetching.done():
                    session._interrupt()


def _next_batch_rows(rows: list[Row]) -> int:
    sample = rows[::SAMPLE_STEP_ROWS]
    fitting = BATCH_CHARACTERS * len(sample) // len(repr(sample))
    return max(1, min(fitting, 2 * len(rows), BATCH_ROWS_MAX))


@contextmanager
def _rare_garbage_collection() -> Iterator[None]:
    """Rows have no cycles, but by default Python looks for some many times in each batch."""
    thresholds = gc.get_threshold()
    gc.set_threshold(1_000_000)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
