"""Search once for each alternative of an OR, instead of testing every node.

``MATCH (a:A) WHERE a.i = 7 OR a.s = '9'`` becomes two index seeks, whose results are combined. Each alternative uses
its cheapest access path: by an index, by id, or by a label as in ``(n:A|B)``. If all alternatives compare the same
property, ``index_seek`` treats them as an IN.

This is correct because every row that satisfies the OR satisfies one of its alternatives. A node that satisfies
several of them is returned once. If the searches test only a part of what the alternatives require, the OR stays as a
filter.

The rule does not apply

- if one of the alternatives needs a full scan anyway,
- if an alternative has no predicate on this node alone,
- to more than ``ALTERNATIVES_MAX`` alternatives.
"""

from collections.abc import Callable, Sequence

from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.expressions import slots_of
from samyama._cypher.planner.query_graph import Predicate

__all__ = ["accesses"]

#: More alternatives take too long to plan. They are tested for each node.
ALTERNATIVES_MAX = 16
#: The per-row cost of deduplication.
DISTINCT_COST = 2.0

#: Returns the cheapest way to find the node by these predicates.
_Find = Callable[[list[Predicate]], Access]


def accesses(
    slot: int, predicates: Sequence[Predicate], bound: set[int], find: _Find
) -> list[Access]:
    """Returns one access for each OR among the predicates. ``find`` is called for each alternative."""
    found = []
    for predicate in predicates:
        alternatives = _alternatives(predicate.expression, slot)
        if not 2 <= len(alternatives) <= ALTERNATIVES_MAX:
            continue
        others = [q for q in predicates if q is not predicate]
        access = _union(slot, predicate, alternatives, others, bound, find)
        if access is not None:
            found.append(access)
    return found


def _alternatives(expression: p.Expression, slot: int) -> list[p.Expression]:
    """Returns the alternatives of an OR, or of a label expression such as ``A|B``."""
    if isinstance(expression, p.Or):
        return expression.operands
    if (
        isinstance(expression, p.HasLabels)
        and isinstance(expression.labels, p.LabelOr)
        and expression.entity == p.Slot(slot)
    ):
        return [p.HasLabels(expression.entity, label) for label in expression.labels.operands]
    return []


def _union(
    slot: int,
    predicate: Predicate,
    alternatives: Sequence[p.Expression],
    others: list[Predicate],
    bound: set[int],
    find: _Find,
) -> Access | None:
    """Returns the union of the alternatives, or None if one has no predicate on this node alone."""
    seeks: list[Access] = []
    #: Every row satisfies the OR, and no filter has to test it again.
    is_exact = True
    for alternative in alternatives:
        parts = alternative.operands if isinstance(alternative, p.And) else [alternative]
        required = [Predicate(part, slots_of(part) & predicate.needs) for part in parts]
        known = [q for q in required if slot in q.needs and q.needs - {slot} <= bound]
        if not known:
            return None
        seek = find([*known, *others])
        seeks.append(seek)
        is_exact = is_exact and all(q in seek.covers for q in required)
    covers = [q for q in others if all(q in seek.covers for seek in seeks)]
    slots = sorted(seeks[0].binds)

    def build(source: p.Operator) -> p.Operator:
        union = p.Union(
            inputs=[seek.build(p.Argument()) for seek in seeks],
            mappings=[slots for _ in seeks],
            slots=slots,
        )
        found = p.Distinct(input=union, slots=slots)
        return found if isinstance(source, p.Argument) else p.Apply(input=source, right=found)

    return Access(
        seeks[0].binds,
        DISTINCT_COST * sum(seek.cost for seek in seeks),
        [*covers, predicate] if is_exact else covers,
        False,
        build,
        seeks[0].relationship,
    )
