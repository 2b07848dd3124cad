"""The query graph: the planner's representation of one MATCH.

Nodes and relationships are slots. Every condition on them is a predicate, which lists the slots it needs.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.tree import path_parts

if TYPE_CHECKING:
    from samyama._cypher.planner.access import Access

__all__ = [
    "DEFERRED_SLOT",
    "Predicate",
    "Predicates",
    "QueryGraph",
    "Relationship",
    "differs",
    "group_names",
    "is_plain",
    "may_be_same",
    "type_names",
]


@dataclass(slots=True, eq=False)
class Relationship:
    """A relationship of a pattern, or a variable-length path.

    ``left`` and ``right`` are the slots of its nodes as written, and ``direction`` is seen from the
    left one.
    """

    slot: int
    left: int
    right: int
    direction: p.Direction
    types: list[str]
    #: The minimum and maximum length of a variable-length path, or None.
    length: tuple[int, int | None] | None
    #: The relationship or its path is named, so a variable-length list must be in pattern order.
    is_named: bool
    #: ``one`` or ``all`` if a shortest path is required.
    shortest: str | None = None
    #: An earlier clause has bound the relationship.
    is_bound: bool = False
    #: The bound variable holds a list of relationships.
    is_list: bool = False
    #: The slot in which ``hop_predicate`` reads each relationship of a variable-length path.
    hop: int | None = None
    hop_predicate: p.Expression | None = None
    quantified: ast.Quantified | None = None
    #: The variables of a quantified path pattern, with the slots that hold their lists.
    groups: dict[str, int] = field(default_factory=dict)


#: A slot that no operator writes. A predicate that needs it is tested once for each match, after
#: everything else is bound.
DEFERRED_SLOT = -1


@dataclass(slots=True, eq=False)
class Predicate:
    """A condition, and the slots of this MATCH that it still needs."""

    expression: p.Expression
    needs: set[int]


class Predicates:
    """The predicates that are not in the plan yet, in the order in which they were added.

    They are also indexed by slot: a pattern with hundreds of nodes has thousands of predicates, and the planner looks
    them up for each node.
    """

    def __init__(self, predicates: Iterable[Predicate] = ()) -> None:
        self._waiting: dict[Predicate, int] = {}
        self._by_slot: dict[int, list[Predicate]] = {}
        self._added = 0
        for predicate in predicates:
            self.append(predicate)

    def __iter__(self) -> Iterator[Predicate]:
        return iter(self._waiting)

    def __len__(self) -> int:
        return len(self._waiting)

    def append(self, predicate: Predicate) -> None:
        self._added += 1
        self._waiting[predicate] = self._added
        for slot in predicate.needs:
            self._by_slot.setdefault(slot, []).append(predicate)

    def remove(self, predicate: Predicate) -> None:
        del self._waiting[predicate]

    def using(self, slots: Iterable[int]) -> list[Predicate]:
        """Returns the predicates that need at least one of these slots."""
        waiting = self._waiting
        found = {q for slot in slots for q in self._by_slot.get(slot, ()) if q in waiting}
        return sorted(found, key=waiting.__getitem__)


@dataclass(slots=True)
class QueryGraph:
    """The patterns of one MATCH."""

    nodes: list[int] = field(default_factory=list)
    relationships: list[Relationship] = field(default_factory=list)
    predicates: Predicates = field(default_factory=Predicates)
    #: The slot of each named path, with the slots of its parts.
    paths: list[tuple[int, list[int]]] = field(default_factory=list)
    #: The slots of relationships that the plan has already matched. A relationship from an earlier
    #: clause is added only when its nodes have been matched too.
    walked: set[int] = field(default_factory=set)
    #: The slots of lists that a backward search wrote and that still need reversing.
    backwards: list[int] = field(default_factory=list)
    #: Cached access paths by slot, each with the number of predicates that were still waiting for other slots.
    accesses: dict[int, tuple[int, list[Access]]] = field(default_factory=dict)


def type_names(types: ast.LabelExpr | None) -> list[str] | None:
    """Returns the names if the types are a list of alternatives such as ``A|B``. Returns None for other expressions."""
    if types is None:
        return []
    if isinstance(types, ast.LabelName):
        return [types.name]
    if isinstance(types, ast.LabelOr) and all(
        isinstance(operand, ast.LabelName) for operand in types.operands
    ):
        return [operand.name for operand in types.operands if isinstance(operand, ast.LabelName)]
    return None


def is_plain(relationship: Relationship) -> bool:
    """Returns whether it is a single relationship that this clause binds."""
    return (
        relationship.length is None and not relationship.is_bound and relationship.shortest is None
    )


def may_be_same(first: Relationship, other: Relationship) -> bool:
    """Returns whether both can match the same relationship, judging by their types."""
    return not first.types or not other.types or bool(set(first.types) & set(other.types))


def differs(first: Relationship, other: Relationship) -> p.Expression:
    """Returns the condition that two relationships are different, or that one is not in the list of the other."""
    if other.length is not None or other.is_list:
        return p.Unary("not", p.Binary("in", p.Slot(first.slot), p.Slot(other.slot)))
    return p.Comparison([p.Slot(first.slot), p.Slot(other.slot)], ["<>"])


def group_names(pattern: ast.Quantified) -> list[str]:
    """Returns the variables of a quantified path pattern, each once."""
    names = [part.variable for part in path_parts(pattern.path) if part.variable is not None]
    return list(dict.fromkeys(names))
