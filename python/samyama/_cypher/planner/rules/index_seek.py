"""Use an index to find the nodes or relationships that satisfy predicates, instead of testing each one.

The predicates must require equality or IN for the first keys of the index. The next key can have STARTS WITH, a lower
and an upper bound, or IS NOT NULL. Several equalities of one key that are joined by OR or by ``any()`` count as IN.
These predicates are removed from the plan. The index returns exactly the entities that satisfy them under Cypher's
comparison; null and values that cannot be compared are not found.

A text index also serves CONTAINS and ENDS WITH, and any index on one key serves ``point.distance`` and
``point.withinBBox``. These lookups can return false positives, so these predicates stay in the plan.

The rule does not apply

- if a value depends on the entity itself, or on something that is not bound yet,
- to an index with several keys, unless there is a predicate for each key. Such an index contains
  only entities that have all of the properties.
- to indexes that are not ordered.
"""

from collections.abc import Callable, Sequence
from functools import partial

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog, IndexInfo
from samyama._cypher.planner.access import HINTED, Access
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.estimates import list_length
from samyama._cypher.planner.expressions import slots_of
from samyama._cypher.planner.query_graph import Predicate, Relationship

__all__ = ["node_seeks", "property_test", "relationship_seeks"]

#: The kinds of indexes that are ordered.
ORDERED = ("range", "text", "point")
#: Default selectivities: of one bound, of two bounds, and of a prefix or substring.
RANGE_SELECTIVITY, BETWEEN_SELECTIVITY, PREFIX_SELECTIVITY = 0.3, 0.1, 0.1
#: The per-entity cost of a full index scan, relative to a label scan.
WHOLE_INDEX_COST = 3.0
#: The bound that a comparison sets, and whether the value itself is included.
BOUNDS = {
    "<": ("upper", False),
    "<=": ("upper", True),
    ">": ("lower", False),
    ">=": ("lower", True),
}
#: The equivalent operator when a comparison's operands are swapped.
MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<=", "=": "="}

#: The kind of index lookup for each operator.
LOOKUP_KINDS = {
    "in": "in",
    "starts_with": "prefix",
    "contains": "fragment",
    "ends_with": "fragment",
}


def node_seeks(
    context: Context,
    slot: int,
    label: Predicate,
    name: str,
    predicates: Sequence[Predicate],
    bound: set[int],
    hint: ast.Hint | None,
) -> list[Access]:
    """Returns a seek for every index on the label that can be used.

    ``label`` is the predicate that requires the label, and ``name`` is the label.
    """

    operator = partial(p.NodeIndexSeek, slot=slot, label=name)

    found = [
        _access(context, {slot}, slot, index, [label], predicates, bound, operator)
        for index in _indexes(context.catalog, "node", name, hint)
    ]
    return _candidate_seeks(found, hint)


def relationship_seeks(
    context: Context,
    relationship: Relationship,
    predicates: Sequence[Predicate],
    bound: set[int],
    hint: ast.Hint | None,
) -> list[Access]:
    """Returns the seeks for a relationship of one type. They bind the relationship and its two nodes."""
    (name,) = relationship.types

    operator = partial(
        p.RelationshipIndexSeek,
        relationship=relationship.slot,
        start=relationship.left,
        end=relationship.right,
        type=name,
        direction=relationship.direction,
    )

    slot, binds = relationship.slot, {relationship.slot, relationship.left, relationship.right}
    found = [
        _access(context, binds, slot, index, [], predicates, bound, operator)
        for index in _indexes(context.catalog, "relationship", name, hint)
    ]
    seeks = _candidate_seeks(found, hint)
    for seek in seeks:
        seek.relationship, seek.single = relationship, False
    return seeks


def _candidate_seeks(found: list[Access | None], hint: ast.Hint | None) -> list[Access]:
    """Returns the seeks that are possible. If there is a hint, they get the cost ``HINTED``."""
    seeks = [seek for seek in found if seek is not None]
    for seek in seeks if hint is not None else ():
        seek.cost = HINTED
    return seeks


