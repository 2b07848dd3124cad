"""The planner's rules, which make plans cheaper.

Each rule is a pure function in its own file, and ``tests/embedded/planner`` has a script with plans for it.
There are two kinds of rules:

- A *rewrite* takes an operator of a finished plan, and returns a cheaper one with the same rows, or None if the rule
  does not apply. Rewrites are tried from the bottom of the plan to its top, in the order of ``REWRITES``. ``optimize``
  also applies those that work on the whole plan.
- A *choice* is consulted while a pattern is planned, for example where to begin.

Every rule can be disabled by name. The scripts use this to show the plan without the rule, and
tests use it to compare results.

A rule must never change the result of a query.
"""

from collections.abc import Callable
from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.rules import (
    batch_functions,
    count_hops,
    count_store,
    dead_slots,
    drop_eager,
    first_subquery,
    index_order,
    late_projection,
    limit_below_optional,
    path_length,
    pruned_search,
    top_k,
    unused_groups,
)

__all__ = [
    "CHOICES",
    "REWRITES",
    "RULES",
    "optimize",
    "rewrite_subplan",
]

Rewrite = Callable[[Any, Context], Any]

#: The name of each rewrite, the operators to which it may apply, and its function.
REWRITES: tuple[tuple[str, tuple[type, ...], Rewrite], ...] = (
    ("top_k", (p.Limit,), top_k.apply),
    ("limit_below_optional", (p.Limit, p.Sort), limit_below_optional.apply),
    ("index_order", (p.Limit, p.Sort, p.Aggregation), index_order.apply),
    ("late_projection", (p.Limit, p.Sort), late_projection.apply),
    ("count_store", (p.Aggregation,), count_store.apply),
    ("count_hops", (p.Aggregation,), count_hops.apply),
    ("pruned_search", (p.Distinct, p.Aggregation, p.Subplan), pruned_search.apply),
)
#: The names of the choices.
CHOICES = (
    "start_point",
    "index_seek",
    "id_seek",
    "id_range",
    "expand_direction",
    "expand_into",
    "hash_join",
    "materialize_side",
    "union_seek",
    "once_per_row",
    "plain_repeat",
    "early_filter",
    "path_predicates",
    "dynamic_label",
    "seek_neighbour",
    "partial_list",
)
#: The names of all rules.
RULES = (
    *(name for name, _, _ in REWRITES),
    *CHOICES,
    "path_length",
    "unused_groups",
    "drop_eager",
    "first_subquery",
    "batch_functions",
    "dead_slots",
)

#: The fields of each operator that hold the operators below it.
_CHILDREN: dict[type, tuple[str, ...]] = {
    kind: tuple(
        name for name in ("input", "inputs", "right", "body") if name in kind.__struct_fields__
    )
    for kind in p.Operator_.__subclasses__()
}
_BY_TYPE: dict[type, list[tuple[str, Rewrite]]] = {}
for _name, _types, _rule in REWRITES:
    for _type in _types:
        _BY_TYPE.setdefault(_type, []).append((_name, _rule))


def optimize(context: Context, source: p.Operator, columns: list[int]) -> p.ProduceResults:
    """Applies all rules that work on finished plans, and returns the root. ``columns`` has the slots of the result."""
    if context.has_long_paths and "path_length" not in context.disabled:
        source = path_length.apply(p.ProduceResults(source, columns)).input
    if context.has_long_paths and "unused_groups" not in context.disabled:
        source = unused_groups.apply(p.ProduceResults(source, columns)).input
    source = rewrite(source, context)
    if context.writes and "drop_eager" not in context.disabled:
        source = drop_eager.apply(source)
    if not (context.writes or context.has_external_call or "first_subquery" in context.disabled):
        source = first_subquery.apply(source)
    if context.calls_user_function and "batch_functions" not in context.disabled:
        source = batch_functions.apply(source)
    root = p.ProduceResults(source, columns)
    return root if "dead_slots" in context.disabled else dead_slots.apply(root)


def rewrite(operator: Any, context: Context) -> Any:
    """Applies the rewrites to an operator and to all operators below it.

    Plans inside expressions are not visited, because they were rewritten when they were made
    (``rewrite_subplan``).
    """
    kind = type(operator)
    if kind is p.Argument:
        return operator
    changes: dict[str, Any] = {}
    for name in _CHILDREN[kind]:
        child = getattr(operator, name)
        if name == "inputs":
            new = [rewrite(branch, context) for branch in child]
        else:
            new = rewrite(child, context)
        if new is not child:
            changes[name] = new
    if changes:
        operator = msgspec.structs.replace(operator, **changes)
    return _apply(operator, context) if kind in _BY_TYPE else operator


def rewrite_subplan(context: Context, subplan: p.Subplan) -> p.Subplan:
    """Applies the rewrites to a plan inside an expression."""
    inner = msgspec.structs.replace(subplan, input=rewrite(subplan.input, context))
    result: p.Subplan = _apply(inner, context)
    return result


def _apply(node: Any, context: Context) -> Any:
    """Applies the rewrites for one operator. If the result is of another class, the rewrites for that class follow."""
    visited: set[type] = set()
    while (kind := type(node)) not in visited:
        visited.add(kind)
        for name, rule in _BY_TYPE.get(kind, ()):
            new = None if name in context.disabled else rule(node, context)
            if new is not None:
                node = new
                if type(node) is not kind:
                    break
    return node
