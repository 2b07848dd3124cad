"""A Neo4j or Samyama database, remote or embedded. Only ``write`` modifies it."""

import gc
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import IO, Any

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._client.base import BaseDatabase
from samyama._client.session import AccessMode, Session
from samyama._transfer.encoder import EncodedSeed, InconsistentIds
from samyama._transfer.graph_source import BATCH_ROWS_FIRST, COUNT_NODES, GraphSource
from samyama._transfer.migrate.findings import CannotMigrate, SourceChanged
from samyama._transfer.pipeline import Progress, Row
from samyama._transfer.visibility import PartialView, is_samyama, privileges_cover_graph
from samyama.errors import AuthError, SamyamaError

__all__ = ["SOURCE", "TARGET", "Endpoint"]

#: The titles of the two sides.
SOURCE, TARGET = "the source", "the target"
#: Overrides Neo4j's ``db.transaction.timeout``, because one query reads all relationships.
SCAN_TIMEOUT_S = 7 * 24 * 3600

#: The default language of a source may be Cypher 25, which names the types of constraints differently.
_LANGUAGE = "CYPHER 5 "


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
                database=SYSTEM_DATABASE if in_system else self._database,
                default_access_mode=mode,
                fetch_size=BATCH_ROWS_FIRST,
            ) as session:
                yield session
        except SamyamaError as error:
            error.add_note(f"This error comes from {self.title}.")
            if self.title == SOURCE and isinstance(error, AuthError):
                error.add_note(
                    "Specify --source-user, and --source-password-file or NEO4J_PASSWORD."
                )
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

    def dry_run(self, statement: str) -> None:
        """Run a statement, and roll it back."""
        with self._session("WRITE") as session, closing(session.begin_transaction()) as transaction:
            transaction.run(statement).consume()

    def name(self) -> str:
        """Return the name of the database, resolving an alias."""
        return str(self.read("CALL db.info() YIELD name RETURN name")[0]["name"])

    def bookmark(self) -> str:
        """Return a string that changes with every transaction that writes to the database."""
        with self._session("READ") as session:
            transaction = session.begin_transaction()
            transaction.run(_LANGUAGE + COUNT_NODES).consume()
            # The other parts repeat what the client has seen of other databases.
            return transaction.commit().partition(",")[0]

    @contextmanager
    def graph(self) -> Iterator[GraphSource]:
        """Open the graph for scanning."""
        with _rare_garbage_collection(), self._session("READ") as session:
            kind = _PrefetchingSource if is_samyama(session) else _Neo4jSource
            with closing(kind(session)) as source:
                self.require_complete_view()
                yield source

    def require_complete_view(self) -> str:
        """Return the name of the database. Raises: PartialView. CannotMigrate: it is ``system``."""
        name = self.name()
        if name == SYSTEM_DATABASE:
            raise CannotMigrate("`system` has no graph; choose a database with --source-database")
        if not privileges_cover_graph(self.read_system, name):
            raise PartialView.of(self.title)
        return name

    def encode(self, spool: IO[bytes], progress: Progress) -> EncodedSeed:
        """Encode the graph into the empty file ``spool``. Raises: BadInput, SourceChanged."""
        with self.graph() as source:
            try:
                return source.encode(spool, lambda text: progress(f"copying: {text}"))
            except InconsistentIds:
                raise SourceChanged from None


class _PrefetchingSource(GraphSource):
    """Lets the server compute the next batch while the caller processes the current one."""

    batch_rows_max = 20_000

    def __init__(self, session: Session) -> None:
        super().__init__(session.begin_transaction(timeout=SCAN_TIMEOUT_S))
        self._session, self._thread = session, ThreadPoolExecutor(1)
        self._pending: Future[tuple[bool, list[Row]] | None] | None = None

    def _batches(self) -> Iterator[tuple[bool, list[Row]]]:
        batches = super()._batches()
        self._pending = self._thread.submit(next, batches, None)
        while batch := self._pending.result():
            self._pending = self._thread.submit(next, batches, None)
            yield batch

    def close(self) -> None:
        if self._pending is not None and not self._pending.done():
            self._session._interrupt()
        self._thread.shutdown()


class _Neo4jSource(_PrefetchingSource):
    def _check(self) -> None:
        """Neo4j fixes a transaction's privileges when it begins, and :meth:`Endpoint.graph` checks them then."""


@contextmanager
def _rare_garbage_collection() -> Iterator[None]:
    """Rows contain no cycles, but would trigger many collections per batch."""
    thresholds = gc.get_threshold()
    gc.set_threshold(1_000_000)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