def _indexes(catalog: Catalog, entity: str, name: str, hint: ast.Hint | None) -> list[IndexInfo]:
    """Returns the ordered indexes on a label or type. If there is a hint, only the index that it names."""
    found = [
        index
        for index in catalog.indexes
        if index.entity == entity and index.label == name and index.kind in ORDERED
    ]
    if hint is None:
        return found
    is_hinted = hint.kind == "index" and hint.name == name
    return [index for index in found if is_hinted and index.keys == hint.keys]


def _access(
    context: Context,
    binds: set[int],
    slot: int,
    index: IndexInfo,
    labels: list[Predicate],
    predicates: Sequence[Predicate],
    bound: set[int],
    seek: Callable[..., p.Operator],
) -> Access | None:
    """Returns the seek in one index, or None if the predicates do not match it."""
    tests = [
        (q, *test)
        for q in predicates
        if q.needs - {slot} <= bound and (test := property_test(q.expression, slot))
    ]
    seek = partial(seek, keys=index.keys)
    equal: list[p.Expression] = []
    lists: dict[int, p.Expression] = {}
    covers, rows = [*labels], max(1.0, float(index.entries))
    rows_per_key = rows / max(1, index.distinct)
    for key in index.keys:
        found = [
            (operator, q, value)
            for q, test_key, operator, value in tests
            if test_key == key and operator in ("=", "in")
        ]
        if not found:
            break
        operator, predicate, value = min(found, key=lambda candidate: candidate[0] == "in")
        covers.append(predicate)
        if operator == "in":
            # The length of a list is usually unknown, and a seek is never much slower than a scan.
            rows_per_key = min(
                rows_per_key * list_length(value), max(rows_per_key, rows * RANGE_SELECTIVITY)
            )
            if len(index.keys) == 1:
                return Access(binds, rows_per_key, covers, False, partial(seek, in_list=value))
            lists[element := context.new_slot()] = value
            value = p.Slot(element)
        equal.append(value)
    if len(equal) == len(index.keys):
        is_single = index.unique and not lists
        return Access(
            binds,
            0.5 if is_single else rows_per_key,
            covers,
            is_single,
            _for_each(lists, partial(seek, equal=equal)),
        )
    # An index with several keys contains only entities that have all of them, so there must be
    # a predicate for each key.
    if not {*index.keys} <= {key for _, key, _, _ in tests}:
        return None
    key_tests = [
        (q, operator, value) for q, key, operator, value in tests if key == index.keys[len(equal)]
    ]
    selectivity, covered, fields = _range_conditions(index, key_tests)
    return Access(
        binds,
        (rows_per_key if equal else rows) * selectivity,
        covers + covered,
        False,
        _for_each(lists, partial(seek, equal=equal, **fields)),
    )


def _range_conditions(
    index: IndexInfo, tests: list[tuple[Predicate, str, p.Expression]]
) -> tuple[float, list[Predicate], dict[str, object]]:
    """Applies the predicates on the first key that has no equality.

    Returns the selectivity, the covered predicates, and the seek's fields.
    """
    first = {operator: (q, value) for q, operator, value in reversed(tests)}
    if "prefix" in first:
        return PREFIX_SELECTIVITY, [first["prefix"][0]], {"prefix": first["prefix"][1]}
    for name in ("area", "fragment") if index.kind == "text" else ("area",):
        if name in first and len(index.keys) == 1:
            return PREFIX_SELECTIVITY, [], {name: first[name][1]}
    bounds: dict[str, object] = {}
    covers = []
    for q, operator, value in tests:
        if operator in BOUNDS and BOUNDS[operator][0] not in bounds:
            side, included = BOUNDS[operator]
            bounds |= {side: value, f"{side}_included": included}
            covers.append(q)
    return (WHOLE_INDEX_COST, RANGE_SELECTIVITY, BETWEEN_SELECTIVITY)[len(covers)], covers, bounds


