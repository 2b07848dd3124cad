"""Adds the operators that follow one relationship of a pattern, beginning at a bound node."""

from collections.abc import Callable, Set

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.query_graph import QueryGraph, Relationship
from samyama._cypher.planner.rules import expand_direction, expand_into
from samyama._cypher.planner.rules.path_predicates import push_down
from samyama._cypher.planner.trees import conjunction

__all__ = ["bound_step", "shortest_step", "step"]


def bound_step(
    context: Context,
    source: p.Operator,
    relationship: Relationship,
    exclude: list[int],
    bound: set[int],
) -> p.Operator:
    """Matches a relationship, or a list of relationships, that an earlier clause has bound."""
    left, right = relationship.left in bound, relationship.right in bound
    low, high = relationship.length or (1, 1)
    end, same = relationship.right, None
    if end == relationship.left and not left:
        # Both ends are the same node, so the relationship must end where it begins.
        end = context.new_slot()
        same = p.Comparison([p.Slot(relationship.left), p.Slot(end)], ["="])
    bound |= {relationship.left, relationship.right}
    walk = p.BoundRelationships(
        input=source,
        relationship=relationship.slot,
        is_list=relationship.is_list,
        start=relationship.left,
        start_bound=left,
        end=end,
        end_bound=right,
        types=relationship.types,
        direction=relationship.direction,
        min=low,
        max=high,
        exclude=exclude,
    )
    return walk if same is None else p.Filter(input=walk, predicate=same)


def step(
    context: Context,
    source: p.Operator,
    graph: QueryGraph,
    relationship: Relationship,
    exclude: list[int],
    bound: set[int],
    mode: p.PathMode,
) -> p.Operator:
    """Follows a relationship or a variable-length path.

    The node at the other end is bound afterwards. If it is already bound, the step must end at this node.
    """
    from_, to, direction = expand_direction.orient(relationship, bound)
    end = context.new_slot() if to in bound else to
    hop: p.Operator
    if relationship.length is None:
        hop = p.Expand(
            input=source,
            from_=from_,
            relationship=relationship.slot,
            to=end,
            types=relationship.types,
            direction=direction,  # type: ignore[arg-type]
            exclude=exclude,
        )
    else:
        found = push_down(context, graph, relationship, bound)
        hop = p.VarLengthExpand(
            input=source,
            from_=from_,
            relationships=relationship.slot,
            to=end,
            types=relationship.types,
            direction=direction,  # type: ignore[arg-type]
            min=relationship.length[0],
            max=relationship.length[1],
            exclude=exclude,
            hop=found.hop,
            predicate=conjunction([relationship.hop_predicate, *found.every]),
            longest=found.longest,
        )
        hop = hop if mode == "trail" else _as_repeat(context, hop, mode)
    if end != to:
        hop = _into(hop, end, to, context.disabled)
    if relationship.length is not None and from_ != relationship.left and relationship.is_named:
        graph.backwards.append(relationship.slot)
    bound |= {to, relationship.slot}
    return hop


def _into(hop: p.Operator, end: int, to: int, disabled: Set[str]) -> p.Operator:
    """Requires that the step ends at a node that is bound."""
    test = p.Filter(input=hop, predicate=p.Comparison([p.Slot(end), p.Slot(to)], ["="]))
    optimized = None if "expand_into" in disabled else expand_into.apply(test)
    return optimized or test


def _as_repeat(context: Context, walk: p.VarLengthExpand, mode: p.PathMode) -> p.Repeat:
    """Returns the same search as a quantified path pattern, because VarLengthExpand finds only trails."""
    start, end = context.new_slot(), context.new_slot()
    hop = context.new_slot() if walk.hop is None else walk.hop
    expand = p.Expand(
        p.Argument(), start, hop, end, walk.types, walk.direction, exclude=walk.exclude
    )
    return p.Repeat(
        input=walk.input,
        body=expand if walk.predicate is None else p.Filter(expand, walk.predicate),
        from_=walk.from_,
        to=walk.to,
        into=False,
        inner_start=start,
        inner_end=end,
        inner_relationships=[hop],
        relationships=walk.relationships,
        inner=[],
        groups=[],
        min=walk.min,
        max=walk.max,
        mode=mode,
    )


def shortest_step(
    context: Context,
    source: p.Operator,
    graph: QueryGraph,
    relationship: Relationship,
    bound: set[int],
    add_filters: Callable[[p.Operator], p.Operator],
) -> p.Operator:
    """Finds the shortest path, or all shortest paths, between two bound nodes.

    ``add_filters`` adds the predicates whose slots are bound.
    """
    from_, to, direction = expand_direction.orient(relationship, bound)
    paths = {slot for slot, slots in graph.paths if relationship.slot in slots}
    found = push_down(context, graph, relationship, bound)
    bound.add(relationship.slot)
    universal = [*found.every]
    if relationship.hop_predicate is not None:
        universal.insert(0, relationship.hop_predicate)
    low, high = relationship.length or (1, 1)
    is_all = relationship.shortest == "all"
    # If there are predicates on the whole path, the result is the shortest path that satisfies them.
    has_path_filter = any(
        predicate.needs & (paths | {relationship.slot}) for predicate in graph.predicates
    )
    existential = found.some if has_path_filter else []
    if existential and not universal:
        universal = [p.Literal(True)]
    longest = [*found.longest] if has_path_filter else []
    if has_path_filter and is_all:
        longest.append(p.Slot(shortest := context.new_slot()))
    search = p.ShortestPath(
        input=p.Argument() if has_path_filter else source,
        from_=from_,
        relationships=relationship.slot,
        to=to,
        types=relationship.types,
        direction=direction,  # type: ignore[arg-type]
        min=low,
        max=high,
        all=is_all,
        hop=found.hop if universal else None,
        predicate=conjunction(universal),
        longer=has_path_filter,
        some=existential,
        longest=longest,
    )
    if not has_path_filter:
        return search
    right = add_filters(search)
    if is_all:
        size = p.Function("size", [p.Slot(relationship.slot)])
        right = p.SelectPaths(input=right, length=size, slot=shortest)
    else:
        right = p.Limit(input=right, count=p.Literal(1))
    return p.Apply(input=source, right=right)
