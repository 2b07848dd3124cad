"""Choose where a pattern begins, so that the pattern as a whole produces the fewest rows.

Every start point gives the same result. For each possible start point (a seek, or a scan of a label, a type or
everything) the following steps are estimated, cheapest first, and the rows of all steps are added up. So a rare label
whose nodes have many relationships can lose to a more common label whose nodes have few.

If the pattern has several parts that no relationship connects, each part gets its own best start point. The first
part is then the one that leaves the fewest rows after its predicates, because the others are combined with each of
these rows.

There is no choice if a hint names the start point, or if only one is possible.
"""

from collections.abc import Sequence

from samyama._cypher.planner.access import Access
from samyama._cypher.planner.estimates import Estimates
from samyama._cypher.planner.query_graph import Relationship
from samyama._cypher.planner.rules import expand_direction

__all__ = ["choose", "estimate_from", "parts"]

#: The maximum number of relationships examined during estimation. A pattern with twenty relationships is estimated from
#: every start point, one with a hundred only from the five cheapest.
STEPS_MAX = 50_000


def choose(
    accesses: Sequence[Access],
    pending: Sequence[Relationship],
    bound: set[int],
    estimates: Estimates,
) -> Access:
    """Returns the best access path."""
    hinted = min(accesses, key=lambda access: access.cost)
    if hinted.cost < 0 or len(accesses) == 1:
        return hinted
    # If exactly one start point gives at most one row, it is the best one.
    single = [access for access in accesses if access.cost <= 1.0]
    if len(single) == 1:
        return single[0]
    candidates = single or accesses
    # Each step examines all remaining relationships, so the work is quadratic.
    candidates_max = max(1, STEPS_MAX // max(1, len(pending)) ** 2)
    if len(candidates) > candidates_max:
        candidates = sorted(candidates, key=lambda access: access.cost)[:candidates_max]
    part_of = parts(pending, bound)
    best: dict[int, tuple[float, float, Access]] = {}
    for access in candidates:
        cost, rows = estimate_from(access, pending, bound, estimates)
        node = access.relationship.left if access.relationship else min(access.binds)
        part = part_of.get(node, node)
        if part not in best or cost < best[part][0]:
            best[part] = cost, rows, access
    return min(best.values(), key=lambda found: (found[1], found[0]))[2]


def parts(pending: Sequence[Relationship], bound: set[int]) -> dict[int, int]:
    """Maps each node to its connected component, identified by a representative node.

    Nodes that are already bound connect nothing, because the steps from them come first anyway.
    """
    part_of: dict[int, int] = {}

    def find(node: int) -> int:
        while (parent := part_of.setdefault(node, node)) != node:
            part_of[node] = part_of[parent]
            node = parent
        return node

    for relationship in pending:
        if not {relationship.left, relationship.right} & bound:
            part_of[find(relationship.left)] = find(relationship.right)
    return {node: find(node) for node in list(part_of)}


def estimate_from(
    access: Access, pending: Sequence[Relationship], bound: set[int], estimates: Estimates
) -> tuple[float, float]:
    """Returns the estimated total rows over all steps from this start point, and the final row count."""
    bound = bound | access.binds
    remaining = [
        relationship for relationship in pending if relationship is not access.relationship
    ]
    total = rows = max(access.cost, 0.0)
    if access.relationship is not None:
        # Fetching a relationship with its two nodes costs more than fetching a node.
        total *= 2
    rows *= estimates.residual_selectivity(access)
    while (step := expand_direction.cheapest(remaining, bound, estimates)) is not None:
        remaining.remove(step)
        if not {step.left, step.right} <= bound:
            start, end, _ = expand_direction.orient(step, bound)
            rows *= estimates.fan_out(step, start)
            total += rows
            rows *= estimates.step_selectivity(step, end)
        else:
            total += rows
            rows *= estimates.into_selectivity(step)
        bound |= {step.left, step.right, step.slot}
    return total, rows
