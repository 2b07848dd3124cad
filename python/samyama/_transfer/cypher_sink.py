"""Loads a graph with Cypher, where a seed cannot be used: into Neo4j, an existing database or a script."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from samyama import _core
from samyama._base import codes
from samyama._client.convert.literals import literal
from samyama._client.retry import DEFAULT_RETRY
from samyama._client.session import Session, Transaction
from samyama._ops.cluster.seeding import Unfinished
from samyama._transfer.encoder import grouped
from samyama._transfer.errors import BadInput
from samyama._transfer.graph_source import COUNT_NODES
from samyama._transfer.pipeline import Progress, Row, RowSource
from samyama._transfer.schema import show_schema
from samyama._transfer.selection import name_pattern
from samyama._transfer.visibility import has_full_visibility, is_samyama, privileges_cover_graph
from samyama.errors import ClientError, OutcomeUnknown, Rejected, SamyamaError, TransientError

__all__ = ["BatchSink", "CypherSink", "NotEmpty", "ScriptSink", "TransactionSink", "require_empty"]


SCRIPT_ROWS_MAX = 500
#: A script tags its nodes with this label and key, so that relationships can find them.
_LABEL, _KEY = "SamyamaDump", "samyama dump"
_TOO_LARGE = (
    "Nothing was restored: an existing database is loaded in one transaction. To avoid its limits,"
    " pass --database with a new name, or drop the empty database and pass its name."
)

#: A clause that creates one entity from ``row``, with the rows to run it on.
_Inserts = Sequence[tuple[str, list[list[Any]]]]


class NotEmpty(Rejected):
    """The target database has nodes, indexes or constraints, or may have hidden ones."""


class CypherSink(ABC):
    """Generates the statements. Subclasses run or print them, and decide how a relationship finds its nodes."""

    def write(self, source: RowSource, progress: Progress) -> None:
        # Constraints come first to reject bad data early. Indexes come last, because a bulk build is faster.
        self._create_schema(source, "constraint")
        for of_nodes, rows in source.batches(progress):
            if of_nodes:
                self._create_nodes(_node_inserts(rows))
            else:
                self._create_relationships(_relationship_inserts(rows))
        self._create_schema(source, "index")

    def _create_schema(self, source: RowSource, kind: str) -> None:
        for statement in source.schema:
            if statement.kind == kind:
                self._execute(statement.text)

    @abstractmethod
    def _execute(self, statement: str) -> None: ...

    @abstractmethod
    def _create_nodes(self, inserts: _Inserts) -> None:
        """A row is ``[id, properties]``. The clause binds ``n``."""

    @abstractmethod
    def _create_relationships(self, inserts: _Inserts) -> None:
        """A row is ``[start id, end id, properties]``. The clause requires ``s`` and ``e``, and binds ``r``."""


def _node_inserts(rows: list[Row]) -> _Inserts:
    return [
        (
            f"CREATE (n{name_pattern(labels)}) SET n = row[1]",
            [[id, values] for id, _, values in group],
        )
        for labels, group in grouped(rows, lambda row: tuple(row[1])).items()
    ]


def _relationship_inserts(rows: list[Row]) -> _Inserts:
    return [
        (
            f"CREATE (s)-[r{name_pattern([type])}]->(e) SET r = row[2]",
            [[start, end, values] for _, _, values, start, end in group],
        )
        for type, group in grouped(rows, lambda row: row[1]).items()
    ]


class ScriptSink(CypherSink):
    """A script for Samyama or Neo4j.

    Raises: TypeError: a property is a byte array, which has no literal. Rejected: an entity is too large.
    """

    def __init__(self, output: Callable[[bytes], object]) -> None:
        self._output = output

    def write(self, source: RowSource, progress: Progress) -> None:
        self._execute(f"CREATE CONSTRAINT `{_KEY}` FOR (n:{_LABEL}) REQUIRE n.`{_KEY}` IS UNIQUE")
        super().write(source, progress)
        untag = f"REMOVE n:{_LABEL} REMOVE n.`{_KEY}`"
        self._execute(f"MATCH (n:{_LABEL}) CALL (n) {{ {untag} }} IN TRANSACTIONS OF 10000 ROWS")
        self._execute(f"DROP CONSTRAINT `{_KEY}`")

    def _execute(self, statement: str) -> None:
        self._output(f"{statement};\n".encode())

    def _create_nodes(self, inserts: _Inserts) -> None:
        for create, rows in inserts:
            self._unwind(rows, f"{create}, n:{_LABEL}, n.`{_KEY}` = row[0]")

    def _create_relationships(self, inserts: _Inserts) -> None:
        match = f"MATCH (s:{_LABEL} {{`{_KEY}`: row[0]}}), (e:{_LABEL} {{`{_KEY}`: row[1]}})"
        for create, rows in inserts:
            self._unwind(rows, f"{match}\n{create}")

    def _unwind(self, rows: list[list[Any]], clauses: str) -> None:
        for first in range(0, len(rows), SCRIPT_ROWS_MAX):
            self._emit([literal(row) for row in rows[first : first + SCRIPT_ROWS_MAX]], clauses)

    def _emit(self, rows: list[str], clauses: str) -> None:
        """Write one statement, or several if a server would reject its size."""
        items = ",\n".join(f"  {row}" for row in rows)
        statement = f"UNWIND [\n{items}\n] AS row\n{clauses}"
        if len(statement.encode()) <= _core.QUERY_BYTES_MAX:
            self._execute(statement)
        elif half := len(rows) // 2:
            self._emit(rows[:half], clauses)
            self._emit(rows[half:], clauses)
        else:
            limit_mib = _core.QUERY_BYTES_MAX >> 20
            raise Rejected(
                f"an entity exceeds the {limit_mib} MiB of a statement: use --format jsonl"
            )


class _SessionSink(CypherSink):
    """An existing, empty database. Raises: NotEmpty."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._database_id = DEFAULT_RETRY.call(lambda: _database_id(session))
        DEFAULT_RETRY.call(lambda: require_empty(session))
        #: Maps the source's node ids to the target's.
        self._ids: dict[int, int] = {}

    @abstractmethod
    def _transact[T](self, work: Callable[[Transaction], T]) -> T: ...

    def _check_database(self, runner: Session | Transaction) -> None:
        """Each transaction resolves the database by name, which an administrator can reassign."""
        if _database_id(runner) != self._database_id:
            raise Rejected("the database was replaced during the restore")

    def _execute(self, statement: str) -> None:
        self._transact(lambda transaction: transaction.run(statement).consume())

    def _create_nodes(self, inserts: _Inserts) -> None:
        def work(transaction: Transaction) -> dict[int, int]:
            if not self._ids:
                # Transactions are serializable, so only one of two concurrent restores commits any nodes.
                _require_no_nodes(transaction)
            ids: dict[int, int] = {}
            for create, rows in inserts:
                query = f"UNWIND $rows AS row {create} RETURN row[0], id(n)"
                ids |= {row[0]: row[1] for row in transaction.run(query, rows=rows)}
            return ids

        self._ids |= self._transact(work)

    def _create_relationships(self, inserts: _Inserts) -> None:
        def work(transaction: Transaction) -> None:
            match = "MATCH (s) WHERE id(s) = row[0] MATCH (e) WHERE id(e) = row[1]"
            for create, rows in inserts:
                mapped = [[self._id(start), self._id(end), values] for start, end, values in rows]
                query = f"UNWIND $rows AS row {match} {create} RETURN count(r)"
                if transaction.run(query, rows=mapped).value() != [len(rows)]:
                    raise Rejected("nodes were deleted or hidden during the restore")

        self._transact(work)

    def _id(self, source_id: int) -> int:
        if source_id not in self._ids:
            raise BadInput(f"a relationship refers to node {source_id}, which does not exist")
        return self._ids[source_id]


