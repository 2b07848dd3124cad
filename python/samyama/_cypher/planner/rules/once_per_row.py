"""Cache predicate subexpressions that do not depend on the scanned node.

In ``UNWIND $days AS i MATCH (n) WHERE n.day = toString(i)`` the string is the same for all nodes that are compared with
one ``i``. The rule gives it a slot. The first node for which the predicate is tested computes the value, and the others
reuse it. Before each scan the slot is set to null. A part that uses no variable at all, such as ``date('2024-01-01')``,
is computed once for the statement.

This is correct because nothing that the value depends on changes while the scan runs. If there is no node, or another
predicate is false for all of them, the value is not computed, as before. The rule therefore introduces no errors.

The rule does not apply

- to values that are as fast to compute as to fetch, such as properties and sums,
- to random values, which are new for each node.
"""

from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read

__all__ = ["constants", "parts"]

#: Expressions that are worth caching.
_COSTLY = (
    p.Function,
    p.ListLiteral,
    p.MapLiteral,
    p.ListComprehension,
    p.Quantifier,
    p.Reduce,
    p.Subplan,
)
_LOCAL = ("slot", "accumulator")
_LEAVES = (p.Slot, p.Literal, p.Parameter, p.AutoParameter, p.PathBuild, p.Once, p.HasLabels)


def parts(
    context: Context, predicate: p.Expression, changing: set[int]
) -> tuple[p.Expression, list[int]]:
    """Returns the predicate with slots for its costly parts, and the slots to set to null before the scan.

    ``changing`` holds the slots that the scan writes.
    """
    slots: list[int] = []
    rewritten: p.Expression = _cache_invariants(context, predicate, changing, slots)
    return rewritten, slots


def constants(context: Context, predicate: p.Expression) -> p.Expression:
    """Returns the predicate with slots for those parts that have one value in the whole statement."""
    rewritten: p.Expression = _cache_invariants(context, predicate, None, [])
    return rewritten


def _cache_invariants(
    context: Context, expression: Any, changing: set[int] | None, slots: list[int]
) -> Any:
    """Replaces the largest possible parts. Without ``changing``, only constants are replaced."""
    if isinstance(expression, _LEAVES) or isinstance(getattr(expression, "entity", None), p.Slot):
        return expression
    if isinstance(expression, _COSTLY) and not is_volatile(expression):
        used = slots_read(expression)
        is_constant = not used
        if is_constant or (changing is not None and not used & changing):
            slot = context.new_slot()
            if not is_constant:
                slots.append(slot)
            return p.Once(slot, expression)
    if isinstance(expression, p.Subplan):
        return expression
    if changing is not None:
        changing = changing | {
            getattr(expression, name) for name in _LOCAL if hasattr(expression, name)
        }
    changes: dict[str, Any] = {}
    for name in expression.__struct_fields__:
        old = getattr(expression, name)
        if isinstance(old, list):
            new: Any = [_part(context, item, changing, slots) for item in old]
            is_new = any(item is not other for item, other in zip(old, new, strict=True))
        else:
            new = _part(context, old, changing, slots)
            is_new = new is not old
        if is_new:
            changes[name] = new
    return msgspec.structs.replace(expression, **changes) if changes else expression


def _part(context: Context, value: Any, changing: set[int] | None, slots: list[int]) -> Any:
    is_expression = isinstance(value, p.Node_) and not isinstance(value, p.LabelExpression)
    return _cache_invariants(context, value, changing, slots) if is_expression else value
