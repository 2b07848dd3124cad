"""Models of single objects (a register, a counter) as state machines, for the search in :mod:`linearizability`."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any, Literal, Protocol

__all__ = ["IMPOSSIBLE", "Counter", "Model", "Operation", "Register"]


@dataclass(frozen=True, slots=True)
class Operation:
    """One operation. Times are of one monotonic clock. ``returned`` is None if the outcome is unknown.

    The meaning of ``value`` depends on ``kind``:

    - *read*: the value that was read.
    - *write*: the value that was written.
    - *cas* (compare and set): a tuple of the expected value, the new value, and whether it was set
      (None if unknown).
    - *add*: a tuple of the amount and the resulting number (None if unknown).

    Attributes:
        key: The object on which the operation acts.
        kind: ``read``, ``write``, ``cas`` or ``add``.
        value: The argument and the result, as described above.
        called: When the client sent the request, in seconds.
        returned: When the client got the response, in seconds.

    Examples:
        >>> check_register([Operation("k", "cas", (None, 1, True), called=0.0, returned=0.2)])
        []
    """

    key: object
    kind: Literal["read", "write", "cas", "add"]
    value: Any
    called: float
    returned: float | None


class _Impossible:
    def __repr__(self) -> str:
        return "IMPOSSIBLE"


#: The result of ``step`` if the operation could not produce its result in this state.
IMPOSSIBLE = _Impossible()


class Model(Protocol):
    """A deterministic object: the same operation on the same state always gives the same new state.

    Examples:
        >>> pending = Operation("k", "write", "new", 0.0, None)
        >>> Register().step("old", pending), Register().relevant([pending])
        ('new', [])
    """

    @property
    def initial(self) -> Hashable:
        """The state before the first operation."""
        ...

    def step(self, state: Any, operation: Operation) -> Any:
        """Return the state after the operation, or ``IMPOSSIBLE`` if it could not produce its result in this state.

        Args:
            state: The value before the operation.
            operation: The operation to apply.
        """
        ...

    def relevant(self, operations: Sequence[Operation]) -> Sequence[Operation]:
        """Return the operations that can affect the result. Leaving the others out makes the search faster.

        Args:
            operations: All operations on one key.
        """
        ...


@dataclass(frozen=True)
class Register:
    """Holds the last value written. Each value may be written to a key only once, which keeps the search fast.

    Args:
        initial: The value of each key before the first operation.

    Examples:
        >>> pending = Operation("k", "write", "new", 0.0, None)
        >>> Register().step("old", pending), Register().relevant([pending])
        ('new', [])
    """

    initial: Hashable = None

    def step(self, state: Any, operation: Operation) -> Any:
        """Return the state after the operation, as :meth:`Model.step` describes.

        Args:
            state: The value before the operation.
            operation: The operation to apply.

        Raises:
            ValueError: The model does not support this kind of operation.
        """
        match operation.kind:
            case "read":
                return state if operation.value == state else IMPOSSIBLE
            case "write":
                return operation.value
            case "cas":
                expected, new, done = operation.value
                if done is None:
                    return new if expected == state else state
                if done != (expected == state):
                    return IMPOSSIBLE
                return new if done else state
            case _:
                raise ValueError(f"a register does not support `{operation.kind}`")

    def relevant(self, operations: Sequence[Operation]) -> Sequence[Operation]:
        """Return the operations without writes of unknown outcome whose value nobody read.

        If an order with such a write explains the history, so does the same order without it. This
        is not true if there are *cas* operations, because one of them may have failed due to that
        write. Then all operations are returned.

        Args:
            operations: All operations on one key.
        """
        if any(op.kind == "cas" for op in operations):
            return operations
        seen = {op.value for op in operations if op.kind == "read"}
        return [
            op
            for op in operations
            if op.kind == "read" or op.returned is not None or op.value in seen
        ]


@dataclass(frozen=True)
class Counter:
    """A number to which operations add. An addition also returns the result.

    Args:
        initial: The value of each key before the first operation.

    Examples:
        >>> add = Operation("n", "add", (2, 7), 0.0, 1.0)
        >>> Counter().step(5, add), list(Counter().relevant([add])) == [add]
        (7, True)
    """

    initial: int = 0

    def step(self, state: Any, operation: Operation) -> Any:
        """Return the state after the operation, as :meth:`Model.step` describes.

        Args:
            state: The value before the operation.
            operation: The operation to apply.

        Raises:
            ValueError: The model does not support this kind of operation.
        """
        match operation.kind:
            case "read":
                return state if operation.value == state else IMPOSSIBLE
            case "add":
                amount, result = operation.value
                return state + amount if result in (None, state + amount) else IMPOSSIBLE
            case _:
                raise ValueError(f"a counter does not support `{operation.kind}`")

    def relevant(self, operations: Sequence[Operation]) -> Sequence[Operation]:
        """Return all operations: an addition counts even if nobody saw its result.

        Args:
            operations: All operations on one key.
        """
        return operations
