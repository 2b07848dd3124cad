"""The interface between a Python procedure and its calling statement."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from samyama._engine.procedures.graph_arrays import GraphArrays
from samyama._engine.procedures.requests import (
    Allocate,
    CallProcedure,
    Columns,
    Commit,
    Fetch,
    OpenStream,
    ReadProjection,
    Run,
    Send,
    Table,
)

__all__ = ["Context", "Outcome", "ProcedureContext", "ProcedureError", "StatusError"]


class ProcedureError(Exception):
    """Fails the calling statement with this message, and with the code ``ProcedureCallFailed``."""


class StatusError(Exception):
    """Fails the calling statement with exactly this message. ``status`` is a Neo4j error code and a GQL status."""

    def __init__(self, status: tuple[str, str], message: str) -> None:
        super().__init__(message)
        self.status = status


class Outcome(NamedTuple):
    """The outcome of a :meth:`ProcedureContext.commit` transaction."""

    #: The error message if it rolled back, or None if it committed.
    error: str | None
    #: The sum of the first column of its result, if that has only integers.
    first_column_sum: int | None = None
    #: Update counters under their Bolt names, such as ``nodes-created``.
    counters: tuple[tuple[str, int], ...] = ()


class ProcedureContext:
    """Runs Cypher in the caller's transaction, with the caller's privileges.

    A query that fails ends the procedure and fails the calling statement, because its changes may be partially
    applied. Nodes and relationships are snapshots taken when they were returned, and can be parameters of later
    queries.

    A statement is retried after a conflict, along with its procedures, so they should have no side effects outside
    the graph.

    Examples:
        >>> @samyama.procedure("example.mark", mode="WRITE", commits=True)
        ... def mark(context: samyama.ProcedureContext, query: str) -> None:
        ...     (column,) = context.columns(query)
        ...     for row in context.run(query):
        ...         context.commit("CREATE (:Mark {value: $value})", value=row[column])
        >>> db.register(mark)
        >>> _ = db.execute("CALL example.mark('UNWIND [1, 2] AS x RETURN x')")
        >>> db.execute("MATCH (m:Mark) RETURN sum(m.value)").value()
        [3]
    """

    def __init__(self, send: Send, *, commits: bool = False) -> None:
        self._send, self._commits = send, commits

    def run(self, query: str, /, **parameters: object) -> list[dict[str, Any]]:
        """Runs a query as a part of the calling statement.

        Args:
            query: The Cypher query. It may write only if the procedure has the mode ``WRITE``.
            **parameters: Its parameters.

        Returns:
            All rows, each keyed by column name.
        """
        return _as_dicts(self._send(Run(query, parameters)))

    def columns(self, query: str, /, **parameters: object) -> list[str]:
        """Compiles a query without running it.

        Args:
            query: The Cypher query.
            **parameters: Its parameters.

        Returns:
            The names of its columns.
        """
        return self._send(Columns(query, parameters))[0]

    def commit(self, query: str, /, **parameters: object) -> Outcome:
        """Runs a query in a separate transaction. The procedure must be declared with ``commits=True``.

        Args:
            query: The Cypher query.
            **parameters: Its parameters.

        Returns:
            The transaction's outcome. Its ``error`` is None if it was committed.
        """
        reply = self._send(Commit(query, parameters))
        return (
            Outcome(reply) if isinstance(reply, str) else Outcome(None, reply[0], tuple(reply[1]))
        )

    def projection(
        self,
        name: str,
        *,
        labels: Sequence[str] = ("*",),
        types: Sequence[str] = ("*",),
        weight: str | None = None,
        properties: Sequence[str] = (),
    ) -> GraphArrays:
        """Reads a projection that the calling user created with ``gds.graph.project``.

        In an embedded database, the arrays of a whole projection with one type are the engine's own memory. A worker
        process gets one copy of them. A follower fetches them from the leader, within the memory limit of the
        statement. The user needs the privilege to execute ``gds.graph.arrays.stream``.

        Args:
            name: The name of the projection.
            labels: Only the nodes with one of these labels are read.
            types: Only the relationships of these types are read.
            weight: The projected relationship property to use as the weight.
            properties: The node properties to read.

        Returns:
            The arrays.

        Raises:
            TypeError: A string is given in place of a list of names.
            ProcedureError: The projection, or a requested label, type or property, does not exist.

        Examples:
            See :class:`GraphArrays`, whose example calls ``context.projection(name)``.
        """
        if any(isinstance(names, str) for names in (labels, types, properties)):
            raise TypeError("labels, types and properties must be lists of names")
        arrays, values, are_stored = self._send(
            ReadProjection(name, labels, types, properties, weight)
        )

        def write(query: str, **parameters: object) -> int:
            if not are_stored:
                raise ProcedureError(f"the ids in `{name}` do not identify nodes in the database")
            if not self._commits:
                return int(self.run(query, **parameters)[0]["written"])
            outcome = self.commit(query, **parameters)
            if outcome.error is not None:
                raise ProcedureError(f"{outcome.error} (Earlier batches stay written.)")
            return outcome.first_column_sum or 0

        return GraphArrays(arrays, values, write)


def _as_dicts(table: Table) -> list[dict[str, Any]]:
    columns, rows = table
    return [dict(zip(columns, row, strict=True)) for row in rows]


class Context(ProcedureContext):
    """The extended context of built-in procedures."""

    def __init__(
        self,
        send: Send,
        check: Callable[[], None],
        has_ended: Callable[[], bool],
        session_id: int,
        database_uuid: str,
    ) -> None:
        super().__init__(send)
        self.send = send
        #: Shared by all calls in one client session, across databases and members. A rollback or reset changes it.
        self.session_id = session_id
        self.database_uuid = database_uuid
        #: Ends the procedure with an exception if its statement has ended.
        self.check = check
        #: Returns whether the engine has closed the call, or will close it because its statement is cancelled. A
        #: client's next statement can begin between the two. Thread-safe.
        self.has_ended = has_ended

    def call(self, procedure: str, /, *arguments: object) -> list[dict[str, Any]]:
        """Returns the rows of another read-only procedure. All arguments must be given.

        The privileges of that procedure are not checked. A procedure that passes its rows on must declare them itself.
        """
        return _as_dicts(self.send(CallProcedure(procedure, arguments)))

    def stream(self, query: str, /, **parameters: object) -> Iterator[object]:
        """Yields the rows of a query while it runs. Only one stream can be open at a time.

        The rows are opaque to Python. As a parameter of another query, each is a map from columns to values.
        """
        self.send(OpenStream(query, parameters))
        while batch := self.send(Fetch()):
            yield from batch

    def allocate(self, size_bytes: int) -> None:
        """Charges the statement for memory that the procedure is about to allocate, such as a product of its inputs.

        Its arguments and the rows of its queries are charged already.
        """
        self.send(Allocate(size_bytes))
