"""Hash-join two parts of a MATCH if an equality connects them.

Without the rule, ``MATCH (a:A), (b:B) WHERE a.x = b.x`` examines every pair of nodes. With it, each part is read once.
The same holds for rows from earlier clauses, as in ``UNWIND $rows AS row MATCH (a:A {id: row.id})`` without an index on
``:A(id)``.

The rule also helps with a pattern between two selective ends, such as ``(:A {id: 1})-->(m)<--(:B {id: 2})``. Followed
from one end, it may have many intermediate rows. So it is split at a node into two parts, which are joined by the
identity of that node.

This is correct because the parts have nothing in common but the equality. The right part uses no slot of the left one,
so it can be read once and kept in memory. The executor reads it when the left side has returned its first row. An
earlier clause that writes has finished by then, because an Eager separates the two if they can conflict. A null equals
nothing, as with ``=``. A MATCH must not use a relationship twice, so the relationships of the two parts are compared
after the join. If both parts qualify, the smaller one is the build side. A part whose key needs a variable of an
earlier clause, as in ``a.x = b.x + offset``, cannot be the build side, so the pattern begins with it.

The rule does not apply

- if a key is random or holds a subquery,
- to parts with shortest paths, quantified path patterns, or relationships that an earlier clause
  has bound,
- if an index seek for each row is cheaper.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.estimates import Estimates
from samyama._cypher.planner.expressions import has_subplan, slots_of
from samyama._cypher.planner.query_graph import (
    DEFERRED_SLOT,
    Predicate,
    QueryGraph,
    Relationship,
    may_be_same,
)
from samyama._cypher.planner.rules.start_point import estimate_from, parts

__all__ = [
    "SPLIT_RELATIONSHIPS_MAX",
    "Key",
    "Component",
    "can_compare",
    "find_split",
    "is_independent",
    "keys",
    "find_component",
    "probe_side_accesses",
    "is_cheaper",
]

#: The maximum estimated build-side rows if a plan without a join exists. More would spill to disk.
ROWS_MAX = 500_000
#: The cost of storing and probing a row, relative to streaming it.
BUILD_COST = 2.0
#: Larger patterns are not split, because comparing all split points takes too long.
SPLIT_RELATIONSHIPS_MAX = 12
#: With fewer rows than this, a join is not worth its cost.
ROWS_MIN = 200.0


@dataclass(slots=True)
class Component:
    """A connected component of the pattern with no bound variables."""

    nodes: list[int]
    relationships: list[Relationship]

    @property
    def slots(self) -> set[int]:
        return {*self.nodes, *(r.slot for r in self.relationships)}


@dataclass(slots=True)
class Key:
    """An equality between the two parts: the predicate, and its expression on each side."""

    predicate: Predicate
    left: p.Expression
    right: p.Expression


def find_component(
    start: set[int], graph: QueryGraph, pending: Sequence[Relationship], bound: set[int]
) -> Component | None:
    """Returns the part that contains these nodes, or None if it cannot be read on its own."""
    slots, found = set(start), list[Relationship]()
    changed = True
    while changed:
        changed = False
        for relationship in pending:
            if relationship in found or not {relationship.left, relationship.right} & slots:
                continue
            special = relationship.shortest or relationship.quantified or relationship.is_bound
            if special or {relationship.left, relationship.right} & bound:
                return None
            if relationship.hop_predicate is not None:
                return None
            found.append(relationship)
            slots |= {relationship.left, relationship.right}
            changed = True
    return Component([node for node in graph.nodes if node in slots], found)


def keys(predicates: Iterable[Predicate], part: Component, left: set[int]) -> list[Key]:
    """Returns the equalities between the part and the rest of the pattern."""
    found = []
    for predicate in predicates:
        match predicate.expression:
            case p.Comparison(operands=[lhs, rhs], operators=["="]):
                if _depends_only_on(lhs, left) and _depends_only_on(rhs, part.slots):
                    found.append(Key(predicate, lhs, rhs))
                elif _depends_only_on(rhs, left) and _depends_only_on(lhs, part.slots):
                    found.append(Key(predicate, rhs, lhs))
    return found


def probe_side_accesses(
    accesses: Sequence[Access], graph: QueryGraph, pending: Sequence[Relationship], bound: set[int]
) -> Sequence[Access]:
    """Excludes access paths in a part that can only be the build side of its join."""
    part_of = parts(pending, bound)
    for relationship in pending:
        part_of[relationship.slot] = part_of.get(relationship.left, relationship.left)

    def parts_in(slots: set[int]) -> set[int]:
        return {part_of.get(slot, slot) for slot in slots - bound}

    joins = [
        [slots_of(side) for side in predicate.expression.operands]
        for predicate in graph.predicates
        if isinstance(predicate.expression, p.Comparison)
        and predicate.expression.operators == ["="]
        and len(parts_in(predicate.needs)) == 2
    ]
    # With several equalities, the other order may have a seek or a join of its own.
    if len(joins) != 1:
        return accesses
    build_slots, probe_slots = sorted(joins[0], key=lambda slots: bool(slots & bound))
    if (
        build_slots & bound
        or not probe_slots & bound
        or parts_in(build_slots) & parts_in(probe_slots)
    ):
        return accesses
    return [
        access
        for access in accesses
        if access.cost <= 1 or not parts_in(access.binds) & parts_in(build_slots)
    ] or accesses


def _depends_only_on(expression: p.Expression, slots: set[int]) -> bool:
    """Returns whether the expression can be computed from these slots, and needs at least one of them."""
    needed = slots_of(expression)
    return bool(needed) and needed <= slots and not has_subplan(expression)


def is_cheaper(rows: float, nested: float, right_cost: float, right_rows: float) -> bool:
    """Returns whether a hash join is cheaper than matching the part again for each row.

    ``rows`` is the number of rows on the left, and ``nested`` the number of rows that the part produces for each of
    them. On its own the part costs ``right_cost`` and returns ``right_rows``.
    """
    if rows * nested < ROWS_MIN:
        return False
    return rows * nested > BUILD_COST * (right_cost + right_rows + rows)


def find_split(
    graph: QueryGraph, accesses: Sequence[Access], estimates: Estimates
) -> tuple[Relationship, int] | None:
    """Returns the relationship and the endpoint at which to split the pattern.

    Returns None if it should not be split. ``accesses`` holds the access paths; nothing is bound yet.
    """
    relationships = graph.relationships
    if len(relationships) < 2 or len(accesses) < 2:
        return None
    unsplit_cost = min(
        estimate_from(access, relationships, set(), estimates)[0] for access in accesses
    )
    best, found = unsplit_cost / BUILD_COST, None
    if (
        unsplit_cost < ROWS_MIN
        or find_component({graph.nodes[0]}, graph, relationships, set()) is None
    ):
        return None
    for relationship in relationships:
        for node in (relationship.left, relationship.right):
            cost = _split_cost(relationship, node, graph, accesses, estimates)
            if cost is not None and cost < best:
                best, found = cost, (relationship, node)
    return found


def _split_cost(
    relationship: Relationship,
    node: int,
    graph: QueryGraph,
    accesses: Sequence[Access],
    estimates: Estimates,
) -> float | None:
    """Returns the cost of both parts and of their join, or None if the pattern cannot be split here."""
    other = relationship.left if node == relationship.right else relationship.right
    rest = [r for r in graph.relationships if r is not relationship]
    near, far = (
        find_component({node}, graph, rest, set()),
        find_component({other}, graph, rest, set()),
    )
    if near is None or far is None or node in far.nodes or not near.relationships:
        return None
    far_relationships = [*far.relationships, relationship]
    if not (
        can_compare(near.relationships, far_relationships)
        and can_compare(far_relationships, near.relationships)
    ):
        return None
    total, side_rows = 0.0, []
    for part, walked in ((near, near.relationships), (far, far_relationships)):
        candidates = [
            estimate_from(access, walked, set(), estimates)
            for access in accesses
            if access.binds <= part.slots and access.cost >= 0
        ]
        if not candidates:
            return None
        cost, rows = min(candidates)
        total += cost
        side_rows.append(rows)
    if min(side_rows) > ROWS_MAX:
        return None
    return total + BUILD_COST * sum(side_rows)


def can_compare(relationships: Sequence[Relationship], others: Sequence[Relationship]) -> bool:
    """Returns whether a filter after the join can check that no relationship was used on both sides."""
    return not any(
        rel.length and may_be_same(rel, other) for rel in relationships for other in others
    )


def is_independent(predicate: Predicate, part: Component) -> bool:
    """Returns whether the predicate needs only slots of the part."""
    needed = slots_of(predicate.expression)
    return bool(needed) and needed <= part.slots and DEFERRED_SLOT not in predicate.needs