class TransactionSink(_SessionSink):
    """A Samyama database, loaded in one transaction that is retried after a transient error."""

    def write(self, source: RowSource, progress: Progress) -> None:
        if source.size + source.property_count > (limit := _core.TRANSACTION_EFFECTS_MAX):
            raise Rejected(f"the backup has over {limit:,} entities and properties. {_TOO_LARGE}")
        try:
            DEFAULT_RETRY.call(lambda: self._attempt(source, progress))
        except ClientError as error:
            if error.code in (codes.TRANSACTION_OUT_OF_MEMORY_ERROR, codes.TRANSACTION_TIMED_OUT):
                error.add_note(_TOO_LARGE)
            raise
        # The restore has committed, so losing the server now is not a failure.
        with suppress(TransientError):
            self._check_database(self._session)

    def _attempt(self, source: RowSource, progress: Progress) -> None:
        self._ids = {}
        with self._session.begin_transaction() as self._transaction:
            self._check_database(self._transaction)
            super().write(source, progress)
            try:
                self._transaction.commit()
            except KeyboardInterrupt:
                raise OutcomeUnknown(
                    "interrupted; the whole backup may have been restored"
                ) from None

    def _transact[T](self, work: Callable[[Transaction], T]) -> T:
        return work(self._transaction)


class BatchSink(_SessionSink):
    """A Neo4j database, which cannot change its schema and its data in one transaction. Each batch is retried.

    Raises: Unfinished: the load failed after something may have been committed.
    """

    _has_committed = False

    def write(self, source: RowSource, progress: Progress) -> None:
        try:
            super().write(source, progress)
            self._session.execute_write(self._check_database)
        except (SamyamaError, ValueError, TypeError, OSError, KeyboardInterrupt) as error:
            if self._has_committed or isinstance(error, OutcomeUnknown | KeyboardInterrupt):
                advice = "The restore is incomplete. Empty the database before you retry."
                raise Unfinished(f"{str(error) or 'interrupted'}\n{advice}") from None
            raise

    def _transact[T](self, work: Callable[[Transaction], T]) -> T:
        def checked(transaction: Transaction) -> T:
            self._check_database(transaction)
            return work(transaction)

        result = self._session.execute_write(checked)
        self._has_committed = True
        return result


def require_empty(session: Session) -> None:
    """Raises: NotEmpty."""

    def read(query: str) -> list[dict[str, Any]]:
        return session.run(query).data()

    _require_no_nodes(session)
    if is_samyama(session):
        is_visible = has_full_visibility(session)
    else:
        is_visible = privileges_cover_graph(read, read("CALL db.info() YIELD name")[0]["name"])
    if not is_visible:
        raise NotEmpty("the database may not be empty: the user's privileges hide part of it")
    if names := ", ".join(row["name"] for _, row in show_schema(read)):
        raise NotEmpty(f"the database is not empty: it has the indexes or constraints {names}")


def _require_no_nodes(runner: Session | Transaction) -> None:
    if count := runner.run(COUNT_NODES).value()[0]:
        raise NotEmpty(f"the database is not empty: it has {count:,} nodes")


def _database_id(runner: Session | Transaction) -> str:
    return str(runner.run("CALL db.info() YIELD id RETURN id").value()[0])
