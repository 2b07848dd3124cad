"""The variables and rows passed between clauses (openCypher 9, section 2.2, "driving table")."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from tests.support.reference.context import Env
from tests.support.reference.equivalence import equivalence_key

__all__ = ["Table", "distinct"]


@dataclass
class Table:
    """``outer`` holds the enclosing query's variables, which a WITH in the subquery cannot drop."""

    names: list[str]
    rows: list[Env]
    outer: Env = field(default_factory=dict)

    def extended(self, names: list[str], rows: list[Env]) -> Table:
        """Return a table with additional names and new rows."""
        new = [name for name in names if name not in self.names]
        return Table([*self.names, *new], rows, self.outer)

    def flat_map(self, names: list[str], expand: Callable[[Env], list[Env]]) -> Table:
        """Replace each row with the rows that it expands to."""
        return self.extended(names, [after for row in self.rows for after in expand(row)])


def row_key(names: list[str], row: Env) -> tuple[Any, ...]:
    return tuple(equivalence_key(row[name]) for name in names)


def distinct(names: list[str], rows: list[Env]) -> list[Env]:
    """Return the first row of each equivalence class."""
    unique: dict[Any, Env] = {}
    for row in rows:
        unique.setdefault(row_key(names, row), row)
    return list(unique.values())
