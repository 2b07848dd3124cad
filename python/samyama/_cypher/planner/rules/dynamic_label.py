"""Use a label or an index for a node with dynamic labels, as in ``MERGE (n:$($label) {id: row.id})``.

The executor chooses at run time. All predicates stay in the plan.

The rule does not apply to ``$any(...)``, or if the labels depend on something that is not bound yet.
"""

from collections.abc import Sequence
from functools import partial

from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.planner.access import Access, scan_cost
from samyama._cypher.planner.expressions import slots_of
from samyama._cypher.planner.query_graph import Predicate
from samyama._cypher.planner.rules.index_seek import property_test

__all__ = ["access"]

_SEEK_COST = 3.0


def access(
    catalog: Catalog, slot: int, predicates: Sequence[Predicate], bound: set[int]
) -> Access | None:
    """Returns the lookup, or None if the rule does not apply."""
    known = [predicate.expression for predicate in predicates if predicate.needs - {slot} <= bound]
    for expression in known:
        match expression:
            case p.Function(name=p.HAS_ALL_LABELS, arguments=[node, labels]) if node == p.Slot(
                slot
            ) and slot not in slots_of(labels):
                tests = filter(None, (property_test(condition, slot) for condition in known))
                equal = {key: value for key, operator, value in tests if operator == "="}
                # The catalog has only the indexes of labels that the statement names, so one is assumed.
                cost = _SEEK_COST if equal else scan_cost(catalog.nodes)
                lookup = partial(
                    p.DynamicLabelNodeLookup,
                    slot=slot,
                    labels=labels,
                    keys=[*equal],
                    values=[*equal.values()],
                )
                return Access({slot}, cost, [], False, lookup)
    return None
