"""Scan only a range of ids: ``id(n) >= $first AND id(n) < $end``.

Scans return their ids in ascending order, and can begin at any. So a read in many partitions costs as much as one scan.
The predicates stay as a filter above the scan, which therefore only has to return at least their rows.

The rule applies only to bounds that are parameters or literals.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.query_graph import Predicate

__all__ = ["bounds_of", "narrowed"]

#: The estimated selectivity of one bound.
BOUND_SHARE = 0.3
_CONSTANTS = (p.Parameter, p.AutoParameter, p.Literal)
_SCANS = (p.AllNodesScan, p.NodeByLabelScan, p.RelationshipScan)


def bounds_of(slot: int, predicates: Sequence[Predicate]) -> p.IdBounds | None:
    """Returns the bounds that the predicates give to the id of a node or relationship, if they give any."""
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


def narrowed(scan: Access, ids: p.IdBounds | None) -> Access:
    """Returns a scan that keeps within the bounds."""
    if ids is None:
        return scan

    def build(source: p.Operator) -> p.Operator:
        operator = scan.build(source)
        assert isinstance(operator, _SCANS), "only scans have bounds"
        return msgspec.structs.replace(operator, ids=ids)

    share = BOUND_SHARE ** sum(bound is not None for bound in (ids.lower, ids.upper))
    # A cost of 1 would say that the scan finds a single row.
    return replace(scan, cost=max(min(scan.cost, 2.0), scan.cost * share), build=build)
