"""Fetch a node or relationship by its id: ``id(n) = ...``, ``elementId(n) = ...``, and both with IN.

This is correct because an id belongs to at most one of them. The predicate stays as a filter above the
seek, because an element id can belong to the other kind or to another database.

The rule does not apply if the value depends on the node itself, or on something that is not bound
yet.
"""

from collections.abc import Sequence

from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.expressions import slots_of
from samyama._cypher.planner.query_graph import Predicate, Relationship

__all__ = ["access", "relationship_accesses"]

_NAMES = ("id", "elementid")


def access(slot: int, predicates: Sequence[Predicate], bound: set[int]) -> Access | None:
    """Returns the seek for a node, or None if no predicate gives the id."""
    found = _ids(slot, predicates, bound)
    if found is None:
        return None
    ids, is_single = found
    return Access({slot}, 1.0, [], is_single, lambda source: p.NodeByIdSeek(source, slot, ids))


def relationship_accesses(
    relationship: Relationship, predicates: Sequence[Predicate], bound: set[int]
) -> list[Access]:
    """Returns the seek for a relationship with its two nodes, if a predicate gives the id."""
    slot, left, right = relationship.slot, relationship.left, relationship.right
    found = _ids(slot, predicates, bound)
    if found is None:
        return []
    fetched = p.Function(p.RELATIONSHIPS_BY_ID, [found[0]])

    def build(source: p.Operator) -> p.Operator:
        return p.BoundRelationships(
            p.Unwind(source, slot, fetched),
            slot,
            is_list=False,
            start=left,
            start_bound=False,
            end=right,
            end_bound=False,
            types=relationship.types,
            direction=relationship.direction,
        )

    return [Access({slot, left, right}, 1.0, [], False, build, relationship)]


def _ids(
    slot: int, predicates: Sequence[Predicate], bound: set[int]
) -> tuple[p.Expression, bool] | None:
    """Returns the id or the list of ids, and whether it is a single one."""
    id_calls = [p.Function(name, [p.Slot(slot)]) for name in _NAMES]
    for predicate in predicates:
        match predicate.expression:
            case p.Comparison(operands=[lhs, rhs], operators=["="]) if (
                lhs in id_calls or rhs in id_calls
            ):
                value, is_single = rhs if lhs in id_calls else lhs, True
            case p.Binary(operator="in", left=lhs, right=value) if lhs in id_calls:
                is_single = False
            case _:
                continue
        if predicate.needs - {slot} <= bound and slot not in slots_of(value):
            return value, is_single
    return None
