"""Push ORDER BY ... LIMIT below an OPTIONAL MATCH.

This is correct because an optional match returns at least one row for each input row, in the same order. If the order
depends only on variables bound before the optional match, its first k rows come from its first k input rows. The sort
above stays, but now has few rows, which are already sorted. Sort keys that a projection computes in between are
computed below as well.

The rule does not apply

- if a sort key uses something that the optional match binds,
- if a sort key is random,
- if the optional match could fail for a row that is now discarded. Only simple tests of properties are known to be
  safe.
"""

from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read, slots_written
from samyama._cypher.planner.trees import rebuild

__all__ = ["apply"]

#: Expressions that cannot fail if their operands cannot.
_TOTAL = (
    p.Slot,
    p.Literal,
    p.AutoParameter,
    p.Parameter,
    p.Property,
    p.Comparison,
    p.HasLabels,
    p.And,
    p.Or,
)
#: Operators that cannot fail if their predicate cannot.
_PLAIN = (
    p.Argument,
    p.AllNodesScan,
    p.NodeByLabelScan,
    p.NodeIndexSeek,
    p.Expand,
    p.VarLengthExpand,
    p.Filter,
)


def apply(
    operator: p.Limit | p.Skip | p.Projection | p.Sort, context: Context
) -> p.Operator | None:
    """Returns the new operator for a sort, or for the limit above it, or None if the rule does not apply."""
    if isinstance(operator, p.Sort):
        return _push_down(operator)
    if not isinstance(operator.input, p.Skip | p.Projection | p.Sort):
        return None
    inner = apply(operator.input, context)
    return None if inner is None else msgspec.structs.replace(operator, input=inner)


def _push_down(sort: p.Sort) -> p.Operator | None:
    if sort.limit is None:
        return None
    keys = sort.keys
    above: list[p.Projection] = []
    node = sort.input
    while isinstance(node, p.Projection):
        definitions = dict(zip(node.slots, node.expressions, strict=True))
        keys = [_substitute_slots(key, definitions) for key in keys]
        above.append(node)
        node = node.input
    if not isinstance(node, p.OptionalApply) or not _cannot_fail(node.right):
        return None
    if slots_read(keys) & (set(node.slots) | slots_written(node.right)) or is_volatile(keys):
        return None
    limited = p.Sort(input=node.input, keys=keys, descending=sort.descending, limit=sort.limit)
    return rebuild([sort, *above, node], limited)


def _substitute_slots(key: p.Expression, projected: dict[int, p.Expression]) -> p.Expression:
    """Returns a sort key as it was before a projection, by replacing slots with their expressions.

    Only slots and properties are replaced. A larger expression that uses the projection's slots
    disables the rule.
    """
    if isinstance(key, p.Slot):
        return projected.get(key.slot, key)
    if isinstance(key, p.Property):
        return p.Property(_substitute_slots(key.entity, projected), key.key)
    if slots_read(key) & projected.keys():
        # A random key disables the rule, so the sort stays where it is.
        return p.Function("rand", [])
    return key


def _cannot_fail(operator: Any) -> bool:
    """Returns whether no operator of the optional match can fail."""
    while True:
        if not isinstance(operator, _PLAIN):
            return False
        predicate = getattr(operator, "predicate", None)
        if predicate is not None and not _is_total(predicate):
            return False
        if isinstance(operator, p.Argument):
            return True
        operator = operator.input


def _is_total(expression: Any) -> bool:
    """Returns whether an expression can be evaluated for every row without an error."""
    if not isinstance(expression, _TOTAL):
        return False
    if isinstance(expression, p.Property):
        return isinstance(expression.entity, p.Slot)
    return all(map(_is_total, getattr(expression, "operands", ())))
