"""The embedded database: the engine inside this process, without sockets. Names are those of Neo4j's driver.

>>> import samyama
>>> with samyama.open() as db:
...     db.execute_query("CREATE (:Person {name: $name})", name="Ada").summary.counters.nodes_created
...     records, summary, keys = db.execute_query("MATCH (p:Person) RETURN p.name AS name")
...     records[0]["name"]
1
'Ada'
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, overload

import msgspec

from samyama import _core
from samyama._conversation import Conversation, Statements
from samyama._directory import node_id_of
from samyama._results import FETCH_ROWS, EagerResult, Result
from samyama.config.schema import Cluster, Listen, Log, Reads, Settings
from samyama.cypher.compile import check_procedure as check
from samyama.cypher.procedures import defined
from samyama.errors import TransientError

__all__ = ["Database", "Query", "Session", "Transaction", "open"]

P = ParamSpec("P")
T = TypeVar("T")

LogLevel = Literal["off", "error", "warn", "info", "debug", "trace"]
AccessMode = Literal["READ", "WRITE"]

#: For how long a transaction that meets conflicts is run again, as in Neo4j's driver.
_RETRY_TIME_S_MAX = 30.0
_RETRY_PAUSE_S_FIRST, _RETRY_PAUSE_S_MAX = 0.002, 0.5


def open(
    path: str | Path | None = None,
    *,
    settings: Settings | None = None,
    log_level: LogLevel = "off",
) -> Database:
    """Open a database in this process.

    Args:
        path: The directory that holds the database; it is created if it is missing. None keeps the
            database in memory, and its content is lost when it is closed.
        settings: Settings that differ from the defaults. The sections ``node`` and ``listen`` and
            the key ``log.level`` are ignored.
        log_level: How much the engine logs to stderr. The first database of a process that is
            opened with a level other than ``off`` decides for all databases of the process.

    Raises:
        OSError: another process has the database open, or its files are damaged; the message says
            which and where.

    Example:
        >>> with open() as db:
        ...     db.execute("RETURN 1 + 1 AS sum").value()
        [2]
    """
    return Database(path, settings=settings, log_level=log_level)


class Query:
    """A statement with its own options, for :meth:`Session.run`.

    Args:
        text: The query.
        metadata: Shown by SHOW TRANSACTIONS. Keys that begin with ``samyama.`` are instructions to
            the engine.
        timeout: Seconds after which the engine ends the transaction. It cannot be longer than
            ``limits.query_timeout_ms``, which also applies with None and 0.
    """

    def __init__(
        self,
        text: str,
        metadata: Mapping[str, Any] | None = None,
        timeout: float | None = None,
    ) -> None:
        self.text = text
        self.metadata = metadata
        self.timeout = timeout


class Database:
    """An embedded database; use it as a context manager. Safe to use from several threads."""

    def __init__(
        self,
        path: str | Path | None = None,
        *,
        settings: Settings | None = None,
        log_level: LogLevel = "off",
    ) -> None:
        self._start(path, Settings() if settings is None else settings, log_level)
        members = self._node.members()
        if len(members) > 1:
            self._node.stop(False)
            raise OSError(
                f"{path} belongs to node {node_id_of(Path(str(path)))} of a cluster of {len(members)}:"
                " run `samyama server` on it, or connect to the cluster"
            )

    def _start(self, path: str | Path | None, base: Settings, log_level: LogLevel) -> None:
        id = 1 if path is None else node_id_of(Path(path)) or 1
        settings = msgspec.structs.replace(
            base,
            node=msgspec.structs.replace(
                base.node, id=id, data_directory="" if path is None else str(path)
            ),
            listen=Listen(bolt="", peer="127.0.0.1:0", http=""),
            log=Log(level=log_level, format=base.log.format),
        )
        self._procedures = _defined_in(settings.procedures.file)
        self._node = _core.Node.start(
            msgspec.json.encode(settings).decode(), defined.encode(self._procedures.values())
        )

    def __enter__(self) -> Database:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stop the engine. Sessions that are still open end with an error. Closing twice is allowed."""
        self._node.stop(False)

    def define_procedure(
        self,
        signature: str,
        body: str | None = None,
        *,
        rows: Sequence[Sequence[Any]] | None = None,
        mode: Literal["READ", "WRITE"] = "READ",
        description: str = "",
    ) -> None:
        """Define a procedure that queries of this database may CALL. It replaces one with the same name.

        Args:
            signature: ``name(argument :: TYPE, ...) :: (column :: TYPE, ...)``.
            body: A query that sees the arguments as variables and returns the columns.
            rows: Constant rows instead of a body. Each row holds values for the arguments, then for
                the columns. A call returns the columns of the rows whose argument values equal
                those of the call.
            mode: ``WRITE`` if the body may write.

        Raises: ValueError: the signature, the rows or the body is wrong; the message says where.

        Example:
            >>> with open() as db:
            ...     db.define_procedure("code(name :: STRING) :: (code :: INTEGER)", rows=[["a", 1], ["b", 2]])
            ...     db.execute("CALL code('b')").value()
            [2]
        """
        if (body is None) == (rows is None):
            raise ValueError("a procedure has either a body or rows")
        if rows is not None:
            definition = defined.table(signature, rows, description)
        else:
            definition = defined.Definition(signature, str(body), description, mode)
        check(definition, self._procedures.values())
        name = defined.parse_signature(signature)[0].lower()
        self._procedures[name] = definition
        self._node.define_procedures(defined.encode(self._procedures.values()))

    def session(
        self,
        *,
        default_access_mode: AccessMode = "WRITE",
        database: str | None = None,
        impersonated_user: str | None = None,
        fetch_size: int = FETCH_ROWS,
    ) -> Session:
        """Open a session, which runs one statement or transaction at a time.

        Args:
            default_access_mode: ``READ`` forbids writes in this session.
            database: ``neo4j`` or ``system``. None means ``neo4j``.
            impersonated_user: The user on whose behalf statements run. They see and change only what
                this user may see and change. None means no restriction.
            fetch_size: How many rows a result fetches at a time; -1 fetches all at once.
        """
        return Session(
            self._node.session(),
            default_access_mode=default_access_mode,
            database=database,
            impersonated_user=impersonated_user,
            fetch_size=fetch_size,
        )

    def execute(
        self, query: str | Query, parameters: Mapping[str, Any] | None = None, /, **named: Any
    ) -> Result:
        """Run one statement in a transaction of its own; its rows are fetched as they are read.

        A write is committed when this returns. Pass parameters by name or as a mapping; if a
        parameter is in both, the one passed by name is used. A statement that fails because of a
        conflict is not run again; :meth:`execute_query` does that.

        Example:
            >>> with open() as db:
            ...     for record in db.execute("UNWIND range(1, $n) AS i RETURN i * i AS square", n=3):
            ...         print(record["square"])
            1
            4
            9
        """
        return self.session().run(query, parameters, **named)

    @overload
    def execute_query(
        self,
        query_: str,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        *,
        result_transformer_: Callable[[Result], T],
        **named: Any,
    ) -> T: ...

    @overload
    def execute_query(
        self,
        query_: str,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        **named: Any,
    ) -> EagerResult: ...

    def execute_query(
        self,
        query_: str,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        *,
        result_transformer_: Callable[[Result], Any] = Result.to_eager_result,
        **named: Any,
    ) -> Any:
        """Run one statement in a transaction of its own, again if it meets conflicts, and return all its rows at once.

        Args:
            query_: The statement.
            parameters_: Its parameters. Those passed by name take precedence. Parameters whose
                names end in ``_`` must be passed here.
            routing_: ``r`` forbids writes.
            database_: As in :meth:`session`.
            result_transformer_: Called with the :class:`Result`; what it returns is returned.

        Example:
            >>> with open() as db:
            ...     records, summary, keys = db.execute_query("RETURN $x AS x", x=1)
            >>> records[0]["x"], keys
            (1, ['x'])
        """
        if wrong := next((name for name in named if name.endswith("_")), None):
            raise TypeError(
                f"execute_query knows no option `{wrong}`; a parameter whose name ends in _ goes into parameters_"
            )
        mode: AccessMode = "READ" if routing_ == "r" else "WRITE"
        parameters = {**(parameters_ or {}), **named}
        with self.session(default_access_mode=mode, database=database_) as session:
            return _retried(lambda: result_transformer_(session.run(query_, parameters)))

    def begin(self, *, read_only: bool = False) -> Transaction:
        """Begin a transaction of several statements. As a context manager it commits, or rolls back on an exception."""
        session = self.session(default_access_mode="READ" if read_only else "WRITE")
        return session.begin_transaction()


