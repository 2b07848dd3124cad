"""Search breadth first for the nodes that paths of variable length reach, if the paths themselves are not needed.

The rule applies if an operator above ignores repeated rows, and nothing in between uses the
relationships of the path. Such operators are DISTINCT, EXISTS, and aggregates such as min. Then it
matters only *which* nodes are reached. There can be exponentially many paths between two nodes, but
a breadth-first search visits each node once.

This is correct for a ``min`` of 0 or 1. If a node is reached at all, the shortest path to it uses
no relationship twice, and is within ``max`` if any path is. The operators in between may drop or
repeat rows, because repeated rows only lead to repeated rows.

The rule does not apply

- for a larger ``min``, because a path of three relationships may exist where the shortest path has
  one,
- across LIMIT, SKIP and everything else that counts rows,
- if random values are used,
- if the path has a name that is used.
"""

from __future__ import annotations

from typing import Any

import msgspec

from samyama.cypher import plan as p
from samyama.cypher.catalog import Catalog
from samyama.cypher.planner.slots import is_drawn, slots_read

__all__ = ["apply"]

_SCANS = (p.AllNodesScan, p.NodeByLabelScan, p.NodeByIdSeek, p.NodeIndexSeek)
#: Operators that may stand between the search and the operator that ignores repeated rows.
_THROUGH = (p.Expand, p.VarLengthExpand, p.Filter, p.Projection, p.Unwind, *_SCANS)


def apply(node: p.Distinct | p.Aggregation | p.Subplan, _: Catalog) -> Any:
    """Returns the new operator, or None if the rule does not apply."""
    match node:
        case p.Distinct():
            seen = set(node.slots)
        case p.Aggregation():
            if not all(a.distinct or a.function in ("min", "max") for a in node.aggregates):
                return None
            arguments = [a.arguments for a in node.aggregates]
            if is_drawn([*node.keys, *arguments]):
                return None
            seen = slots_read([*node.keys, *arguments])
        case p.Subplan(kind="exists"):
            seen = set()
        case _:
            return None
    below = _prune(node.input, seen)
    return None if below is node.input else msgspec.structs.replace(node, input=below)


def _prune(operator: Any, seen: set[int]) -> Any:
    """Returns the operator with its searches changed. ``seen`` holds the slots that operators above it read."""
    if not isinstance(operator, _THROUGH):
        return operator
    if isinstance(operator, p.Projection) and _is_dead(operator, seen):
        below = _prune(operator.input, seen)
        # The projection is removed only if a search below it has changed. Otherwise the plan stays
        # as it is.
        return operator if below is operator.input else below
    own = [
        getattr(operator, name)
        for name in ("predicate", "expressions", "list", "ids", "exclude", "equal", "in_list")
        if hasattr(operator, name)
    ]
    if is_drawn(own):
        return operator
    if isinstance(operator, p.Expand | p.VarLengthExpand):
        own += [p.Slot(operator.from_), p.Slot(operator.to)]
    elif isinstance(operator, p.NodeIndexSeek):
        own += [operator.lower, operator.upper, operator.prefix, operator.fragment or None]
    below = _prune(operator.input, seen | slots_read(own))
    if (
        isinstance(operator, p.VarLengthExpand)
        and operator.relationships not in seen
        and operator.min <= 1
        and operator.max != 1
        and not operator.distinct_ends
    ):
        return msgspec.structs.replace(operator, input=below, distinct_ends=True)
    if below is operator.input:
        return operator
    return msgspec.structs.replace(operator, input=below)


def _is_dead(projection: p.Projection, seen: set[int]) -> bool:
    """Returns whether a projection can be removed: its values are not used, and it cannot fail.

    That is the case for the path itself, and for its relationships in reverse order.
    """

    def is_harmless(expression: p.Expression) -> bool:
        return isinstance(expression, p.PathBuild) or (
            isinstance(expression, p.Function)
            and expression.name == "reverse"
            and isinstance(expression.arguments[0], p.Slot)
        )

    return not seen & set(projection.slots) and all(map(is_harmless, projection.expressions))
