"""What a Python procedure can ask of the statement that calls it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

__all__ = ["Context", "Outcome", "ProcedureError", "StatusError"]


class ProcedureError(Exception):
    """Fails the calling statement with this message, and with the code ``ProcedureCallFailed``."""


class StatusError(Exception):
    """Fails the calling statement with exactly this message. ``status`` is a code of Neo4j and a GQL status."""

    def __init__(self, status: tuple[str, str], message: str) -> None:
        super().__init__(message)
        self.status = status


class Outcome(NamedTuple):
    """How a transaction of :meth:`Context.commit` has ended."""

    #: The message of its error if it was rolled back, and None if it was committed.
    error: str | None
    #: The first value of its result, if that is an integer.
    first_value: int | None = None
    #: What it has changed, by the names of Bolt, such as ``nodes-created``.
    counters: tuple[tuple[str, int], ...] = ()


class Context:
    """Runs Cypher in the transaction of the caller, with the privileges of the caller's user.

    A query that fails ends the procedure and fails the calling statement, because its changes may be half done.
    Nodes and relationships are copies from the moment at which they were returned, and can be parameters of later
    queries.

    A statement runs again after a conflict, and its procedures with it. So they should have no effects outside the
    graph.
    """

    def __init__(self, request: Callable[[str, str, object], Any]) -> None:
        self._request = request

    def run(self, query: str, /, **parameters: object) -> list[dict[str, Any]]:
        """Runs a query, and returns all its rows by the names of their columns."""
        return self._table("run", query, parameters)

    def call(self, procedure: str, /, *arguments: object) -> list[dict[str, Any]]:
        """Returns the rows of another procedure that only reads. All arguments must be given.

        The privileges of that procedure are not checked. A procedure that passes its rows on must declare them itself.
        """
        return self._table("call", procedure, arguments)

    def columns(self, query: str, /, **parameters: object) -> list[str]:
        """Compiles a query without running it, and returns the names of its columns."""
        return list(self._request("columns", query, parameters)[0])

    def stream(self, query: str, /, **parameters: object) -> Iterator[object]:
        """Yields the rows of a query while it runs. Only one stream can be open at a time.

        The rows are opaque to Python. As a parameter of another query, each is a map from columns to values.
        """
        self._request("stream", query, parameters)
        while batch := self._request("fetch", "", None):
            yield from batch

    def commit(self, query: str, /, **parameters: object) -> Outcome:
        """Runs a query as a transaction of its own. The procedure must be declared with ``commits=True``."""
        reply = self._request("commit", query, parameters)
        return (
            Outcome(reply) if isinstance(reply, str) else Outcome(None, reply[0], tuple(reply[1]))
        )

    def request(self, kind: str, text: str, data: object) -> Any:
        """Sends a request of the graph algorithms to the engine. It is only for ``samyama.algorithms.engine``."""
        return self._request(kind, text, data)

    def _table(self, kind: str, text: str, data: object) -> list[dict[str, Any]]:
        columns, rows = self._request(kind, text, data)
        return [dict(zip(columns, row, strict=True)) for row in rows]
