"""Tracks the variables in scope and their kinds, so that generated queries are valid.

A kind is one word: ``node``, ``relationship``, ``path``, ``integer``, ``list of string``, ... Two are special.
``any``: the value may be of any type. ``bag of X``: a list in unspecified order, as from collect(); a bag may be
measured and searched, but not compared, sorted, or indexed.
"""

from dataclasses import dataclass, field

__all__ = ["COMPARABLE", "Names", "Scope", "element_kind"]

#: Kinds with a total order: values that tie in a sort are equal.
COMPARABLE = ("integer", "string", "boolean", "date", "localdatetime")


def element_kind(kind: str) -> str:
    return kind.partition(" of ")[2] or "any"


@dataclass
class Names:
    """Fresh names."""

    used: dict[str, int] = field(default_factory=dict)

    def fresh(self, prefix: str) -> str:
        number = self.used.get(prefix, 0)
        self.used[prefix] = number + 1
        return f"{prefix}{number}"


@dataclass
class Scope:
    """Variable to kind."""

    kinds: dict[str, str] = field(default_factory=dict)

    def of(self, *kinds: str) -> list[str]:
        return [name for name, kind in self.kinds.items() if kind in kinds]

    def lists(self) -> list[str]:
        return [n for n, kind in self.kinds.items() if kind.startswith(("list of", "bag of"))]

    def copy(self) -> Scope:
        return Scope(dict(self.kinds))

    def with_(self, **kinds: str) -> Scope:
        return Scope({**self.kinds, **kinds})
