"""Checks recorded operations on single keys for linearizability.

The algorithm is the search of Wing and Gong with Lowe's memoization (G. Lowe, "Testing for linearizability", 2017).
It walks through the calls and returns in time order, and linearizes the first call that the object's model accepts.
If it reaches the return of an operation that is not linearized yet, it backtracks. It caches each configuration (set
of linearized operations, state), so that none is tried twice. The search is complete: if it finds no order, there is
none. Each key is checked on its own, which is sufficient because linearizability is local (Herlihy and Wing, 1990).

An operation of unknown outcome has ``returned = None``: it may take effect at any time after its call, or never. The
history must not contain reads that failed, or writes that certainly did nothing. If the value of such a write is
read nevertheless, it fits nowhere, and the check reports a violation.

Search time is exponential in the number of overlapping operations of unknown outcome. After ``STEPS_MAX`` steps it
aborts, which counts as a failed run. So use few such operations per key, and change keys often.
"""

import math
from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass

from samyama.testing.checkers.models import IMPOSSIBLE, Counter, Model, Operation, Register

__all__ = [
    "Operation",
    "Undecided",
    "Violation",
    "check_counter",
    "check_linearizable",
    "check_register",
]

STEPS_MAX = 2_000_000


@dataclass(frozen=True, slots=True)
class Violation:
    """No order of the operations on one key explains what was seen.

    Attributes:
        key: The key.
        stuck: The operation that had to come next and does not fit.
        prefix: The longest valid order that was found.

    Examples:
        >>> (violation,) = check_linearizable([Operation("k", "read", 5, 0.0, 1.0)], Register(0))
        >>> violation.key, violation.stuck.value
        ('k', 5)
    """

    key: object
    stuck: Operation
    prefix: tuple[Operation, ...]

    def __str__(self) -> str:
        tail = "\n".join(f"    {_describe(op)}" for op in self.prefix[-8:])
        return (
            f"key {self.key!r} is not linearizable. The longest order found has {len(self.prefix)} operations, "
            f"ending with\n{tail}\n  and cannot be extended with\n    {_describe(self.stuck)}"
        )


def _describe(op: Operation) -> str:
    end = "never" if op.returned is None else f"{op.returned:.6f}"
    return f"{op.called:.6f} to {end}: {op.kind} {op.value!r}"


class Undecided(Exception):
    """The search took too many steps to decide. Count this as a failure, not as a pass."""


def check_linearizable(history: Iterable[Operation], model: Model) -> list[Violation]:
    """Check every key of a history against one model.

    Args:
        history: The operations of all clients, excluding those that definitely failed.
        model: The sequential behaviour of one key.

    Returns:
        One violation for each key whose history is not linearizable.

    Raises:
        Undecided: The search for one key took too many steps.

    Examples:
        >>> (violation,) = check_linearizable([Operation("k", "read", 5, 0.0, 1.0)], Register(0))
        >>> violation.key, violation.stuck.value
        ('k', 5)
    """
    by_key: dict[object, list[Operation]] = defaultdict(list)
    for operation in history:
        by_key[operation.key].append(operation)
    found = (_check_key(operations, model) for operations in by_key.values())
    return [violation for violation in found if violation is not None]


def check_register(history: Iterable[Operation], initial: Hashable = None) -> list[Violation]:
    """Check registers, which support *read*, *write* and *cas*. Every value written to a key must be unique.

    Args:
        history: The operations of all clients, excluding those that definitely failed.
        initial: The value of each key before the first operation.

    Returns:
        One violation for each key whose history is not linearizable.

    Raises:
        Undecided: The search for one key took too many steps.

    Examples:
        >>> w = Operation("k", "write", 1, 0.0, 1.0)
        >>> check_register([w, Operation("k", "read", 1, 2.0, 3.0)])
        []
        >>> stale = Operation("k", "read", None, 2.0, 3.0)
        >>> [v.stuck is stale for v in check_register([w, stale])]
        [True]
    """
    return check_linearizable(history, Register(initial))


