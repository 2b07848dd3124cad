"""Use index order for ORDER BY, and stop once the LIMIT is reached.

``MATCH (m:Message) WHERE m.date < $now RETURN m ORDER BY m.date DESC LIMIT 20`` then reads about
twenty nodes, however many are in the range.

The sort stays in the plan, marked as presorted on its first key. It stops when it has enough rows and that key changes.
This is correct because an index has the same order as ORDER BY, and because the operators in between keep
the order of their input. A sort on that key alone is removed if its LIMIT comes in a later clause.

A lone ``min`` or ``max`` of the property reads the index in the same way, up to the first row. A scan becomes an
index scan if entities without the property do not matter.

The rule does not apply

- without a LIMIT,
- if the first sort key is not the first indexed property, ignoring those that an equality fixes,
- to a prefix in descending order,
- if the seek runs for several rows, because the order restarts for each.
"""

from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read, slots_written

__all__ = ["apply"]


_Seek = p.NodeIndexSeek | p.RelationshipIndexSeek
_Simple = p.Projection | p.Filter | p.Expand
_Nested = (
    p.VarLengthExpand | p.Repeat | p.Unwind | p.Apply | p.SemiApply | p.OptionalApply | p.Distinct
)


def apply(operator: Any, context: Context) -> Any:
    """Returns the new operator, or None if the rule does not apply."""
    if isinstance(operator, p.Aggregation):
        return _rewrite_min_max(operator, context)
    if isinstance(operator, p.Sort) and operator.limit is None:
        return None
    return _rewrite_sort(operator, context)


def _keeps_order(operator: p.Operator, context: Context) -> bool:
    """Stopping early must not skip the side effects of a nested plan."""
    has_effects = context.writes or context.has_external_call
    return isinstance(operator, _Simple) or (isinstance(operator, _Nested) and not has_effects)


def _rewrite_sort(operator: Any, context: Context) -> Any:
    """Returns the new operator for a sort, or for the limit above it, or None if the rule does not apply."""
    if isinstance(operator, p.Limit | p.Skip) or _keeps_order(operator, context):
        below = _rewrite_sort(operator.input, context)
        return below and replace(operator, input=below)
    if not isinstance(operator, p.Sort) or operator.presorted:
        return None
    while len(operator.keys) > 1 and _is_fixed(operator.input, operator.keys[0], context):
        operator = replace(operator, keys=operator.keys[1:], descending=operator.descending[1:])
    below = _use_index_order(
        operator.input, operator.keys[0], operator.descending[0], context, skips_nulls=False
    )
    if operator.limit is None:
        return below if len(operator.keys) == 1 and not context.writes else None
    return below and replace(operator, input=below, presorted=True)


def _rewrite_min_max(aggregation: p.Aggregation, context: Context) -> p.Operator | None:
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
        context,
        skips_nulls=not aggregation.keys,
    )
    return ordered and replace(aggregation, input=p.Apply(outer, p.Limit(ordered, p.Literal(1))))


def _split(operator: p.Operator) -> tuple[p.Operator, p.Operator]:
    """Returns the input of the nearest seek or scan, and the operators from there up with an Argument in its place."""
    if isinstance(operator, _Seek | p.NodeByLabelScan | p.RelationshipScan):
        return operator.input, replace(operator, input=p.Argument())
    if not isinstance(operator, _Simple):
        return operator, p.Argument()
    outer, inner = _split(operator.input)
    return outer, replace(operator, input=inner)


def _as_index_scan(operator: Any, key: str, catalog: Catalog) -> Any:
    """Returns a scan of the range index on ``key`` in place of a label or type scan, if there is one."""
    indexed = [
        (index.entity, index.label)
        for index in catalog.indexes
        if (index.keys, index.kind) == ([key], "range")
    ]
    match operator:
        case p.NodeByLabelScan(ids=None) if ("node", operator.label) in indexed:
            return p.NodeIndexSeek(operator.input, operator.slot, operator.label, [key])
        case p.RelationshipScan(types=[name], ids=None) if ("relationship", name) in indexed:
            slots = operator.relationship, operator.start, operator.end
            return p.RelationshipIndexSeek(operator.input, *slots, name, operator.direction, [key])
    return operator


def _indexed(seek: _Seek) -> list[p.Expression]:
    entity = p.Slot(seek.slot if isinstance(seek, p.NodeIndexSeek) else seek.relationship)
    return [p.Property(entity, name) for name in seek.keys]


def _has_order(seek: _Seek, key: p.Expression, descending: bool) -> bool:
    return (
        [key] == _indexed(seek)[len(seek.equal) :][:1]
        and seek.descending in (None, descending)
        and not any((seek.in_list, seek.fragment, seek.area, descending and seek.prefix))
        and not is_volatile([bound for bound in (seek.lower, seek.upper) if bound is not None])
    )


def _use_index_order(
    operator: Any, key: p.Expression, descending: bool, context: Context, *, skips_nulls: bool
) -> Any:
    """Returns the operator with its rows in the order of ``key``, or None if no index gives that order."""
    if isinstance(key, p.Property) and skips_nulls:
        operator = _as_index_scan(operator, key.key, context.catalog)
    if (
        isinstance(operator, _Seek)
        and _has_order(operator, key, descending)
        and _is_one_row(operator.input)
    ):
        return replace(operator, descending=descending)
    if isinstance(operator, p.Sort) and (operator.keys[0], operator.descending[0]) == (
        key,
        descending,
    ):
        return _rewrite_sort(operator, context)
    if not _keeps_order(operator, context):
        return None
    key = _key_below(operator, key)
    skips_nulls |= isinstance(operator, p.Filter) and operator.predicate == p.Unary(
        "is_not_null", key
    )
    below = _use_index_order(operator.input, key, descending, context, skips_nulls=skips_nulls)
    return below and replace(operator, input=below)


def _key_below(operator: p.Operator, key: p.Expression) -> p.Expression:
    """Returns a sort key in terms of the input of an operator."""
    if not isinstance(operator, p.Projection):
        return key
    if isinstance(key, p.Slot) and key.slot in operator.slots:
        return operator.expressions[operator.slots.index(key.slot)]
    if not isinstance(key, p.Property):
        return key
    match _key_below(operator, key.entity):
        case p.Slot() as entity:
            return replace(key, entity=entity)
        case p.Function(p.MAP_PROJECTION, [subject, *maps, p.MapLiteral(names, values)]):
            # Any other value would become null with the subject.
            own = p.Property(subject, key.key)
            entries = dict(zip(names, values, strict=True))
            return own if entries.get(key.key, own if maps else None) == own else key
    return key


def _is_fixed(operator: Any, key: p.Expression, context: Context) -> bool:
    """Returns whether the equality of a seek gives ``key`` the same value in all rows."""
    while _keeps_order(operator, context):
        operator, key = operator.input, _key_below(operator, key)
    return (
        isinstance(operator, _Seek)
        and key in _indexed(operator)[: len(operator.equal)]
        and _is_one_row(operator.input)
    )


def _is_one_row(operator: p.Operator) -> bool:
    while isinstance(operator, p.Projection | p.Filter):
        operator = operator.input
    return isinstance(operator, p.Argument) or (
        isinstance(operator, p.Aggregation) and not operator.keys
    )
