"""Use an index to find the nodes or relationships that fulfil predicates, instead of testing each one.

The predicates must require equality for the first keys of the index. If a key is left, it can have
STARTS WITH, a lower and an upper bound or, in an index with a single key, IN. Several equalities of
one key, joined by OR, count as IN. These predicates are removed from the plan. The index returns
exactly the entities that fulfil them under Cypher's comparison; null and values that cannot be
compared are not found.

A text index also serves CONTAINS and ENDS WITH. It only narrows the entities down, so these
predicates stay in the plan.

The rule does not apply

- if a value depends on the entity itself, or on something that is not bound yet,
- to an index with several keys, unless there is a predicate for each key. Such an index contains
  only entities that have all of the properties.
- to indexes that are not ordered.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from samyama.cypher import ast
from samyama.cypher import plan as p
from samyama.cypher.catalog import Catalog, IndexInfo
from samyama.cypher.planner.access import HINTED, Access
from samyama.cypher.planner.estimates import list_length
from samyama.cypher.planner.expressions import slots_of
from samyama.cypher.planner.query_graph import Predicate, Relationship
from samyama.cypher.planner.slots import is_drawn

__all__ = ["node_seeks", "relationship_seeks"]

#: The kinds of indexes that are ordered.
ORDERED = ("range", "text", "point")
#: What is assumed where the index does not know better: the share of entities on one side of a
#: bound, between two bounds, and with a prefix or another fragment.
RANGE_SHARE, BETWEEN_SHARE, PREFIX_SHARE = 0.3, 0.1, 0.1
#: The bound that a comparison sets, and whether the value itself is included.
COMPARED = {
    "<": ("upper", False),
    "<=": ("upper", True),
    ">": ("lower", False),
    ">=": ("lower", True),
}
#: The operator that remains true when the sides of a comparison are exchanged.
MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<=", "=": "="}

#: What an operator asks of an index.
ASKED = {"in": "in", "starts_with": "prefix", "contains": "fragment", "ends_with": "fragment"}

#: Takes the values to search for, and returns the function that adds the seek to an input operator.
_Make = Callable[..., Callable[[p.Operator], p.Operator]]


def node_seeks(
    catalog: Catalog,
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

    def maker(index: IndexInfo) -> _Make:
        def make(equal: list[p.Expression], **more: Any) -> Callable[[p.Operator], p.Operator]:
            return lambda source: p.NodeIndexSeek(
                input=source, slot=slot, label=name, keys=index.keys, equal=equal, **more
            )

        return make

    found = [
        _access({slot}, slot, index, [label], predicates, bound, maker(index))
        for index in _indexes(catalog, "node", name, hint)
    ]
    return _hinted(found, hint)


def relationship_seeks(
    catalog: Catalog,
    relationship: Relationship,
    predicates: Sequence[Predicate],
    bound: set[int],
    hint: ast.Hint | None,
) -> list[Access]:
    """Returns the seeks for a relationship of one type. They bind the relationship and its two nodes."""
    (name,) = relationship.types

    def maker(index: IndexInfo) -> _Make:
        def make(equal: list[p.Expression], **more: Any) -> Callable[[p.Operator], p.Operator]:
            return lambda source: p.RelationshipIndexSeek(
                input=source,
                relationship=relationship.slot,
                start=relationship.left,
                end=relationship.right,
                type=name,
                direction=relationship.direction,  # type: ignore[arg-type]
                keys=index.keys,
                equal=equal,
                **more,
            )

        return make

    slot, binds = relationship.slot, {relationship.slot, relationship.left, relationship.right}
    found = [
        _access(binds, slot, index, [], predicates, bound, maker(index))
        for index in _indexes(catalog, "relationship", name, hint)
    ]
    seeks = _hinted(found, hint)
    for seek in seeks:
        seek.relationship, seek.single = relationship, False
    return seeks


def _hinted(found: list[Access | None], hint: ast.Hint | None) -> list[Access]:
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
    is_it = hint.kind == "index" and hint.name == name
    return [index for index in found if is_it and index.keys == hint.keys]


def _access(
    binds: set[int],
    slot: int,
    index: IndexInfo,
    labels: list[Predicate],
    predicates: Sequence[Predicate],
    bound: set[int],
    make: _Make,
) -> Access | None:
    """Returns the seek in one index, or None if the predicates do not fit it."""
    tests = [
        (q, *test)
        for q in predicates
        if q.needs - {slot} <= bound and (test := _test_of(q.expression, slot))
    ]
    equal: list[p.Expression] = []
    covers = [*labels]
    for key in index.keys:
        found = next(
            (
                (q, value)
                for q, test_key, operator, value in tests
                if test_key == key and operator == "="
            ),
            None,
        )
        if found is None:
            break
        covers.append(found[0])
        equal.append(found[1])
    rows = max(1.0, float(index.entries))
    distinct = max(1.0, float(index.distinct))
    if len(equal) == len(index.keys):
        cost = 0.5 if index.unique else rows / distinct
        return Access(binds, cost, covers, index.unique, make(equal))
    if len(equal) + 1 < len(index.keys):
        # An index with several keys contains only entities that have all of them, so there must be
        # a predicate for each key.
        return None
    key = index.keys[len(equal)]
    share = 1.0 if not equal else 1.0 / distinct
    here = [(q, operator, value) for q, test_key, operator, value in tests if test_key == key]
    listed = next(((q, value) for q, operator, value in here if operator == "in"), None)
    if listed is not None and not equal and len(index.keys) == 1:
        return Access(
            binds,
            list_length(listed[1]) * rows / distinct,
            [*labels, listed[0]],
            False,
            make([], in_list=listed[1]),
        )
    prefix = next(((q, value) for q, operator, value in here if operator == "prefix"), None)
    if prefix is not None:
        cost = rows * PREFIX_SHARE * share
        return Access(binds, cost, [*covers, prefix[0]], False, make(equal, prefix=prefix[1]))
    fragment = next((value for _, operator, value in here if operator == "fragment"), None)
    if fragment and index.kind == "text" and not equal and not is_drawn([fragment]):
        return Access(binds, rows * PREFIX_SHARE, covers, False, make([], fragment=fragment))
    bounds: dict[str, object] = {}
    for q, operator, value in here:
        if operator in COMPARED and COMPARED[operator][0] not in bounds:
            side, included = COMPARED[operator]
            bounds |= {side: value, f"{side}_included": included}
            covers.append(q)
    if bounds:
        between = {"lower", "upper"} <= bounds.keys()
        cost = rows * share * (BETWEEN_SHARE if between else RANGE_SHARE)
        return Access(binds, cost, covers, False, make(equal, **bounds))
    return None


def _test_of(expression: p.Expression, slot: int) -> tuple[str, str, p.Expression] | None:
    """Splits ``slot.key operator value`` into (key, operator, value).

    ``slot.key = 1 OR slot.key = 2`` is the same as ``slot.key IN [1, 2]``. Returns None if the
    predicate has another form, or if the value depends on the slot.
    """
    if isinstance(expression, p.Or):
        tests = [test for operand in expression.operands if (test := _test_of(operand, slot))]
        forms = {(key, operator) for key, operator, _ in tests}
        if len(tests) < len(expression.operands) or len(forms) > 1 or tests[0][1] != "=":
            return None
        return tests[0][0], "in", p.ListLiteral([value for _, _, value in tests])

    def key_of(side: p.Expression) -> str | None:
        return side.key if isinstance(side, p.Property) and side.entity == p.Slot(slot) else None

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
    if isinstance(expression, p.Binary) and expression.operator in ASKED:
        key = key_of(expression.left)
        if key is not None and slot not in slots_of(expression.right):
            return key, ASKED[expression.operator], expression.right
    return None