def _for_each(
    lists: dict[int, p.Expression], seek: Callable[[p.Operator], p.Operator]
) -> Callable[[p.Operator], p.Operator]:
    """Runs a seek for each distinct combination of the elements of the lists, which are written to their slots."""
    if not lists:
        return seek
    elements: p.Operator = p.Argument()
    for slot, values in lists.items():
        elements = p.Unwind(elements, slot, values)
    return lambda source: p.Apply(source, seek(p.Distinct(elements, [*lists])))


def property_test(expression: p.Expression, slot: int) -> tuple[str, str, p.Expression] | None:
    """Splits ``slot.key operator value`` into (key, operator, value).

    ``slot.key = 1 OR slot.key = 2`` is the same as ``slot.key IN [1, 2]``. Returns None if the
    predicate has another form, or if the value depends on the slot.
    """
    if isinstance(expression, p.Or):
        tests = [test for operand in expression.operands if (test := property_test(operand, slot))]
        forms = {(key, operator) for key, operator, _ in tests}
        if len(tests) < len(expression.operands) or len(forms) > 1 or tests[0][1] != "=":
            return None
        return tests[0][0], "in", p.ListLiteral([value for _, _, value in tests])

    def key_of(side: p.Expression) -> str | None:
        match side:
            case (
                p.Property(entity=p.Slot(slot=entity), key=key)
                | p.Index(container=p.Slot(slot=entity), index=p.Literal(value=str(key)))
            ) if entity == slot:
                return key
        return None

    match expression:
        case p.Unary(operator="not", operand=p.Comparison(operators=["<>"]) as unequal):
            expression = p.Comparison(unequal.operands, ["="])
    if (
        isinstance(expression, p.Comparison)
        and len(expression.operators) == 1
        and expression.operators[0] in MIRRORED
    ):
        left, right = expression.operands
        operator: str = expression.operators[0]
        if (key := key_of(left)) is not None and slot not in slots_of(right):
            return key, operator, right
        if (key := key_of(right)) is not None and slot not in slots_of(left):
            return key, MIRRORED[operator], left
    if isinstance(expression, p.Binary) and expression.operator in LOOKUP_KINDS:
        key = key_of(expression.left)
        if key is not None and slot not in slots_of(expression.right):
            return key, LOOKUP_KINDS[expression.operator], expression.right
    if (
        isinstance(expression, p.Quantifier)
        and expression.kind == "any"
        and slot not in slots_of(expression.list)
    ):
        match property_test(expression.predicate, slot):
            case (str(key), "=", value):
                return key, "in", p.ListComprehension(expression.slot, expression.list, None, value)
    if (
        isinstance(expression, p.Unary)
        and expression.operator == "is_not_null"
        and (key := key_of(expression.operand))
    ):
        return key, "exists", p.Literal(None)
    for point, corners in _bounding_boxes(expression):
        if (key := key_of(point)) is not None and slot not in slots_of(corners):
            return key, "area", corners
    return None


def _bounding_boxes(expression: p.Expression) -> list[tuple[p.Expression, p.Expression]]:
    """Returns the points that a predicate confines to a box, each with the list of its two corners."""
    match expression:
        case p.Function(name="point.withinbbox", arguments=[point, *corners]):
            return [(point, p.ListLiteral(corners))]
        case (
            p.Comparison(
                operands=[p.Function(name="point.distance", arguments=points), radius],
                operators=["<" | "<="],
            )
            | p.Comparison(
                operands=[radius, p.Function(name="point.distance", arguments=points)],
                operators=[">" | ">="],
            )
        ):
            return [
                (point, p.Function(p.BOUNDING_BOX, [centre, radius]))
                for point, centre in (points, points[::-1])
            ]
    return []
