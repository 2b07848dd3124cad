"""Choose which relationship to expand next, and from which end, to minimize intermediate rows.

Every order gives the same rows, because each relationship is eventually expanded, and no step uses one that an earlier
step has used. The order is:

1. relationships that an earlier clause has bound,
2. relationships between two bound nodes, which only filter,
3. the others by cost, which depends on the average degree and on the fraction of end nodes that satisfy their
   predicates.

If a relationship is followed from its right end, its direction is reversed.

There is no choice for a shortest path, which needs both ends.
"""

from collections.abc import Sequence

from samyama._cypher.planner.estimates import Estimates
from samyama._cypher.planner.query_graph import Relationship

__all__ = ["cheapest", "cost", "orient"]

#: The search for a shortest path costs more than a step between two bound nodes, but it seldom
#: increases the number of rows.
SHORTEST_COST = 50.0


def cheapest(
    pending: Sequence[Relationship], bound: set[int], estimates: Estimates
) -> Relationship | None:
    """Returns the next relationship to expand, or None if none is adjacent to a bound node."""
    best: tuple[float, Relationship] | None = None
    for relationship in pending:
        found = cost(relationship, bound, estimates)
        if found is not None and (best is None or found < best[0]):
            best = found, relationship
    return best[1] if best else None


def cost(relationship: Relationship, bound: set[int], estimates: Estimates) -> float | None:
    """Returns the rows per input row, or None if the relationship cannot be followed yet."""
    left, right = relationship.left in bound, relationship.right in bound
    if relationship.is_bound:
        return -1.0
    if relationship.shortest is not None:
        return SHORTEST_COST if left and right else None
    if left and right:
        return 0.0
    if left or right:
        # The result is cached, because it is needed often and does not depend on what else is
        # bound.
        known = estimates.costs.get((relationship.slot, left))
        if known is None:
            known = estimates.costs[relationship.slot, left] = _hop(relationship, left, estimates)
        return known
    return None


def _hop(relationship: Relationship, from_left: bool, estimates: Estimates) -> float:
    start, end = relationship.left, relationship.right
    if not from_left:
        start, end = end, start
    # Rank by output rows. Rows that are produced and then filtered only break
    # ties.
    fan_out = estimates.fan_out(relationship, start)
    return fan_out * estimates.step_selectivity(relationship, end) + 0.01 * fan_out


def orient(relationship: Relationship, bound: set[int]) -> tuple[int, int, str]:
    """Returns the step's start slot, end slot and direction."""
    if relationship.left in bound:
        return relationship.left, relationship.right, relationship.direction
    opposite = {"out": "in", "in": "out"}.get(relationship.direction, "both")
    return relationship.right, relationship.left, opposite
