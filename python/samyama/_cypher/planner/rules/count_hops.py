"""Sum node degrees instead of expanding a final relationship that is only counted.

In ``MATCH (a)-[:T]->(b) RETURN a.name, count(b)`` only the number of relationships matters. So the rule takes the rows
before the last step, reads the degree of each row's node, and sums the degrees. Nodes without such relationships give
no row, as before. Without grouping keys the rule is not needed, because the executor already does this.

The rule also replaces ``count(x)`` with ``count(*)`` if the pattern binds x, because x is never null then.

It does not apply

- if nodes have few such relationships, according to the count store,
- if a key, a predicate or another aggregate uses the last relationship or its end node,
- if a key or an argument is random,
- if the end node is already bound,
- to undirected relationships, which must be expanded to be counted,
- if there are other aggregates whose result depends on duplicate rows.
"""

from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read

__all__ = ["apply"]

#: Below this average degree, expanding is faster than reading the degree.
FAN_OUT_MIN = 8.0
_CHAIN = (p.Filter, p.Projection, p.Expand, p.VarLengthExpand)
_SCANS = (p.AllNodesScan, p.NodeByLabelScan, p.NodeByIdSeek, p.NodeIndexSeek)


def apply(aggregation: p.Aggregation, context: Context) -> p.Operator | None:
    """Returns the new aggregation, or None if the rule does not apply."""
    counted = [_never_null(aggregate, aggregation.input) for aggregate in aggregation.aggregates]
    changed = counted != aggregation.aggregates
    hop = aggregation.input
    if not isinstance(hop, p.Expand) or not _is_only_counted(hop, aggregation.keys, counted):
        return msgspec.structs.replace(aggregation, aggregates=counted) if changed else None
    if context.catalog.count_relationships(hop.types) / max(1, context.catalog.nodes) < FAN_OUT_MIN:
        return msgspec.structs.replace(aggregation, aggregates=counted) if changed else None
    # The end node's slot is now unused, so it holds the degree.
    degree = p.Slot(hop.to)
    walk = p.Subplan("count", msgspec.structs.replace(hop, input=p.Argument()))
    source: p.Operator = p.Projection(input=hop.input, slots=[hop.to], expressions=[walk])
    source = p.Filter(input=source, predicate=p.Comparison([degree, p.Literal(0)], [">"]))
    sums = [
        p.Aggregate(a.slot, "sum", [degree]) if a.function == "count_star" else a for a in counted
    ]
    return msgspec.structs.replace(aggregation, input=source, aggregates=sums)


def _never_null(aggregate: p.Aggregate, source: p.Operator) -> p.Aggregate:
    """Replaces ``count(x)`` with ``count(*)`` if x has a value in every row."""
    if aggregate.function != "count" or aggregate.distinct:
        return aggregate
    (argument,) = aggregate.arguments
    if not isinstance(argument, p.Slot) or not _binds(source, argument.slot):
        return aggregate
    return p.Aggregate(aggregate.slot, "count_star", [])


def _binds(operator: Any, slot: int) -> bool:
    """Returns whether the slot is a node or relationship that the pattern directly below binds."""
    while isinstance(operator, _CHAIN):
        if isinstance(operator, p.Expand) and slot in (operator.to, operator.relationship):
            return True
        if isinstance(operator, p.VarLengthExpand) and slot == operator.to:
            return True
        if isinstance(operator, p.Projection) and slot in operator.slots:
            return False
        operator = operator.input
    return isinstance(operator, _SCANS) and operator.slot == slot


def _is_only_counted(
    hop: p.Expand, keys: list[p.Expression], aggregates: list[p.Aggregate]
) -> bool:
    """Returns whether the last relationship is used only in per-key counts."""
    if not keys or hop.into or hop.direction == "both":
        return False
    others = [a for a in aggregates if a.function != "count_star"]
    if len(others) == len(aggregates):
        return False
    if not all(a.function in ("min", "max") or a.distinct for a in others):
        return False
    expressions = [*keys, *(a.arguments for a in others)]
    return not is_volatile(expressions) and not slots_read(expressions) & {hop.to, hop.relationship}
