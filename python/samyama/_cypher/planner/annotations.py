"""Adds what EXPLAIN shows to a finished plan: a description of each operator and its estimated number of rows.

The estimates use the same counts and assumptions as ``estimates``, but work on operators instead of
a query graph.
"""

import math
from collections.abc import Callable
from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.explain import Names, details
from samyama._cypher.planner.estimates import (
    DEFAULT_FILE_ROWS,
    DEFAULT_LIST_LENGTH,
    GROUPS_PER_ROW,
    default_selectivity,
    list_length,
    path_rows,
)
from samyama._cypher.planner.rules.index_seek import (
    BETWEEN_SELECTIVITY,
    PREFIX_SELECTIVITY,
    RANGE_SELECTIVITY,
)

__all__ = ["annotate"]

#: The fields of each operator that hold inputs other than ``input``.
_SIDES: dict[type, tuple[str, ...]] = {
    kind: tuple(name for name in ("right", "body") if name in kind.__struct_fields__)
    for kind in p.Operator_.__subclasses__()
}


def annotate(
    operator: Any,
    catalog: Catalog,
    argument_rows: float = 1.0,
    names: Names | None = None,
    labels: dict[int, str] | None = None,
) -> Any:
    """Returns the operator with descriptions and estimates, also for all operators below it.

    ``argument_rows`` is the number of rows that ``Argument`` returns, summed over all executions. ``labels`` maps slots
    to labels, and is only passed in recursive calls.
    """
    if labels is None:
        labels = {}
        _find_labels(operator, labels)
    kind = type(operator)
    if kind is p.Argument:
        return msgspec.structs.replace(operator, info=p.Info(rows=argument_rows))
    changes: dict[str, Any] = {}
    before, right = argument_rows, 0.0
    child = getattr(operator, "input", None)
    if isinstance(child, p.Operator_):
        changes["input"] = child = annotate(child, catalog, argument_rows, names, labels)
        before = child.info.rows
    for name in _SIDES[kind]:
        child = getattr(operator, name, None)
        if isinstance(child, p.Operator_):
            is_join = isinstance(operator, p.HashJoin | p.CartesianProduct)
            outer = argument_rows if is_join else before
            changes[name] = child = annotate(child, catalog, outer, names, labels)
            right = child.info.rows
    if kind is p.Union:
        changes["inputs"] = [
            annotate(branch, catalog, argument_rows, names, labels) for branch in operator.inputs
        ]
        rows = sum(branch.info.rows for branch in changes["inputs"])
    elif isinstance(operator, p.Expand | p.VarLengthExpand):
        rows = before * _fan_out(operator, catalog, labels.get(operator.from_))
    else:
        estimator = _ROWS.get(kind)
        rows = before if estimator is None else estimator(operator, before, right, catalog)
    changes["info"] = p.Info(details=details(operator, names), rows=rows)
    return msgspec.structs.replace(operator, **changes)


def _find_labels(operator: Any, labels: dict[int, str]) -> None:
    """Records a label for each slot, from the scans, seeks and filters of a plan."""
    match operator:
        case p.NodeByLabelScan() | p.NodeIndexSeek():
            labels[operator.slot] = operator.label
        case p.Filter(
            predicate=p.HasLabels(entity=p.Slot(slot=slot), labels=p.LabelName(name=name))
        ):
            labels.setdefault(slot, name)
    for name in ("input", *_SIDES[type(operator)]):
        child = getattr(operator, name, None)
        if isinstance(child, p.Operator_):
            _find_labels(child, labels)
    for child in getattr(operator, "inputs", ()):
        _find_labels(child, labels)


def _fan_out(walk: p.Expand | p.VarLengthExpand, catalog: Catalog, label: str | None) -> float:
    """Returns the estimated number of rows per input row of an expansion.

    ``label`` is a label of the node at which it begins.
    """
    onward = catalog.count_relationships(walk.types) / max(1, catalog.nodes)
    if walk.direction == "both":
        onward *= 2
    degree = onward
    if label is not None and label in catalog.patterns:
        by_type = catalog.patterns[label]
        sides = [by_type.get(name, (0, 0)) for name in walk.types or ("",)]
        out, into = sum(outgoing for outgoing, _ in sides), sum(incoming for _, incoming in sides)
        total = {"out": out, "in": into, "both": out + into}[walk.direction]
        degree = total / max(1, catalog.labels.get(label, 0))
    if isinstance(walk, p.VarLengthExpand):
        rows = path_rows(walk.min, walk.max, degree, onward)
        degree = min(rows, float(catalog.nodes)) if walk.distinct_ends else rows
    return degree / max(1, catalog.nodes) if walk.into else degree


