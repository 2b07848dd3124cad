"""The planner's rules, which make plans cheaper.

Each rule is a pure function in its own file, and ``tests/language/planner`` has a script with plans for it.
There are two kinds of rules:

- A *rewrite* takes an operator of a finished plan, and returns a cheaper one with the same rows, or
  None if the rule does not apply. Rewrites are tried from the bottom of the plan to its top, in the
  order of ``REWRITES``. ``drop_eager`` and ``first_subquery`` come last and work on the whole plan.
- A *choice* is asked while a pattern is planned, for example where to begin.

Every rule can be left out by its name. The scripts use this to show the plan without the rule, and
tests use it to compare results.

A rule must never change the result of a query.
"""

from __future__ import annotations

from collections.abc import Callable, Set
from typing import Any

import msgspec

from samyama.cypher import plan as p
from samyama.cypher.catalog import Catalog
from samyama.cypher.planner.context import Context
from samyama.cypher.planner.rules import (
    count_hops,
    count_store,
    drop_eager,
    first_subquery,
    index_order,
    late_projection,
    limit_below_optional,
    pruned_search,
    top_k,
)

__all__ = [
    "CHOICES",
    "REWRITES",
    "RULES",
    "improved",
    "rewrite_subplan",
]

Rewrite = Callable[[Any, Catalog], Any]

#: The name of each rewrite, the operators to which it may apply, and its function.
REWRITES: tuple[tuple[str, tuple[type, ...], Rewrite], ...] = (
    ("top_k", (p.Limit,), top_k.apply),
    ("limit_below_optional", (p.Limit, p.Sort), limit_below_optional.apply),
    ("index_order", (p.Limit, p.Sort), index_order.apply),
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
    "expand_direction",
    "expand_into",
    "hash_join",
    "keep_side",
    "union_seek",
    "once_per_row",
    "plain_repeat",
)
#: The names of all rules.
RULES = (*(name for name, _, _ in REWRITES), *CHOICES, "drop_eager", "first_subquery")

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


def improved(context: Context, source: p.Operator) -> p.Operator:
    """Applies all rules that work on finished plans."""
    result: p.Operator = rewrite(source, context.catalog, context.without)
    if context.writes and "drop_eager" not in context.without:
        result = drop_eager.apply(result)
    if not (context.writes or context.calls_out or "first_subquery" in context.without):
        result = first_subquery.apply(result)
    return result


def rewrite(operator: Any, catalog: Catalog, without: Set[str] = frozenset()) -> Any:
    """Applies the rewrites to an operator and to all operators below it.

    Plans inside expressions are not visited, because they were rewritten when they were made
    (``rewrite_subplan``).
    """
    kind = type(operator)
    if kind is p.Argument:
        return operator
    changes: dict[str, Any] | None = None
    for name in _CHILDREN[kind]:
        child = getattr(operator, name)
        if name == "inputs":
            new = [rewrite(one, catalog, without) for one in child]
        else:
            new = rewrite(child, catalog, without)
        if new is not child:
            changes = changes or {}
            changes[name] = new
    if changes:
        operator = msgspec.structs.replace(operator, **changes)
    return _apply(operator, catalog, without) if kind in _BY_TYPE else operator


def rewrite_subplan(context: Context, subplan: p.Subplan) -> p.Subplan:
    """Applies the rewrites to a plan inside an expression."""
    inner = msgspec.structs.replace(
        subplan, input=rewrite(subplan.input, context.catalog, context.without)
    )
    result: p.Subplan = _apply(inner, context.catalog, context.without)
    return result


def _apply(node: Any, catalog: Catalog, without: Set[str]) -> Any:
    """Applies the rewrites for one operator. If the result is of another class, the rewrites for that class follow."""
    asked: set[type] = set()
    while (kind := type(node)) not in asked:
        asked.add(kind)
        for name, rule in _BY_TYPE.get(kind, ()):
            new = None if name in without else rule(node, catalog)
            if new is not None:
                node = new
                if type(node) is not kind:
                    break
    return node
