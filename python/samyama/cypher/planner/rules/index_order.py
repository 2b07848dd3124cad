"""Read a range of an index in the order of ORDER BY, and stop when LIMIT has its rows.

``MATCH (m:Message) WHERE m.date < $now RETURN m ORDER BY m.date DESC LIMIT 20`` then reads about
twenty nodes, however many are in the range.

The sort stays in the plan, and learns that its rows come in the order of its first key. It stops
when it has enough rows and that key changes. This is correct because an index has the same order as
ORDER BY, and because filters, projections and expansions keep the order of their input.

The rule does not apply

- without a LIMIT,
- if the first key of the order is not the property of the range,
- to an index on several properties,
- if the seek runs for several rows, because the order begins anew for each.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from samyama.cypher import plan as p
from samyama.cypher.catalog import Catalog
from samyama.cypher.planner.slots import is_drawn

__all__ = ["apply"]


def apply(operator: p.Operator, catalog: Catalog) -> p.Operator | None:
    """Returns the new operator for a sort, or for the limit above it, or None if the rule does not apply."""
    if isinstance(operator, p.Limit | p.Skip | p.Projection):
        below = apply(operator.input, catalog)
        return below and replace(operator, input=below)
    if not isinstance(operator, p.Sort) or operator.limit is None or operator.presorted:
        return None
    below = _ordered(operator.input, operator.keys[0], operator.descending[0])
    return below and replace(operator, input=below, presorted=True)


def _ordered(operator: Any, key: p.Expression, descending: bool) -> p.Operator | None:
    """Returns the operator with its rows in the order of ``key``, or None if no index gives that order."""
    if isinstance(operator, p.NodeIndexSeek):
        bounds = [bound for bound in (operator.lower, operator.upper) if bound is not None]
        fits = [key] == [p.Property(p.Slot(operator.slot), name) for name in operator.keys]
        if fits and bounds and not is_drawn(bounds) and _is_one_row(operator.input):
            return replace(operator, descending=descending)
    if not isinstance(operator, p.Projection | p.Filter | p.Expand):
        return None
    if (
        isinstance(operator, p.Projection)
        and isinstance(key, p.Slot)
        and key.slot in operator.slots
    ):
        key = operator.expressions[operator.slots.index(key.slot)]
    below = _ordered(operator.input, key, descending)
    return below and replace(operator, input=below)


def _is_one_row(operator: p.Operator) -> bool:
    while isinstance(operator, p.Projection):
        operator = operator.input
    return isinstance(operator, p.Argument)