class Session:
    """Runs one statement or transaction at a time. Made by :meth:`Database.session`."""

    def __init__(
        self,
        statements: Statements,
        *,
        default_access_mode: AccessMode = "WRITE",
        database: str | None = None,
        impersonated_user: str | None = None,
        fetch_size: int = FETCH_ROWS,
    ) -> None:
        if default_access_mode not in ("READ", "WRITE"):
            raise ValueError(f"default_access_mode is READ or WRITE, not {default_access_mode!r}")
        if fetch_size < 1 and fetch_size != -1:
            raise ValueError(f"fetch_size is at least 1, or -1 for all rows, not {fetch_size}")
        self._conversation = Conversation(statements, None if fetch_size == -1 else fetch_size)
        self._read_only = default_access_mode == "READ"
        self._database = database
        self._impersonated_user = impersonated_user

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Roll back the open transaction, if any. Rows that have not been fetched are lost."""
        self._conversation.close()

    def run(
        self, query: str | Query, parameters: Mapping[str, Any] | None = None, /, **named: Any
    ) -> Result:
        """Run an auto-commit statement. A write is committed when this returns."""
        text, metadata, timeout = query, None, None
        if isinstance(query, Query):
            text, metadata, timeout = query.text, query.metadata, query.timeout
        options = self._options(metadata, timeout)
        return self._conversation.run(str(text), {**(parameters or {}), **named}, options)

    def begin_transaction(
        self, metadata: Mapping[str, Any] | None = None, timeout: float | None = None
    ) -> Transaction:
        """Begin a transaction of several statements.

        Args:
            metadata: Shown by SHOW TRANSACTIONS, as in :class:`Query`.
            timeout: Seconds after which the engine ends the transaction, as in :class:`Query`.
        """
        self._conversation.begin(self._options(metadata, timeout))
        return Transaction(self._conversation)

    def execute_read(
        self, work: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Run ``work`` in a transaction that may only read."""
        return self._managed(True, work, *args, **kwargs)

    def execute_write(
        self, work: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Run ``work`` in a transaction and commit it. On a conflict, run ``work`` again from the start.

        Example:
            >>> def count_up(tx, name):
            ...     return tx.run("MERGE (c:Counter {name: $name}) SET c.n = coalesce(c.n, 0) + 1 RETURN c.n",
            ...                   name=name).single(strict=True)[0]
            >>> with open() as db, db.session() as session:
            ...     [session.execute_write(count_up, "visits") for _ in range(3)]
            [1, 2, 3]
        """
        return self._managed(False, work, *args, **kwargs)

    def _managed(
        self,
        read_only: bool,
        work: Callable[Concatenate[Transaction, P], T],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        def once() -> T:
            with self._begin(read_only) as transaction:
                return work(transaction, *args, **kwargs)

        return _retried(once)

    def _begin(self, read_only: bool) -> Transaction:
        options = self._options(None, None)
        self._conversation.begin({**options, "read_only": True} if read_only else options)
        return Transaction(self._conversation)

    def _interrupt(self) -> None:
        """Tell the call that runs on another thread to end soon."""
        self._conversation.interrupt()

    def _reset(self) -> None:
        self._conversation.reset()

    def _options(self, metadata: Mapping[str, Any] | None, timeout: float | None) -> dict[str, Any]:
        options: dict[str, Any] = {}
        if self._read_only:
            options["read_only"] = True
        if self._database is not None:
            options["database"] = self._database
        if self._impersonated_user is not None:
            options["impersonated_user"] = self._impersonated_user
        if metadata:
            options["metadata"] = dict(metadata)
        if timeout is not None:
            options["timeout_ms"] = round(timeout * 1000)
        return options


class Transaction:
    """An open transaction. ``with`` commits it at the end, or rolls it back if an exception is raised."""

    def __init__(self, conversation: Conversation) -> None:
        self._conversation = conversation
        self._ended = False

    def __enter__(self) -> Transaction:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        if self._ended:
            return
        if error is None:
            self.commit()
        else:
            self.rollback()

    def run(
        self, query: str, parameters: Mapping[str, Any] | None = None, /, **named: Any
    ) -> Result:
        """Run a statement, which sees the changes of earlier ones. If it fails, the transaction is rolled back."""
        self._require_open()
        return self._conversation.run(query, {**(parameters or {}), **named}, None)

    def closed(self) -> bool:
        """Return True if the transaction was committed or rolled back, or has failed."""
        return self._ended or not self._conversation.transaction_open

    def commit(self) -> str:
        """Commit the transaction and return its bookmark."""
        self._require_open()
        self._ended = True
        return self._conversation.commit()

    def rollback(self) -> None:
        """Undo all changes. Does nothing if the transaction has failed, because it is rolled back already."""
        if not self._ended:
            self._ended = True
            self._conversation.rollback()

    def close(self) -> None:
        """Roll the transaction back, unless it has ended."""
        self.rollback()

    def _require_open(self) -> None:
        if self._ended:
            raise RuntimeError("the transaction has ended")
        if not self._conversation.transaction_open:
            self._ended = True
            raise RuntimeError("the transaction was rolled back when one of its statements failed")


#: Peer address of all other members in `open_lost_member`. Nothing listens there, so no running
#: member is contacted.
_NOWHERE = "127.0.0.1:1"
_MEMBERS_MAX = 100


def open_lost_member(path: str | Path) -> Database:
    """Open the data directory of one member of a cluster whose majority is lost.

    The database can only be read. The member cannot learn from the others what was committed last,
    so all reads are ``stale`` and may lack the newest acknowledged writes. It never contacts the
    other members, even if some still run.

    Raises: OSError: for the same reasons as :func:`open`.
    """
    dial = {str(id): _NOWHERE for id in range(1, _MEMBERS_MAX)}
    settings = Settings(reads=Reads(level="stale"), cluster=Cluster(dial=dial))
    database = Database.__new__(Database)
    database._start(path, settings, "off")
    return database


def _defined_in(file: str) -> dict[str, defined.Definition]:
    definitions = defined.read_file(Path(file)) if file else []
    return {defined.parse_signature(one.signature)[0].lower(): one for one in definitions}


def retries() -> Iterator[float | None]:
    """Yield the seconds to wait after each failed try; after the last try, yield None."""
    deadline = time.monotonic() + _RETRY_TIME_S_MAX
    pause_s = _RETRY_PAUSE_S_FIRST
    while time.monotonic() + pause_s < deadline:
        # A random pause, so that two transactions that conflicted do not meet again.
        yield pause_s * random.uniform(0.5, 1.0)
        pause_s = min(pause_s * 2, _RETRY_PAUSE_S_MAX)
    yield None


def _retried(work: Callable[[], T]) -> T:
    """Call ``work``, and again after a pause each time it raises a TransientError, until the retries are used up."""
    for pause_s in retries():
        try:
            return work()
        except TransientError:
            if pause_s is None:
                raise
            time.sleep(pause_s)
    raise AssertionError("the last of the retries has no pause, so its error is raised")
