"""Undoes the catalog changes of a statement that runs again after a conflict."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from samyama._engine.gds.requests import GetUndoLog
from samyama._engine.procedures import Context

__all__ = ["UndoLog"]


class _Change(NamedTuple):
    table: dict[Any, Any]
    key: object
    value: object
    is_added: bool


@dataclass
class UndoLog:
    """The changes to the catalog and to its projections in one run of a statement."""

    run: int = 0
    _changes: list[_Change] = field(default_factory=list)

    @classmethod
    def of(cls, context: Context) -> UndoLog:
        """Returns the log of the current run, after undoing the previous one. The log of a read is never used."""
        log, run = context.send(GetUndoLog(cls())) or (cls(), 0)
        while log.run != run and log._changes:
            # Another statement may have changed the entry since.
            table, key, value, is_added = log._changes.pop()
            if not is_added:
                table.setdefault(key, value)
            elif table.get(key) is value:
                table.pop(key, None)
        log.run = run
        return log

    def insert(self, table: dict[Any, Any], key: object, value: object) -> bool:
        """Adds an entry atomically. Returns False if the key exists."""
        if is_added := table.setdefault(key, value) is value:
            self._changes.append(_Change(table, key, value, is_added=True))
        return is_added

    def remove(self, table: dict[Any, Any], key: object, *nested: dict[Any, Any]) -> None:
        """Removes an entry, if it exists. ``nested`` are the tables inside its value."""
        if (value := table.pop(key, None)) is None:
            return
        if not any(change.value is value for change in self._changes):
            self._changes.append(_Change(table, key, value, is_added=False))
            return
        # It was added by this run, so its memory can be freed now.
        self._changes = [
            change
            for change in self._changes
            if change.value is not value and not any(change.table is inner for inner in nested)
        ]
