"""Sessions and transactions. Names follow Neo4j's driver."""

from collections.abc import Callable, Mapping
from types import TracebackType
from typing import Any, Concatenate, Literal

from samyama._client.parameters import merge_parameters
from samyama._client.results import FETCH_ROWS, Result
from samyama._client.retry import RetryPolicy
from samyama._client.session_state import Backend, SessionState

__all__ = ["AccessMode", "Query", "Session", "Transaction", "access_mode_of"]


AccessMode = Literal["READ", "WRITE"]


class Query:
    """A statement with its own options, for :meth:`Session.run`.

    Args:
        text: The query.
        metadata: Shown by SHOW TRANSACTIONS. Keys that begin with ``samyama.`` are engine options.
        timeout: The transaction timeout in seconds. ``limits.query_timeout_ms`` is the maximum, and the
            default for None and 0.

    Examples:
        >>> db.execute(samyama.Query("RETURN $x", metadata={"app": "shop"}, timeout=30.0), x=1).value()
        [1]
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


class Session:
    """Runs one statement or transaction at a time. Created by :meth:`BaseDatabase.session`.

    Examples:
        >>> session = db.session()
        >>> session.run("RETURN $x + $y", {"x": 1}, y=2).value()
        [3]
        >>> session.close()
    """

    def __init__(
        self,
        backend: Backend,
        retry: RetryPolicy,
        *,
        default_access_mode: AccessMode = "WRITE",
        database: str | None = None,
        impersonated_user: str | None = None,
        fetch_size: int = FETCH_ROWS,
    ) -> None:
        if default_access_mode not in ("READ", "WRITE"):
            raise ValueError(
                f"default_access_mode must be READ or WRITE, got {default_access_mode!r}"
            )
        if fetch_size < 1 and fetch_size != -1:
            raise ValueError(f"fetch_size must be at least 1, or -1 for all rows, got {fetch_size}")
        self._session_state = SessionState(backend, None if fetch_size == -1 else fetch_size)
        self._read_only = default_access_mode == "READ"
        self._retry = retry
        self._database = database
        self._impersonated_user = impersonated_user

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Roll back the open transaction, if any. Unfetched rows are discarded."""
        self._session_state.close()

    def run(
        self, query: str | Query, /, parameters: Mapping[str, Any] | None = None, **named: Any
    ) -> Result:
        """Run an auto-commit statement. A write is committed when this returns.

        Args:
            query: The Cypher statement, as a string or a :class:`Query` with options.
            parameters: Its parameters. Those whose names end in ``_`` must be passed here.
            **named: Keyword parameters, which take precedence.

        Returns:
            The result, whose rows are fetched as they are read.

        Raises:
            QueryError: The statement fails to compile or run.
            ConstraintError: The statement would violate a constraint.
            TypeError: A parameter has an unsupported type, or an unknown keyword ends in ``_``.
            RuntimeError: A transaction is open in this session.
        """
        text, metadata, timeout = query, None, None
        if isinstance(query, Query):
            text, metadata, timeout = query.text, query.metadata, query.timeout
        options = self._options(metadata, timeout)
        return self._session_state.run(str(text), merge_parameters(parameters, named), options)

    def begin_transaction(
        self, metadata: Mapping[str, Any] | None = None, timeout: float | None = None
    ) -> Transaction:
        """Begin an explicit transaction.

        Args:
            metadata: Shown by SHOW TRANSACTIONS, as in :class:`Query`.
            timeout: The transaction timeout in seconds, as in :class:`Query`.

        Returns:
            The transaction. As a context manager it commits, or rolls back on an exception.

        Raises:
            RuntimeError: A transaction is open in this session.
            ClientError: The database of the session does not exist.

        Examples:
            >>> with db.session() as session, session.begin_transaction(timeout=30.0) as tx:
            ...     tx.run("CREATE (:Person)").consume().counters.nodes_created
            1
        """
        self._session_state.begin(self._options(metadata, timeout))
        return Transaction(self._session_state)

    def execute_read[**P, T](
        self, work: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Run ``work`` in a read-only transaction.

        Args:
            work: A function that takes the transaction. It may be called more than once.
            *args: Additional positional arguments of ``work``.
            **kwargs: Keyword arguments of ``work``.

        Returns:
            The value that ``work`` returns.

        Raises:
            TransientError: The transaction still fails when retries time out (by default after 30 seconds).
            RuntimeError: A transaction is open in this session.
            ClientError: A statement is invalid, or tries to write.

        Examples:
            >>> with db.session() as session:
            ...     session.execute_read(lambda tx: tx.run("MATCH (n) RETURN count(n)").value())
            [0]
        """
        return self._run_managed(True, work, *args, **kwargs)

    def execute_write[**P, T](
        self, work: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Run ``work`` in a transaction and commit it, retrying on transient errors.

        Args:
            work: A function that takes the transaction. It may be called more than once.
            *args: Additional positional arguments of ``work``.
            **kwargs: Keyword arguments of ``work``.

        Returns:
            The value that ``work`` returns.

        Raises:
            TransientError: The transaction still fails when retries time out (by default after 30 seconds).
            RuntimeError: A transaction is open in this session.
            ClientError: A statement is invalid, or violates a constraint.

        Examples:
            >>> def count_up(tx, name):
            ...     return tx.run("MERGE (c:Counter {name: $name}) SET c.n = coalesce(c.n, 0) + 1 RETURN c.n",
            ...                   name=name).single(strict=True)[0]
            >>> with samyama.open() as db, db.session() as session:
            ...     [session.execute_write(count_up, "visits") for _ in range(3)]
            [1, 2, 3]
        """
        return self._run_managed(False, work, *args, **kwargs)

    def _run_managed[**P, T](
        self,
        read_only: bool,
        work: Callable[Concatenate[Transaction, P], T],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        def attempt() -> T:
            with self._begin(read_only) as transaction:
                return work(transaction, *args, **kwargs)

        return self._retry.call(attempt)

    def _begin(self, read_only: bool) -> Transaction:
        options = self._options(None, None)
        self._session_state.begin({**options, "read_only": True} if read_only else options)
        return Transaction(self._session_state)

    @property
    def _is_in_transaction(self) -> bool:
        return self._session_state.transaction is not None

    def _interrupt(self) -> None:
        """Interrupt the call that is running on another thread."""
        self._session_state.interrupt()

    def _reset(self) -> None:
        self._session_state.reset()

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
    """An open transaction. ``with`` commits it at the end, or rolls it back if an exception is raised.

    Created by :meth:`BaseDatabase.begin` and :meth:`Session.begin_transaction`.

    Examples:
        >>> tx = db.begin()
        >>> tx.run("CREATE (p:Person {name: $name}) RETURN p.name", name="Ada").value()
        ['Ada']
        >>> tx.close()
        >>> tx.closed()
        True
    """

    def __init__(self, session_state: SessionState) -> None:
        self._session_state = session_state
        #: Distinguishes this transaction from later ones in the same session.
        self._identity = session_state.transaction
        #: Whether the caller has ended it. After a failure it has not, so leaving a ``with`` block raises.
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
        self, query: str, /, parameters: Mapping[str, Any] | None = None, **named: Any
    ) -> Result:
        """Run a statement, which sees the changes of earlier ones. If it fails, the transaction is rolled back.

        Args:
            query: The Cypher statement.
            parameters: Its parameters. Those whose names end in ``_`` must be passed here.
            **named: Keyword parameters, which take precedence.

        Returns:
            The result, whose rows are fetched as they are read.

        Raises:
            QueryError: The statement fails to compile or run.
            ConstraintError: The statement would violate a constraint.
            TypeError: A parameter has an unsupported type, or an unknown keyword ends in ``_``.
            TransientError: The transaction conflicts with another one. Retry it.
            RuntimeError: The transaction has ended or failed.
        """
        self._require_open()
        return self._session_state.run(query, merge_parameters(parameters, named), None)

    def closed(self) -> bool:
        """Return True if the transaction was committed or rolled back, or has failed."""
        return self._ended or self._session_state.transaction is not self._identity

    def commit(self) -> str:
        """Commit the transaction. Unfetched rows are discarded.

        Returns:
            The bookmark, which identifies the state of the database after the commit.

        Raises:
            TransientError: The transaction conflicts with another one. Retry it.
            RuntimeError: The transaction has ended or failed.

        Examples:
            >>> tx = db.begin()
            >>> _ = tx.run("CREATE (:Person)")
            >>> bookmark = tx.commit()
            >>> db.execute("MATCH (p:Person) RETURN count(p)").value()
            [1]
        """
        self._require_open()
        self._ended = True
        return self._session_state.commit()

    def rollback(self) -> None:
        """Roll back the transaction. Does nothing if it has already ended or failed.

        Examples:
            >>> tx = db.begin()
            >>> _ = tx.run("CREATE (:Person)")
            >>> tx.rollback()
            >>> db.execute("MATCH (p:Person) RETURN count(p)").value()
            [0]
        """
        if not self.closed():
            self._session_state.rollback()
        self._ended = True

    def close(self) -> None:
        """Roll the transaction back, unless it has ended."""
        self.rollback()

    def _require_open(self) -> None:
        if self._ended:
            raise RuntimeError("the transaction has ended")
        if self.closed():
            raise RuntimeError("the transaction was rolled back when one of its statements failed")


def access_mode_of(routing: str) -> AccessMode:
    """Return the access mode for the option ``routing_`` of ``execute_query``."""
    if routing not in ("r", "w"):
        raise ValueError(f"routing_ must be 'r' or 'w', got {routing!r}")
    return "READ" if routing == "r" else "WRITE"