def _seek_rows(seek: p.NodeIndexSeek | p.RelationshipIndexSeek, catalog: Catalog) -> float:
    """Returns the estimated number of rows per input row of an index seek."""
    entity, name = (
        ("node", seek.label) if isinstance(seek, p.NodeIndexSeek) else ("relationship", seek.type)
    )
    index = next(
        (
            index
            for index in catalog.indexes
            if index.entity == entity and index.label == name and index.keys == seek.keys
        ),
        None,
    )
    if index is None:
        return 1.0
    rows_per_key = index.entries / max(1, index.distinct)
    if len(seek.equal) == len(seek.keys):
        return rows_per_key
    if seek.in_list is not None:
        return rows_per_key * list_length(seek.in_list)
    selectivity = (
        PREFIX_SELECTIVITY if seek.prefix or seek.fragment or seek.area else RANGE_SELECTIVITY
    )
    if seek.lower is not None and seek.upper is not None:
        selectivity = BETWEEN_SELECTIVITY
    return index.entries * selectivity / (max(1, index.distinct) if seek.equal else 1)


def _selectivity(predicate: p.Expression, catalog: Catalog) -> float:
    if isinstance(predicate, p.And):
        return math.prod(_selectivity(operand, catalog) for operand in predicate.operands)
    if isinstance(predicate, p.HasLabels) and isinstance(predicate.labels, p.LabelName):
        return min(1.0, catalog.labels.get(predicate.labels.name, 0) / max(1, catalog.nodes))
    return default_selectivity(predicate)


def _cap_rows(count: p.Expression, rows: float) -> float:
    """Caps a row estimate at the LIMIT, or at ten if the plan cache stripped the literal."""
    if isinstance(count, p.Literal) and isinstance(count.value, int):
        return min(rows, float(count.value))
    return min(rows, DEFAULT_LIST_LENGTH)


def _rows_sorted(operator: p.Sort, before: float, _: float, __: Catalog) -> float:
    return before if operator.limit is None else _cap_rows(operator.limit, before)


def _rows_scanned(operator: p.RelationshipScan, before: float, _: float, catalog: Catalog) -> float:
    both = 2 if operator.direction == "both" else 1
    return before * catalog.count_relationships(operator.types) * both


#: Row estimators, called with the operator, its input rows, the total rows of its right side, and the catalog. Other
#: operators return one row per input row.
_ROWS: dict[type, Callable[[Any, float, float, Catalog], float]] = {
    p.AllNodesScan: lambda _, before, __, catalog: before * catalog.nodes,
    p.NodeByLabelScan: lambda o, before, _, catalog: before * catalog.labels.get(o.label, 0),
    p.NodeIndexSeek: lambda o, before, _, catalog: before * _seek_rows(o, catalog),
    p.RelationshipIndexSeek: lambda o, before, _, catalog: before * _seek_rows(o, catalog),
    p.RelationshipScan: _rows_scanned,
    p.Filter: lambda o, before, _, catalog: before * _selectivity(o.predicate, catalog),
    p.Aggregation: lambda o, before, *_: max(1.0, before * GROUPS_PER_ROW) if o.keys else 1.0,
    p.Distinct: lambda _, before, *__: before * GROUPS_PER_ROW,
    p.Sort: _rows_sorted,
    p.Limit: lambda o, before, *_: _cap_rows(o.count, before),
    p.Unwind: lambda o, before, *_: before * list_length(o.list),
    p.LoadCsv: lambda _, before, *__: before * DEFAULT_FILE_ROWS,
    p.RunOnGraph: lambda _, before, *__: before * DEFAULT_LIST_LENGTH,
    p.ProcedureCall: lambda o, before, *_: (
        before if o.is_function else before * DEFAULT_LIST_LENGTH
    ),
    p.HashJoin: lambda _, before, right, __: max(before, right),
    p.CartesianProduct: lambda _, before, right, __: before * right,
    p.OptionalApply: lambda _, before, right, __: max(before, right),
    p.Merge: lambda _, before, right, __: max(before, right),
    p.Apply: lambda _, __, right, ___: right,
}
