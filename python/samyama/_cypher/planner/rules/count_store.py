"""Read a count from the store instead of scanning, for queries such as ``MATCH (n:Label) RETURN count(*)``.

The store counts nodes by label, and relationships by type and by the label of one end. The rule applies if a query
requires only such a number: ``count(*)``, or ``count`` of a variable that the pattern binds, which is never null.

It does not apply

- to undirected relationships, because a self-loop would be counted twice,
- with grouping keys or DISTINCT,
- if there can be several rows before the MATCH, because each would count.
"""

from typing import Any

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context

__all__ = ["apply"]


def apply(aggregation: p.Aggregation, _: Context) -> p.Operator | None:
    """Returns the operators that read the counts, or None if the rule does not apply."""
    if aggregation.keys:
        return None
    counted = _count_fields(aggregation.input)
    if counted is None:
        return None
    slots, fields = counted
    source: p.Operator = p.Argument()
    for aggregate in aggregation.aggregates:
        if aggregate.distinct or aggregate.function not in ("count", "count_star"):
            return None
        if any(not isinstance(a, p.Slot) or a.slot not in slots for a in aggregate.arguments):
            return None
        source = p.CountStore(input=source, slot=aggregate.slot, **fields)
    return source


def _count_fields(operator: Any) -> tuple[set[int], dict[str, Any]] | None:
    """Returns the slots that the operator binds, and the fields for CountStore.

    Returns None if the store does not keep this number.
    """
    labels: dict[int, str] = {}
    while isinstance(operator, p.Filter):
        predicate = operator.predicate
        if not isinstance(predicate, p.HasLabels) or not isinstance(predicate.entity, p.Slot):
            return None
        if not isinstance(predicate.labels, p.LabelName) or predicate.entity.slot in labels:
            return None
        labels[predicate.entity.slot] = predicate.labels.name
        operator = operator.input
    match operator:
        case p.AllNodesScan(input=p.Argument()) | p.NodeByLabelScan(input=p.Argument()):
            if not labels.keys() <= {operator.slot} or not _add_scanned(operator, labels):
                return None
            return {operator.slot}, {"kind": "nodes", "label": labels.get(operator.slot)}
        case p.RelationshipScan(input=p.Argument()):
            start, end = operator.start, operator.end
        case p.Expand(into=False, exclude=[]):
            scan = operator.input
            if not isinstance(scan, p.AllNodesScan | p.NodeByLabelScan):
                return None
            if not isinstance(scan.input, p.Argument) or operator.from_ != scan.slot:
                return None
            if not _add_scanned(scan, labels):
                return None
            start, end = operator.from_, operator.to
            if operator.direction == "in":
                start, end = end, start
        case _:
            return None
    if operator.direction == "both" or start == end or len(labels) > 1:
        return None
    if operator.direction == "in" and isinstance(operator, p.RelationshipScan):
        start, end = end, start
    if len(set(operator.types)) != len(operator.types) or not labels.keys() <= {start, end}:
        return None
    return {start, end, operator.relationship}, {
        "kind": "relationships",
        "types": operator.types,
        "start_label": labels.get(start),
        "end_label": labels.get(end),
    }


def _add_scanned(scan: p.AllNodesScan | p.NodeByLabelScan, labels: dict[int, str]) -> bool:
    """Adds the label of a scan to ``labels``. Returns false if the node already has another label."""
    if isinstance(scan, p.AllNodesScan):
        return True
    if scan.slot in labels:
        return False
    labels[scan.slot] = scan.label
    return True
