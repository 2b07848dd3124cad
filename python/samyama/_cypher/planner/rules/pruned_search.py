"""Use breadth-first search for a variable-length path if only its end nodes are needed.

The rule applies if an operator above ignores duplicate rows, and nothing in between uses the relationships of the path.
Such operators are DISTINCT, EXISTS, and aggregates such as min. Then it matters only *which* nodes are reached. There
can be exponentially many paths between two nodes, but a breadth-first search visits each node once.

This is correct for a ``min`` of 0 or 1. If a node is reached at all, the shortest path to it uses no relationship
twice, and is within ``max`` if any path is. The operators in between may drop or repeat rows, because duplicate inputs
only produce duplicate outputs.

For a larger ``min``, for a quantified pattern and for ``min(length(p))``, one shortest path to each
node replaces all paths.

The rule does not apply

- in these three cases if paths are short, or must avoid other relationships of their MATCH,
- across LIMIT, SKIP and everything else that counts rows,
- if random values are used,
- if the path has a name that is used.
"""

from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read
from samyama._cypher.planner.trees import conjunction, transform_plan, walk_plan

__all__ = ["apply"]

#: Up to this length, enumerating all paths is faster than finding the shortest.
ENUMERATED_LENGTH_MAX = 3
_SCANS = (p.AllNodesScan, p.NodeByLabelScan, p.NodeByIdSeek, p.NodeIndexSeek)
#: Operators that may appear between the search and the operator that ignores duplicate rows.
_PASS_THROUGH = (p.Expand, p.VarLengthExpand, p.Repeat, p.Filter, p.Projection, p.Unwind, *_SCANS)
#: Operators with side effects, for which duplicate rows matter.
_EFFECTS = (p.Create, p.Merge, p.Set, p.Delete, p.Foreach, p.ProcedureCall, p.RunOnGraph)


def apply(node: p.Distinct | p.Aggregation | p.Subplan, context: Context) -> Any:
    """Returns the new operator, or None if the rule does not apply."""
    minimized: list[p.Expression] = []
    match node:
        case p.Distinct():
            seen = set(node.slots)
        case p.Aggregation():
            if not all(
                a.distinct or a.function in ("min", "max") for a in node.aggregates
            ) or is_volatile([node.keys, node.aggregates]):
                return None
            minimized = [a.arguments[0] for a in node.aggregates if a.function == "min"]
            seen = slots_read(
                [node.keys, [a.arguments for a in node.aggregates if a.function != "min"]]
            )
        case p.Subplan(kind="exists"):
            seen = set()
        case _:
            return None
    below = _prune(node.input, seen, minimized, context) if context.has_long_paths else node.input
    return None if below is node.input else _with_lengths(replace(node, input=below))


def _with_lengths(root: Any) -> Any:
    """Replaces the size of a list of relationships with its slot, where a search writes only the length."""
    searches = (
        search
        for search in walk_plan(root)
        if isinstance(search, p.StatefulShortestPath) and search.lengths_only
    )
    sizes = [p.Function("size", [p.Slot(search.segments[0].relationships)]) for search in searches]
    return (
        transform_plan(root, lambda part: part.arguments[0] if part in sizes else part)
        if sizes
        else root
    )


