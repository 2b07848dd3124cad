"""Scopes: the variables that a clause can use, and the unique name of each variable.

The first variable with a name keeps it. Each later variable with the same name gets a number after a character that no
query can contain. So after the analysis, equal names mean the same variable, and no later module needs scoping rules.
:func:`display_name` returns the name that the user wrote.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from samyama._cypher.errors import Problem
from samyama._cypher.semantic.types import Type

__all__ = ["SINGLETON_SUFFIX", "Scope", "Symbol", "singleton_name", "display_name"]

# Separates a name from its generated suffix.
_MARK = "\0"
#: Marks the variable of a quantified path pattern inside the pattern, where it is a single value
#: and not a list.
SINGLETON_SUFFIX = _MARK + "inside"


def numbered(name: str, number: int) -> str:
    """Returns a unique name for another variable with this name."""
    return f"{name}{_MARK}{number}"


def display_name(name: str) -> str:
    """Returns the name as written."""
    return name.split(_MARK, 1)[0]


def singleton_name(name: str) -> str:
    """Returns the name that the variable of a quantified path pattern has inside the pattern."""
    return name + SINGLETON_SUFFIX


class Symbol(NamedTuple):
    """A variable: its unique name and its type."""

    name: str
    type: Type


@dataclass(slots=True)
class Scope:
    """The variables at one point in a statement, by the name that the user wrote.

    ``names`` holds the variables that the next WITH can hide. ``outer`` holds the imported variables. They stay visible
    after every WITH in the subquery, and no other variable can have their name.

    ``hidden`` holds names that exist but are not visible. For each there is an error to report, and
    the rest of a sentence that begins with the name.
    """

    names: dict[str, Symbol] = field(default_factory=dict)
    outer: dict[str, Symbol] = field(default_factory=dict)
    hidden: dict[str, tuple[Problem, str]] = field(default_factory=dict)
    #: See ``alias``. These are not passed on to a subquery or to the next clause.
    aliases: dict[str, Symbol] = field(default_factory=dict)

    @property
    def size(self) -> int:
        """The number of variables that can be used here."""
        return len(self.names) + len(self.outer)

    def find(self, name: str) -> Symbol | None:
        return self.names.get(name) or self.outer.get(name) or self.aliases.get(name)

    def alias(self, name: str) -> str:
        """Returns a second name for a variable, which no local variable can shadow."""
        alias = f"{name}{_MARK}shadowed"
        self.aliases[alias] = self.names[name]
        return alias

    def visible(self) -> dict[str, Symbol]:
        """Returns all variables that can be used here."""
        return self.outer | self.names

    def copy(self) -> Scope:
        return Scope(dict(self.names), self.outer, self.hidden, self.aliases)

    def after_projection(self, names: dict[str, Symbol], problem: Problem, reason: str) -> Scope:
        """Returns the scope after a clause that passes on only ``names``."""
        dropped = {name: (problem, reason) for name in self.names if name not in names}
        hidden = {n: c for n, c in self.hidden.items() if n not in names}
        return Scope(names, self.outer, hidden | dropped)

    def without(self, names: Iterable[str | None], problem: Problem, reason: str) -> Scope:
        """Returns this scope with a better explanation for names that are not visible in it."""
        hidden = {name: (problem, reason) for name in names if name is not None}
        return Scope(self.names, self.outer, self.hidden | hidden)

    def enclosing(self) -> Scope:
        """Returns the scope at the beginning of a subquery that can use all variables of this scope."""
        return Scope({}, self.visible(), self.hidden)
