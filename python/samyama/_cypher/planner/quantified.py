"""Plans quantified path patterns.

In ``((a)-[r]->(b) WHERE ...){1,3}`` the inner pattern is planned once. The operator Repeat runs it as often as
needed. Outside the pattern, its variables are lists. If only the node after the pattern is bound, the search begins
there and goes backwards, and the lists are reversed afterwards.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.expressions import add_filters
from samyama._cypher.planner.query_graph import QueryGraph, Relationship, group_names
from samyama._cypher.planner.rules.path_predicates import Pushdown, push_down
from samyama._cypher.planner.trees import conjunction
from samyama._cypher.tree import path_parts

if TYPE_CHECKING:
    from samyama._cypher.planner.patterns import Patterns

__all__ = ["plan_repeat", "repetition_conditions"]


def plan_repeat(
    patterns: Patterns,
    source: p.Operator,
    graph: QueryGraph,
    relationship: Relationship,
    exclude: list[int],
    bound: set[int],
) -> p.Operator:
    """Plans one quantified path pattern, beginning at its left node if that is bound, else at its right one."""
    from samyama._cypher.planner.patterns import Patterns as Inner

    context, pattern = patterns.context, relationship.quantified
    assert pattern is not None, "only a quantified pattern is repeated"
    path = pattern.path
    # Every part gets a name, so that its slot can be found. Only variables that the user wrote
    # become lists.
    written = set(group_names(pattern))
    for number, part in enumerate(path_parts(path)):
        if not isinstance(part, ast.Quantified) and part.variable is None:
            part.variable = f"\0inner{number}"
    inner_start, found = context.new_slot(), push_down(context, graph, relationship, bound)
    is_forward = relationship.left in bound
    from_, to = relationship.left, relationship.right
    first, last = path.nodes[0].variable, path.nodes[-1].variable
    if not is_forward:
        from_, to, first, last = to, from_, last, first
    assert first is not None, "every part has a name by now"
    assert last is not None, "every part has a name by now"
    names = patterns.outer | {first: inner_start}
    inner = Inner(context)
    inner.walked = [
        Relationship(slot, -1, -1, "both", [], (1, None), True, is_list=True) for slot in exclude
    ]
    body, slot_of = inner.plan(p.Argument(), names, [path], pattern.where)
    low, high = relationship.length or (1, 1)
    into = to in bound
    bound |= {to, relationship.slot, *relationship.groups.values()}
    walked = [part.variable for part in path.relationships if part.variable is not None]
    if not is_forward:
        walked.reverse()
    groups = [name for name in relationship.groups if name in written]
    singletons = {relationship.groups[name]: slot_of[name] for name in groups}
    body = add_filters(
        body, repetition_conditions(found, [slot_of[name] for name in walked], singletons)
    )
    search = p.Repeat(
        input=source,
        body=body,
        from_=from_,
        to=to,
        into=into,
        inner_start=inner_start,
        inner_end=slot_of[last],
        inner_relationships=[slot_of[name] for name in walked],
        relationships=relationship.slot,
        inner=[slot_of[name] for name in groups],
        groups=[relationship.groups[name] for name in groups],
        min=low,
        max=high,
        mode=patterns.mode,
    )
    if not is_forward:
        graph.backwards += [relationship.slot, *search.groups]
    return search


def repetition_conditions(
    found: Pushdown, relationships: list[int], singletons: dict[int, int]
) -> list[p.Expression]:
    """Returns the path predicates that apply to each repetition.

    ``relationships`` has the slots of its relationships, and ``singletons`` the slot of the element of each list.
    """
    conditions: list[p.Expression] = [
        replace(quantifier, list=p.ListLiteral([p.Slot(singletons[group])]))
        for group, quantifier in found.elements
    ]
    if found.hop is not None and (hop_condition := conjunction(found.every)):
        # `all` treats a single value as a one-element list, and a relationship in the pattern can have a variable
        # length.
        conditions += [
            p.Quantifier("all", found.hop, p.Slot(slot), hop_condition) for slot in relationships
        ]
    return conditions
