"""Scan only a range of ids: ``id(n) >= $first AND id(n) < $end``.

Scans return their ids in ascending order, and can start at any id, so a partitioned read costs no more than one scan.
The predicates stay as a filter above the scan, which therefore may return extra rows.

The rule applies only to bounds that are parameters or literals.
"""

from collections.abc import Sequence
from dataclasses import replace

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.query_graph import Predicate

__all__ = ["bounds_of", "restrict_scan"]

#: The estimated selectivity of one bound.
BOUND_SELECTIVITY = 0.3
_CONSTANTS = (p.Parameter, p.AutoParameter, p.Literal)
_SCANS = (p.AllNodesScan, p.NodeByLabelScan, p.RelationshipScan)


def bounds_of(slot: int, predicates: Sequence[Predicate]) -> p.IdBounds | None:
    """Returns the predicates' bounds on an entity's id, if any."""
    id_call = p.Function("id", [p.Slot(slot)])
    lower = upper = None
    for predicate in predicates:
        if not isinstance(chain := predicate.expression, p.Comparison):
            continue
        for left, operator, right in zip(
            chain.operands, chain.operators, chain.operands[1:], strict=False
        ):
            if operator in (">", ">="):
                left, right = right, left
            elif operator not in ("<", "<="):
                continue
            if right == id_call and isinstance(left, _CONSTANTS):
                lower = left
            elif left == id_call and isinstance(right, _CONSTANTS):
                upper = right
    return None if lower is None and upper is None else p.IdBounds(lower, upper)


def restrict_scan(scan: Access, ids: p.IdBounds | None) -> Access:
    """Returns a scan restricted to the bounds."""
    if ids is None:
        return scan

    def build(source: p.Operator) -> p.Operator:
        operator = scan.build(source)
        assert isinstance(operator, _SCANS), "only scans have bounds"
        return msgspec.structs.replace(operator, ids=ids)

    selectivity = BOUND_SELECTIVITY ** sum(bound is not None for bound in (ids.lower, ids.upper))
    # A cost of 1 would imply that the scan finds a single row.
    return replace(scan, cost=max(min(scan.cost, 2.0), scan.cost * selectivity), build=build)
