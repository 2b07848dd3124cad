"""Tracks a transaction's changes to the catalog and to its projections, which are not transactional.

They are undone when a statement runs again, or its transaction fails. The log also notices when a row would read a
projection that a later row has replaced.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple, cast

from samyama._engine.gds.requests import GetUndoLog
from samyama._engine.procedures import Context, ProcedureError

__all__ = ["RelayedStatements", "UndoLog"]

Table = dict[Any, Any]

_RELAYED_STATEMENTS_MAX = 1_000


class _Position(NamedTuple):
    """The number of a query in its transaction, and ``RunPosition`` of ``crates/exec/src/interface/run_state.rs``."""

    query: int = -1
    process: int = 0
    pipeline: int = -1
    pipeline_rows: int = 0
    statement: int = -1
    write_runs: int = 0
    call: int = 0
    held_calls: int = 0
    barriers: int = 0

    def was_held_during(self, earlier: _Position) -> bool:
        return earlier.statement == self.statement and self.call - earlier.call <= self.held_calls


class _Change(NamedTuple):
    table: Table
    key: object
    value: object
    #: The tables inside ``value``.
    nested: tuple[Table, ...]
    is_added: bool


@dataclass
class _Insertion:
    position: _Position
    #: Whether the query has inserted the same key before.
    is_replacement: bool
    #: Whether it has replaced the entry of a row that was still waiting in a sort, for example.
    is_premature: bool = False

    def is_current_at(self, position: _Position) -> bool:
        """Rows that waited during a replacement continue in the next statement or pipeline."""
        made_at = self.position
        is_outdated = (made_at.barriers > 0 and made_at.statement != position.statement) or (
            made_at.pipeline_rows > 0 and made_at.pipeline != position.pipeline
        )
        return not (self.is_replacement and (self.is_premature or is_outdated))


#: The last insertions of a query, by the id of the table and by key.
_Insertions = dict[int, dict[object, _Insertion]]


class RelayedStatements:
    """The insertions of the latest statements on followers, which relay each call in a transaction of its own."""

    def __init__(self) -> None:
        self._statements: dict[tuple[int, int], _Insertions] = {}

    def get(self, position: _Position) -> _Insertions:
        return self._statements.get((position.process, position.statement), {})

    def keep(self, position: _Position, insertions: _Insertions) -> None:
        self._statements[position.process, position.statement] = insertions
        for key in list(self._statements)[:-_RELAYED_STATEMENTS_MAX]:
            self._statements.pop(key, None)


class _TransactionLog:
    def __init__(self) -> None:
        self._position = _Position()
        #: The changes of the earlier statements, and of the current one.
        self._earlier: list[_Change] = []
        self.current: list[_Change] = []
        self.insertions: _Insertions = {}
        #: The last key of :meth:`UndoLog.reuse`, and its value once the key has repeated.
        self.reused: tuple[object, object] = None, None

    def advance(self, position: _Position, relayed: RelayedStatements) -> None:
        before, self._position = self._position, position
        if position.statement != before.statement:
            for change in self.current:
                _append(self._earlier, change)
            self.current = []
        if position.query != before.query:
            self.insertions = relayed.get(position)
        for insertions in self.insertions.values() if position.held_calls else ():
            for insertion in insertions.values():
                insertion.is_premature |= position.was_held_during(insertion.position)

    def forget(self, removal: _Change) -> None:
        """A read frees what it drops at once, so that cannot be undone."""
        _cancel(self.current, removal)
        _cancel(self._earlier, removal)

    def undo_statement(self) -> None:
        """The engine calls this before the writer runs a statement again."""
        _undo(self.current)
        self.insertions = {}

    def undo(self) -> None:
        """The engine calls this when the transaction fails, or its connection is lost."""
        _undo(self.current)
        _undo(self._earlier)


class UndoLog:
    """One call's access to the log of its transaction."""

    def __init__(self, context: Context, relayed: RelayedStatements) -> None:
        self._log, query, position = context.send(GetUndoLog(_TransactionLog()))
        self._position, self._relayed = _Position(query, *position), relayed
        self._log.advance(self._position, relayed)

    def insert(self, table: Table, key: object, value: object) -> bool:
        """Adds an entry atomically. Returns False if the key exists."""
        if table.setdefault(key, value) is not value:
            return False
        self._record(_Change(table, key, value, (), is_added=True))
        insertions, position = self._log.insertions.setdefault(id(table), {}), self._position
        insertions[key] = _Insertion(position, is_replacement=key in insertions)
        if position.process:
            self._relayed.keep(position, self._log.insertions)
        return True

    def remove(self, table: Table, key: object, *nested: Table) -> None:
        """Removes an entry, if it exists. ``nested`` are the tables inside its value."""
        if (value := table.pop(key, None)) is not None:
            self._record(_Change(table, key, value, nested, is_added=False))
        self._log.reused = None, None
        for inner in nested:
            self._log.insertions.pop(id(inner), None)

    def _record(self, change: _Change) -> None:
        # A relayed call ends with its transaction, which is dropped as soon as the statement needs no more rows.
        if self._position.process:
            return
        if change.is_added or self._position.write_runs:
            _append(self._log.current, change)
        else:
            self._log.forget(change)

    def reuse[T](self, key: object, compute: Callable[[], T]) -> T:
        """Keeps a value that consecutive calls need, such as one for each row. A single call frees it at once."""
        last_key, value = self._log.reused
        if last_key != key:
            self._log.reused = key, None
            return compute()
        self._log.reused = key, (value := value or compute())
        return cast("T", value)

    def check_current(self, table: Table, keys: Iterable[object]) -> None:
        """Raises an error if these entries were replaced before all rows that they were made for have arrived."""
        insertions = self._log.insertions.get(id(table), {})
        if not all(
            insertions[key].is_current_at(self._position) for key in keys if key in insertions
        ):
            raise ProcedureError(
                "this statement has created several projections or properties of the same name, and only the last one"
                " exists. They were all created before this call, because of a write, IN TRANSACTIONS, an aggregation,"
                " DISTINCT, ORDER BY, SKIP, LIMIT or RETURN. Use a different name for each row"
            )


def _append(changes: list[_Change], new: _Change) -> None:
    """Removing what was added cancels both changes, which frees the memory."""
    if new.is_added or not any(change.value is new.value for change in changes):
        changes.append(new)
    else:
        _cancel(changes, new)


def _cancel(changes: list[_Change], removal: _Change) -> None:
    changes[:] = [
        change
        for change in changes
        if change.value is not removal.value
        and not any(change.table is inner for inner in removal.nested)
    ]


def _undo(changes: list[_Change]) -> None:
    while changes:
        # Another transaction may have changed the entry since.
        change = changes.pop()
        if not change.is_added:
            change.table.setdefault(change.key, change.value)
        elif change.table.get(change.key) is change.value:
            change.table.pop(change.key, None)
