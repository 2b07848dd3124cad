"""Push predicates on a path down into the search for it.

That is possible for predicates on single relationships and on the length. ``all(r IN relationships(p) WHERE ...)`` is
true for a path if and only if the condition is true for each relationship. So the search ignores the other
relationships. ``any(...)`` and ``single(...)`` require at least one such relationship, and ``length(p) < 5`` limits the
search.

All other predicates are tested on whole paths. Pushed-down predicates are rechecked if the search finds only a part of
the path.
"""

from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.expressions import slots_of
from samyama._cypher.planner.query_graph import Predicate, QueryGraph, Relationship

__all__ = ["Pushdown", "push_down"]

#: The equivalent operator when a comparison's operands are swapped.
_MIRRORED = {">": "<", ">=": "<=", "=": "="}


@dataclass(slots=True)
class Pushdown:
    """The conditions that a search can use."""

    #: Conditions on every relationship of the path, which is held in the slot ``hop``.
    every: list[p.Expression] = field(default_factory=list)
    #: Conditions, each of which at least one relationship must satisfy.
    some: list[p.Expression] = field(default_factory=list)
    #: Upper limits for the length of the path.
    longest: list[p.Expression] = field(default_factory=list)
    hop: int | None = None
    #: Conditions on each element of a list of a quantified pattern, with the slot of the list.
    elements: list[tuple[int, p.Quantifier]] = field(default_factory=list)


def push_down(
    context: Context,
    graph: QueryGraph,
    relationship: Relationship,
    bound: set[int],
) -> Pushdown:
    """Reads the predicates on a path, and removes those from the graph that the search fully enforces.

    A predicate is used only if it needs no other slot that is not bound yet.
    """
    if "path_predicates" in context.disabled:
        return Pushdown(hop=relationship.hop)
    paths = {slot for slot, slots in graph.paths if relationship.slot in slots}
    longer = {slot for slot, slots in graph.paths if len(slots) > 3}
    local_slots = {*paths, relationship.slot, *relationship.groups.values()}
    predicates = [
        candidate
        for candidate in graph.predicates.using(local_slots)
        if candidate.needs & local_slots and candidate.needs <= bound | local_slots
    ]
    if not predicates:
        return Pushdown(hop=relationship.hop)
    hop = relationship.hop if relationship.hop is not None else context.new_slot()
    found = Pushdown(hop=hop)
    for predicate in predicates:
        match _as_quantifier(predicate.expression, context):
            case p.Quantifier(kind="all" | "none", list=p.Slot(slot=slot)) as quantifier if (
                slot in relationship.groups.values()
                and not slots_of(quantifier.predicate) & local_slots
            ):
                found.elements.append((slot, quantifier))
                graph.predicates.remove(predicate)
            case p.Quantifier() as quantifier:
                parts = _parts(quantifier.list, relationship.slot, paths, hop)
                if parts is None or slots_of(quantifier.predicate) & local_slots:
                    continue
                test = p.Quantifier(
                    quantifier.kind, quantifier.slot, p.ListLiteral(parts), quantifier.predicate
                )
                if quantifier.kind in ("any", "single"):
                    kind = p.Quantifier("any", test.slot, test.list, test.predicate)
                    found.some.append(kind)
                    continue
                found.every.append(test)
                if predicate.needs & longer:
                    continue
                graph.predicates.remove(predicate)
                # A condition on nodes(p) also applies to the only node of a zero-length path, which the search does not
                # test.
                if len(parts) > 1 and (relationship.length or (1, 1))[0] == 0:
                    first = replace(test, list=p.ListLiteral([p.Slot(relationship.left)]))
                    graph.predicates.append(Predicate(first, {relationship.left}))
            case p.Comparison() as comparison:
                found.longest += _bounds(comparison, relationship.slot, paths, local_slots)
    return found


def _as_quantifier(condition: p.Expression, context: Context) -> p.Expression:
    """Rewrites ``NOT any(...)``, ``x IN list`` and its negation as quantifiers."""
    match condition:
        case p.Unary(operator="not", operand=operand):
            if (
                isinstance(inner := _as_quantifier(operand, context), p.Quantifier)
                and inner.kind == "any"
            ):
                return replace(inner, kind="none")
        case p.Binary(operator="in", left=value, right=elements):
            slot = context.new_slot()
            return p.Quantifier("any", slot, elements, p.Comparison([value, p.Slot(slot)], ["="]))
    return condition


def _parts(
    list_: p.Expression, relationships: int, paths: set[int], hop: int
) -> list[p.Expression] | None:
    """Returns what one relationship contributes to a list of the path.

    That is the relationship itself for relationships(p), and its two nodes for nodes(p). The result
    is None for every other list.
    """
    match list_:
        case p.Slot(slot=slot) if slot == relationships:
            return [p.Slot(hop)]
        case p.Function(name="relationships", arguments=[p.Slot(slot=slot)]) if slot in paths:
            return [p.Slot(hop)]
        case p.Function(name="nodes", arguments=[p.Slot(slot=slot)]) if slot in paths:
            ends = ("startnode", "endnode")
            return [p.Function(name, [p.Slot(hop)]) for name in ends]
        case _:
            return None


def _bounds(
    comparison: p.Comparison, relationships: int, paths: set[int], local_slots: set[int]
) -> list[p.Expression]:
    """Returns the upper limits that a comparison sets for the length of the path."""

    def is_length(value: Any) -> bool:
        match value:
            case p.Function(name="length", arguments=[p.Slot(slot=slot)]):
                return slot in paths
            case p.Function(
                name="size",
                arguments=[p.Function(name="relationships", arguments=[p.Slot(slot=slot)])],
            ):
                return slot in paths
            case p.Function(name="size", arguments=[p.Slot(slot=slot)]):
                return slot == relationships
            case _:
                return False

    found: list[p.Expression] = []
    pairs = zip(comparison.operands, comparison.operands[1:], comparison.operators, strict=False)
    for left, right, operator in pairs:
        if operator in _MIRRORED and is_length(right):
            left, right, operator = right, left, _MIRRORED[operator]  # type: ignore[assignment]
        if operator in ("<", "<=", "=") and is_length(left) and not slots_of(right) & local_slots:
            found.append(right)
    return found