def check_counter(history: Iterable[Operation], initial: int = 0) -> list[Violation]:
    """Check counters, which support *add* and *read*.

    Args:
        history: The operations of all clients, excluding those that definitely failed.
        initial: The value of each key before the first operation.

    Returns:
        One violation for each key whose history is not linearizable.

    Raises:
        Undecided: The search for one key took too many steps.

    Examples:
        >>> both_saw_one = [Operation("n", "add", (1, 1), t, t + 0.5) for t in (0.0, 1.0)]
        >>> len(check_counter(both_saw_one))
        1
    """
    return check_linearizable(history, Counter(initial))


def _check_key(operations: Sequence[Operation], model: Model) -> Violation | None:
    ops = model.relevant(operations)
    events = _Events(ops)
    state, done = model.initial, 0
    tried: set[tuple[int, object]] = set()
    trail: list[tuple[int, object]] = []
    deepest: list[int] = []
    stuck: Operation | None = None
    entry, steps = events.first(), 0
    while not events.empty():
        steps += 1
        if steps > STEPS_MAX:
            raise Undecided(f"key {ops[0].key!r}: {len(ops)} operations, {STEPS_MAX} steps")
        number, is_call = events.at(entry)
        if is_call:
            after = model.step(state, ops[number])
            configuration = (done | 1 << number, after)
            if after is not IMPOSSIBLE and configuration not in tried:
                tried.add(configuration)
                trail.append((number, state))
                state, done = after, done | 1 << number
                events.lift(number)
                entry = events.first()
            else:
                entry = events.next(entry)
            continue
        if events.returned_at(number) == math.inf:
            # Only operations of unknown outcome remain, and they need not have taken effect.
            return None
        if stuck is None or len(trail) > len(deepest):
            deepest, stuck = [position for position, _ in trail], ops[number]
        if not trail:
            return Violation(stuck.key, stuck, tuple(ops[position] for position in deepest))
        number, state = trail.pop()
        done &= ~(1 << number)
        events.unlift(number)
        entry = events.next(events.call_of(number))
    return None


class _Events:
    """Calls and returns in time order, in a linked list from which operations can be removed and put back.

    If a return and a call have the same time, the call comes first. The operations then count as
    overlapping, which never leads to a false violation.
    """

    def __init__(self, ops: Sequence[Operation]) -> None:
        events = []
        for number, op in enumerate(ops):
            returned = math.inf if op.returned is None else op.returned
            assert op.called <= returned, f"{op} returned before it was called"
            events += [(op.called, 0, number), (returned, 1, number)]
        events.sort()
        self._events: list[tuple[int, bool]] = [(number, kind == 0) for _, kind, number in events]
        self._returned = {number: when for when, kind, number in events if kind == 1}
        # The extra slot is a sentinel, before the first event and after the last.
        size = self._head = len(events)
        self._next: list[int] = [*range(1, size + 1), 0]
        self._previous: list[int] = [size, *range(size)]
        self._positions: dict[int, list[int]] = defaultdict(list)
        for position, (number, _) in enumerate(self._events):
            self._positions[number].append(position)

    def empty(self) -> bool:
        return self._next[self._head] == self._head

    def first(self) -> int:
        return self._next[self._head]

    def next(self, position: int) -> int:
        return self._next[position]

    def at(self, position: int) -> tuple[int, bool]:
        return self._events[position]

    def call_of(self, number: int) -> int:
        return self._positions[number][0]

    def returned_at(self, number: int) -> float:
        return self._returned[number]

    def lift(self, number: int) -> None:
        for position in self._positions[number]:
            self._next[self._previous[position]] = self._next[position]
            self._previous[self._next[position]] = self._previous[position]

    def unlift(self, number: int) -> None:
        for position in reversed(self._positions[number]):
            self._next[self._previous[position]] = position
            self._previous[self._next[position]] = position
