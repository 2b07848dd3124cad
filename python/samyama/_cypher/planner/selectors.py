"""Plans a MATCH whose path has a selector such as ``SHORTEST 3``.

The cheaper end of the path is found first, and the other one too if it has few nodes. StatefulShortestPath searches
from there. Each predicate of the pattern goes to the smallest part that has all its slots, so that the search can
apply it early. The WHERE of the clause applies after the selection, which makes no difference for predicates on the
ends alone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering, add_filters, slots_of
from samyama._cypher.planner.pattern_reader import PatternReader
from samyama._cypher.planner.quantified import repetition_conditions
from samyama._cypher.planner.query_graph import Predicate, Predicates, QueryGraph, Relationship
from samyama._cypher.planner.rules.path_predicates import Pushdown, push_down
from samyama._cypher.planner.slots import is_volatile
from samyama._cypher.planner.trees import conjunction, let
from samyama._cypher.tree import conjuncts

if TYPE_CHECKING:
    from samyama._cypher.planner.patterns import Patterns

__all__ = ["plan_selected"]

#: Search bidirectionally if the far end has at most this many estimated nodes.
_ENDS_MAX = 10
_REVERSED: dict[str, p.Direction] = {"out": "in", "in": "out", "both": "both"}


def plan_selected(
    patterns: Patterns,
    source: p.Operator,
    outer: Names,
    path: ast.PathPattern,
    where: ast.Expr | None,
) -> tuple[p.Operator, Names]:
    """Returns the operator, and the slots of all variables after the clause."""
    assert path.selector is not None, "checked by the caller"
    context, bound = patterns.context, set(outer.values())
    graph, lowering, nodes = _read(Lowering(context, outer, type(patterns)), path)
    local_slots = {
        *nodes,
        *lowering.names.values(),
        *(rel.slot for rel in graph.relationships),
    } - bound
    reader, after = PatternReader(context, graph), []
    for condition in lowering.all(conjuncts(where)):
        if slots_of(condition) & local_slots <= {nodes[0], nodes[-1]} and not is_volatile(
            condition
        ):
            reader.add_predicate(condition)
        else:
            after.append(condition)
    for relationship in graph.relationships:
        reader.defer_hops(relationship, local_slots - {nodes[0], nodes[-1]})
    for predicate in graph.predicates:
        predicate.needs &= local_slots
    source = _bind_ends(patterns, source, graph, nodes, bound)
    count = lowering.lower(path.selector.count)
    search = _search(source, graph, nodes, bound, lowering, count)
    source = replace(search, groups=path.selector.groups, mode=patterns.mode)
    for slot, slots in graph.paths:
        source = p.Projection(input=source, slots=[slot], expressions=[p.PathBuild(slots)])
    patterns.single = False
    return add_filters(source, after), lowering.names


def _read(outer: Lowering, path: ast.PathPattern) -> tuple[QueryGraph, Lowering, list[int]]:
    """Returns the query graph of a path, a translator that knows its variables, and its nodes in order."""
    graph, lowering = QueryGraph(), outer.inner({})
    reader = PatternReader(outer.context, graph)
    nodes, between = reader.add_path(lowering.names, path)
    reader.add_path_conditions(lowering, path, nodes, between)
    return graph, lowering, nodes


def _bind_ends(
    patterns: Patterns, source: p.Operator, graph: QueryGraph, nodes: list[int], bound: set[int]
) -> p.Operator:
    ends = {nodes[0], nodes[-1]}
    rows = {
        end: 0 if end in bound else patterns.rows_at(end, graph, bound)
        for end in (nodes[0], nodes[-1])
    }
    first = min(rows, key=rows.__getitem__)
    # A search for a known end node is cheap, but a single open search finds all ends.
    chosen = [end for end in rows if end == first or rows[end] <= _ENDS_MAX]
    if any(slots_of(rel.hop_predicate) & ends for rel in graph.relationships):
        chosen = [*rows]
    ready = _take(graph, {*chosen})
    return patterns.bind(source, QueryGraph(chosen, predicates=Predicates(ready)), bound)


def _take(graph: QueryGraph, known: set[int]) -> list[Predicate]:
    """Removes and returns the predicates that need only these slots."""
    ready = [predicate for predicate in graph.predicates if predicate.needs <= known]
    for predicate in ready:
        graph.predicates.remove(predicate)
    return ready


def _condition(graph: QueryGraph, known: set[int]) -> p.Expression | None:
    return conjunction([predicate.expression for predicate in _take(graph, known)])


def _search(
    source: p.Operator,
    graph: QueryGraph,
    nodes: list[int],
    bound: set[int],
    lowering: Lowering,
    count: p.Expression,
) -> p.StatefulShortestPath:
    context, is_reversed = lowering.context, nodes[0] not in bound
    order = slice(None, None, -1 if is_reversed else 1)
    (start, *ends), relationships = nodes[order], graph.relationships[order]
    pushdowns = [
        push_down(context, graph, rel, bound) if rel.length and not rel.is_bound else Pushdown()
        for rel in relationships
    ]
    source = add_filters(source, [predicate.expression for predicate in _take(graph, bound)])
    segments = []
    for at, (relationship, found) in enumerate(zip(relationships, pushdowns, strict=True)):
        segment, end = _segment(relationship, found, graph, bound, lowering), ends[at]
        if at + 1 < len(ends) and (end in bound or end in ends[at + 1 :]):
            end = _copy(context, graph, end)
        if is_reversed:
            steps = [
                replace(step, start=step.end, end=step.start, direction=_REVERSED[step.direction])
                for step in segment.steps
            ]
            segment = replace(segment, steps=steps[::-1])
        segments.append(replace(segment, end=end, end_predicate=_condition(graph, bound | {end})))
    on_path = {slot for slot, _ in graph.paths}
    rest = [pred.expression for pred in graph.predicates if not pred.needs & on_path]
    # The path is built last, because its parts only connect if all copies are equal.
    for slot, slots in graph.paths:
        rest += [
            let(slot, p.PathBuild(slots), pred.expression)
            for pred in graph.predicates.using(on_path)
        ]
    longest = (
        [limit for found in pushdowns for limit in found.longest] if len(pushdowns) == 1 else []
    )
    return p.StatefulShortestPath(
        source,
        start,
        segments,
        ends[-1] in bound,
        count,
        reversed=is_reversed,
        predicate=conjunction(rest),
        longest=longest,
    )


def _copy(context: Context, graph: QueryGraph, slot: int) -> int:
    """Returns a new slot that must equal another one, for a variable that the search may not overwrite."""
    copy = context.new_slot()
    graph.predicates.append(
        Predicate(p.Comparison([p.Slot(slot), p.Slot(copy)], ["="]), {slot, copy})
    )
    return copy


def _segment(
    relationship: Relationship,
    found: Pushdown,
    graph: QueryGraph,
    bound: set[int],
    lowering: Lowering,
) -> p.PathSegment:
    """Returns the segment in the direction of the pattern."""
    if relationship.quantified is not None:
        return _quantified_segment(relationship, relationship.quantified, found, lowering)
    context = lowering.context
    slot = _copy(context, graph, relationship.slot) if relationship.is_bound else relationship.slot
    if relationship.length is None:
        hop, predicate = slot, _condition(graph, bound | {slot})
    else:
        hop = context.new_slot() if found.hop is None else found.hop
        predicate = conjunction([relationship.hop_predicate, *found.every])
    step = p.SegmentStep(
        context.new_slot(),
        hop,
        context.new_slot(),
        relationship.types,
        relationship.direction,
        predicate,
    )
    low, high = relationship.length or (1, 1)
    return p.PathSegment(
        [step], low, high, slot, relationship.right, relationship.length is not None
    )


def _quantified_segment(
    relationship: Relationship, pattern: ast.Quantified, found: Pushdown, outer: Lowering
) -> p.PathSegment:
    context = outer.context
    graph, lowering, nodes = _read(outer, pattern.path)
    if any(rel.length for rel in graph.relationships):
        context.not_supported(
            pattern,
            "Under a selector, a quantified pattern cannot contain a relationship of variable length",
        )
    singletons = {group: lowering.names[name] for name, group in relationship.groups.items()}
    slots = [rel.slot for rel in graph.relationships]
    for condition in [
        *lowering.all(conjuncts(pattern.where)),
        *repetition_conditions(found, slots, singletons),
    ]:
        PatternReader(context, graph).add_predicate(condition)
    for predicate in graph.predicates:
        predicate.needs &= {*nodes, *slots}
    nodes = [
        _copy(context, graph, node) if node in nodes[:at] else node for at, node in enumerate(nodes)
    ]
    steps = [
        p.SegmentStep(
            start,
            rel.slot,
            end,
            rel.types,
            rel.direction,
            _condition(graph, {start, rel.slot, end}),
        )
        for start, rel, end in zip(nodes, graph.relationships, nodes[1:], strict=False)
    ]
    return p.PathSegment(
        steps,
        pattern.low,
        pattern.high,
        relationship.slot,
        relationship.right,
        inner=[*singletons.values()],
        groups=[*singletons],
        predicate=_condition(graph, {*nodes, *slots}),
    )
