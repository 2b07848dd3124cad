"""The requests that a Python procedure sends to its statement. ``crates/py/src/procedures.rs`` serves them."""

from collections.abc import Sequence
from typing import Any, Protocol

from msgspec import Struct

from samyama._engine.procedures.graph_arrays import ProjectionBuffers

__all__ = [
    "Allocate",
    "CallProcedure",
    "Columns",
    "Commit",
    "Fail",
    "Fetch",
    "OpenStream",
    "OutOfMemory",
    "ReadProjection",
    "Request",
    "Run",
    "Send",
    "Table",
    "Yield",
]

#: Column names and rows.
Table = tuple[list[str], list[tuple[Any, ...]]]


class Request[R](Struct):
    """A request whose reply has the type ``R``."""


class Send(Protocol):
    def __call__[R](self, request: Request[R], /) -> R: ...


class _Query[R](Request[R]):
    query: str
    parameters: dict[str, object]


class Run(_Query[Table]):
    """Runs a query in the calling statement."""


class Columns(_Query[Table]):
    """Compiles a query. The reply has no rows."""


class Commit(_Query[str | tuple[int | None, list[tuple[str, int]]]]):
    """Runs a query in its own transaction. The reply is an error, or the sum of the first column and the counters."""


class OpenStream(_Query[None]):
    """Starts a query whose rows :class:`Fetch` returns."""


class Fetch(Request[list[object]]):
    """The reply is empty at the end of the stream."""


class CallProcedure(Request[Table]):
    name: str
    arguments: Sequence[object]


class Allocate(Request[None]):
    size_bytes: int


class Yield(Request[None]):
    """Returns rows to the statement. The last batch gets no reply."""

    rows: list[tuple[object, ...]]
    is_last: bool


class Fail(Request[None]):
    """Fails the statement, by default with ``ProcedureCallFailed``."""

    message: str
    status: tuple[str, str] | None = None


class ReadProjection(Request[ProjectionBuffers]):
    """Sent by user code, and served in Python by the node."""

    name: str
    labels: Sequence[str]
    types: Sequence[str]
    keys: Sequence[str]
    weight: str | None


class OutOfMemory(Request[None]):
    """Sent by a worker that has reached its memory limit."""
