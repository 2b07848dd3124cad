"""Use index order for ORDER BY, and stop once the LIMIT is reached.

``MATCH (m:Message) WHERE m.date < $now RETURN m ORDER BY m.date DESC LIMIT 20`` then reads about
twenty nodes, however many are in the range.

The sort stays in the plan, marked as presorted on its first key. It stops when it has enough rows and that key changes.
This is correct because an index has the same order as ORDER BY, and because filters, projections and expansions keep
the order of their input.

A lone ``min`` or ``max`` of the property reads the index in the same way, up to the first row. A label scan becomes an
index scan if nodes without the property do not matter.

The rule does not apply

- without a LIMIT,
- if the first sort key is not the indexed property,
- to an index on several properties,
- if the seek runs for several rows, because the order restarts for each.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read, slots_written

__all__ = ["apply"]


def apply(operator: Any, context: Context) -> Any:
    """Returns the new operator, or None if the rule does not apply."""
    if isinstance(operator, p.Aggregation):
        return _rewrite_min_max(operator, context.catalog)
    return _rewrite_sort(operator, context)


def _rewrite_sort(operator: p.Operator, context: Context) -> p.Operator | None:
    """Returns the new operator for a sort, or for the limit above it, or None if the rule does not apply."""
    if isinstance(operator, p.Limit | p.Skip | p.Projection):
        below = _rewrite_sort(operator.input, context)
        return below and replace(operator, input=below)
    if not isinstance(operator, p.Sort) or operator.limit is None or operator.presorted:
        return None
    below = _use_index_order(
        operator.input, operator.keys[0], operator.descending[0], context.catalog, skips_nulls=False
    )
    return below and replace(operator, input=below, presorted=True)


def _rewrite_min_max(aggregation: p.Aggregation, catalog: Catalog) -> p.Operator | None:
    """Returns the aggregation with only the first row of each seek, or None if the rule does not apply."""
    if [aggregate.function for aggregate in aggregation.aggregates] not in (["min"], ["max"]):
        return None
    (extreme,) = aggregation.aggregates
    outer, inner = _split(aggregation.input)
    if slots_read(aggregation.keys) & slots_written(inner) or is_volatile(
        [inner, aggregation.keys]
    ):
        return None
    # With grouping keys, a group of nodes that lack the property still produces a row.
    ordered = _use_index_order(
        inner,
        extreme.arguments[0],
        extreme.function == "max",
        catalog,
        skips_nulls=not aggregation.keys,
    )
    return ordered and replace(aggregation, input=p.Apply(outer, p.Limit(ordered, p.Literal(1))))


def _split(operator: p.Operator) -> tuple[p.Operator, p.Operator]:
    """Returns the input of the nearest seek or scan, and the operators from there up with an Argument in its place."""
    if isinstance(operator, p.NodeIndexSeek | p.NodeByLabelScan):
        return operator.input, replace(operator, input=p.Argument())
    if not isinstance(operator, p.Projection | p.Filter | p.Expand):
        return operator, p.Argument()
    outer, inner = _split(operator.input)
    return outer, replace(operator, input=inner)


def _use_index_order(
    operator: Any, key: p.Expression, descending: bool, catalog: Catalog, *, skips_nulls: bool
) -> p.Operator | None:
    """Returns the operator with its rows in the order of ``key``, or None if no index gives that order."""
    if isinstance(operator, p.NodeByLabelScan) and isinstance(key, p.Property) and skips_nulls:
        expected = ("node", operator.label, [key.key], "range")
        if any(
            (index.entity, index.label, index.keys, index.kind) == expected
            for index in catalog.indexes
        ):
            operator = p.NodeIndexSeek(operator.input, operator.slot, operator.label, [key.key])
    if isinstance(operator, p.NodeIndexSeek):
        others = (
            operator.equal,
            operator.in_list,
            operator.prefix,
            operator.fragment,
            operator.area,
        )
        bounds = [bound for bound in (operator.lower, operator.upper) if bound is not None]
        fits = [key] == [p.Property(p.Slot(operator.slot), name) for name in operator.keys]
        if fits and not any(others) and not is_volatile(bounds) and _is_one_row(operator.input):
            return replace(operator, descending=descending)
    if not isinstance(operator, p.Projection | p.Filter | p.Expand):
        return None
    if (
        isinstance(operator, p.Projection)
        and isinstance(key, p.Slot)
        and key.slot in operator.slots
    ):
        key = operator.expressions[operator.slots.index(key.slot)]
    skips_nulls |= isinstance(operator, p.Filter) and operator.predicate == p.Unary(
        "is_not_null", key
    )
    below = _use_index_order(operator.input, key, descending, catalog, skips_nulls=skips_nulls)
    return below and replace(operator, input=below)


def _is_one_row(operator: p.Operator) -> bool:
    while isinstance(operator, p.Projection):
        operator = operator.input
    return isinstance(operator, p.Argument)