def _prune(operator: Any, seen: set[int], min_only: list[p.Expression], context: Context) -> Any:
    """Returns the operator with its searches changed.

    ``seen`` holds the slots that operators above it read. For slots in ``min_only`` they need only the minimum.
    """
    if isinstance(operator, p.Union):
        read = seen | slots_read([operator.mappings, min_only])
        inputs = [_prune(branch, read, [], context) for branch in operator.inputs]
        return operator if inputs == operator.inputs else replace(operator, inputs=inputs)
    if not isinstance(operator, (*_PASS_THROUGH, p.Apply, p.OptionalApply)):
        return operator
    without_input: Any = replace(operator, input=None)
    if is_volatile(without_input) or any(
        isinstance(part, _EFFECTS) for part in walk_plan(without_input)
    ):
        return operator
    if isinstance(operator, p.Projection) and _is_path_projection(operator, seen):
        (slot,), (value,) = operator.slots, operator.expressions
        if slot not in slots_read(min_only):
            below = _prune(operator.input, seen, min_only, context)
            # The projection is removed only if a search below it has changed.
            return operator if below is operator.input else below
        if slot not in slots_read(
            [expression for expression in min_only if expression != p.Slot(slot)]
        ):
            without_input, min_only = None, [*min_only, value]
    if isinstance(operator, p.Apply | p.OptionalApply):
        right = _prune(operator.right, seen, min_only, context)
        operator = operator if right is operator.right else replace(operator, right=right)
    elif isinstance(operator, p.VarLengthExpand | p.Repeat):
        operator = _prune_search(operator, seen, min_only, context) or operator
    below = _prune(operator.input, seen | slots_read(without_input), min_only, context)
    return operator if below is operator.input else replace(operator, input=below)


def _is_path_projection(projection: p.Projection, seen: set[int]) -> bool:
    """Returns whether a projection only builds, measures or reverses a path, and nothing reads all its results."""
    match projection.expressions:
        case [p.PathBuild() | p.Function(name="reverse" | "size", arguments=[p.Slot()])]:
            return projection.slots[0] not in seen
    return False


def _prune_search(
    walk: p.VarLengthExpand | p.Repeat,
    seen: set[int],
    min_only: list[p.Expression],
    context: Context,
) -> p.Operator | None:
    """Returns a search that finds each end once, or None if the rule does not apply."""
    if isinstance(walk, p.Repeat) and walk.mode != "trail":
        return None
    length = p.Function("size", [p.Slot(walk.relationships)])
    used = seen | slots_read([expression for expression in min_only if expression != length])
    if used & {walk.relationships, *getattr(walk, "groups", ())} or walk.max == 1:
        return None
    if isinstance(walk, p.VarLengthExpand) and walk.min <= 1 and length not in min_only:
        return None if walk.distinct_ends else replace(walk, distinct_ends=True)
    if walk.max is not None and walk.max <= ENUMERATED_LENGTH_MAX:
        return None
    steps = _steps(walk, context)
    segment = p.PathSegment(steps, walk.min, walk.max, walk.relationships, walk.to)
    return (
        p.StatefulShortestPath(
            walk.input, walk.from_, [segment], walk.into, p.Literal(1), lengths_only=True
        )
        if steps
        else None
    )


def _steps(walk: p.VarLengthExpand | p.Repeat, context: Context) -> list[p.SegmentStep]:
    """Returns the steps of one repetition.

    Returns none if a step depends on more than its own relationship and nodes.
    """
    if isinstance(walk, p.VarLengthExpand):
        start, hop, end = (context.new_slot() for _ in range(3))
        step = p.SegmentStep(
            start,
            hop if walk.hop is None else walk.hop,
            end,
            walk.types,
            walk.direction,
            walk.predicate,
        )
        return [] if walk.exclude else [step]
    hops: list[p.Expand] = []
    conditions: list[p.Expression] = []
    at = walk.body
    while not isinstance(at, p.Argument):
        if isinstance(at, p.Filter):
            conditions.insert(0, at.predicate)
        elif (
            isinstance(at, p.Expand)
            and not at.into
            and {*at.exclude} <= {*walk.inner_relationships}
        ):
            hops.insert(0, at)
        else:
            return []
        at = at.input
    steps, inner = (
        [],
        {slot for expand in hops for slot in (expand.from_, expand.relationship, expand.to)},
    )
    for expand in hops:
        ready = [
            test
            for test in conditions
            if slots_read(test) & inner <= {expand.from_, expand.relationship, expand.to}
        ]
        conditions = [test for test in conditions if test not in ready]
        steps.append(
            p.SegmentStep(
                expand.from_,
                expand.relationship,
                expand.to,
                expand.types,
                expand.direction,
                conjunction(ready),
            )
        )
    return [] if conditions else steps
