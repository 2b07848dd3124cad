"""The requests of the graph algorithms. ``crates/py/src/algorithms.rs`` serves them."""

from msgspec import Struct

from samyama._core import EngineArray as Array
from samyama._core import ProgressGauge, ReadScope
from samyama._engine.procedures.requests import Request

__all__ = [
    "Array",
    "AwaitCommitted",
    "Compute",
    "DescribeCaller",
    "EmitLookup",
    "EmitPaths",
    "EmitTable",
    "Forest",
    "GetUndoLog",
    "IsOnLeader",
    "IsYielded",
    "MayTerminate",
    "Operation",
    "TakeBatch",
]

#: The arrays of ``PathForest`` in ``crates/algorithms/src/paths``: nodes, previous steps, costs and last steps.
Forest = tuple[Array, Array, Array, Array]


class Operation[T](Struct):
    """The input of an operation whose output has the type ``T``. See ``operations.py``."""


class Compute[T](Request[T]):
    operation: Operation[T]
    memory_bytes: int
    threads: int
    gauge: ProgressGauge


class DescribeCaller[T](Request[tuple[T, ReadScope, str, str, str, int]]):
    """Returns the leader's catalog, the read scope, the database, the user's id and name, and the memory limit."""

    new_catalog: T


class GetUndoLog[T](Request[tuple[T, int, list[int]]]):
    """Returns the transaction's undo log, the number of its query, and the position of the call."""

    new_log: T


class IsOnLeader(Request[bool]):
    pass


class MayTerminate(Request[bool]):
    user: str


class IsYielded(Request[bool]):
    column: str


class AwaitCommitted(Request[None]):
    """Waits until all that the statement sees is committed. Fails if its own transaction has changes."""


class EmitTable(Request[None]):
    columns: tuple[object, ...]
    first: int
    end: int | None


class EmitLookup(Request[None]):
    """Emits a node's value, if it has one. The engine answers the statement's later calls for other nodes itself."""

    #: The arguments of the call. The second is the node, and the others are strings.
    arguments: tuple[object, ...]
    ids: Array
    #: The positions of the nodes that have a value.
    members: tuple[Array, ...]
    values: Array


class EmitPaths(Request[None]):
    forest: Forest
    is_traversal: bool
    are_stored: bool


class TakeBatch(Request[tuple[object, int]]):
    """Returns an opaque list of rows, and its length."""

    columns: tuple[Array, ...]
    first: int
