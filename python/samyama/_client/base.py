"""The query interface that embedded databases and clients share. Names follow Neo4j's driver."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Literal, Self, overload

from samyama._client.eager_result import EagerResult
from samyama._client.parameters import merge_parameters
from samyama._client.results import FETCH_ROWS, Result
from samyama._client.retry import DEFAULT_RETRY, IDEMPOTENCY_KEY
from samyama._client.session import AccessMode, Query, Session, Transaction, access_mode_of
from samyama._client.session_state import Backend
from samyama._core import KEY_RETENTION_S

__all__ = ["BaseDatabase"]


class BaseDatabase(ABC):
    """What :func:`open` and :func:`connect` both return. It is thread-safe, and a context manager.

    Examples:
        >>> def count_nodes(graph: samyama.BaseDatabase) -> int:
        ...     return graph.execute("MATCH (n) RETURN count(n)").value()[0]
        >>> count_nodes(db)
        0
        >>> db.close()
    """

    _retry = DEFAULT_RETRY

    @abstractmethod
    def _backend(self) -> Backend:
        """Return the backend for a new session."""

    @abstractmethod
    def close(self) -> None:
        """Release all resources. Open sessions fail afterwards."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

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
            database: A name or alias, checked at the first statement. None means the home database.
            impersonated_user: Run statements with this user's privileges.
            fetch_size: How many rows a result fetches at a time; -1 fetches all at once.

        Returns:
            The session, for one thread at a time. Close it, or use it as a context manager.

        Raises:
            ValueError: ``default_access_mode`` or ``fetch_size`` is invalid.
            RuntimeError: The caller is a procedure or function that this database is calling.

        Examples:
            >>> _ = db.execute("CREATE DATABASE films WAIT")
            >>> with db.session(database="films") as session:
            ...     session.run("CREATE (:Film)").consume().database
            'films'
        """
        return Session(
            self._backend(),
            self._retry,
            default_access_mode=default_access_mode,
            database=database,
            impersonated_user=impersonated_user,
            fetch_size=fetch_size,
        )

    def execute(
        self, query: str | Query, /, parameters: Mapping[str, Any] | None = None, **named: Any
    ) -> Result:
        """Run one auto-commit statement in the home database, without retries.

        A write is committed when this returns. For retries or another database, use :meth:`execute_query`.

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

        Examples:
            >>> with samyama.open() as db:
            ...     for record in db.execute("UNWIND range(1, $n) AS i RETURN i * i AS square", n=3):
            ...         print(record["square"])
            1
            4
            9
        """
        return self.session().run(query, parameters, **named)

    @overload
    def execute_query[T](
        self,
        query_: str | Query,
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
        query_: str | Query,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        **named: Any,
    ) -> EagerResult: ...

    def execute_query(
        self,
        query_: str | Query,
        parameters_: Mapping[str, Any] | None = None,
        routing_: Literal["w", "r"] = "w",
        database_: str | None = None,
        *,
        result_transformer_: Callable[[Result], Any] = Result.to_eager_result,
        **named: Any,
    ) -> Any:
        """Run one statement in its own transaction, retry transient errors, and return all rows.

        An unknown outcome is retried only if the metadata of the :class:`Query` has a
        ``samyama.idempotency_key``.

        Args:
            query_: The statement, as a string or a :class:`Query` with options.
            parameters_: Its parameters. Those passed by name take precedence. Parameters whose names end in
                ``_`` must be passed here.
            routing_: ``r`` forbids writes, and ``w`` allows them.
            database_: As in :meth:`session`.
            result_transformer_: Converts the :class:`Result` to the return value. A write is committed first,
                even if this raises.
            **named: Parameters by name.

        Returns:
            The records, the summary and the column names, or the value of ``result_transformer_``.

        Raises:
            QueryError: The statement fails to compile or run.
            ConstraintError: The statement would violate a constraint.
            TypeError: A parameter has an unsupported type, or an unknown keyword ends in ``_``.
            ValueError: ``routing_`` is neither ``r`` nor ``w``.
            TransientError: The transaction still fails when retries time out (by default after 30 seconds).
            OutcomeUnknown: The write may have been committed.

        Examples:
            >>> with samyama.open() as db:
            ...     records, summary, keys = db.execute_query("RETURN $x AS x", x=1)
            >>> records[0]["x"], keys
            (1, ['x'])
        """
        mode = access_mode_of(routing_)
        parameters = merge_parameters(parameters_, named)
        metadata = query_.metadata if isinstance(query_, Query) else None
        has_key = (metadata or {}).get(IDEMPOTENCY_KEY) is not None
        with self.session(default_access_mode=mode, database=database_) as session:
            run = partial(session.run, query_, parameters)
            if mode == "READ" and result_transformer_ is Result.to_eager_result:
                return self._retry.call(lambda: run().to_eager_result())
            # A write is committed when `run` returns, so a failing transformer must not repeat it.
            result = self._retry.call(run, idempotent_for_s=KEY_RETENTION_S if has_key else 0)
            return result_transformer_(result)

    def begin(self, *, read_only: bool = False) -> Transaction:
        """Begin an explicit transaction in the home database.

        Args:
            read_only: True forbids writes.

        Returns:
            The transaction. As a context manager it commits, or rolls back on an exception.

        Examples:
            >>> with db.begin() as tx:
            ...     _ = tx.run("CREATE (:Person {name: 'Ada'})")
            ...     tx.run("MATCH (p:Person) RETURN p.name").value()
            ['Ada']
        """
        session = self.session(default_access_mode="READ" if read_only else "WRITE")
        return session.begin_transaction()
