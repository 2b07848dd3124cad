"""Defer computing columns until after ORDER BY ... LIMIT, unless they are sort keys.

``MATCH (n:Article) RETURN n.title, n.text ORDER BY n.date LIMIT 20`` fetches twenty values instead of all. The columns
that the sort does not use are computed above the sort, and above SKIP.

This is correct because the sort keeps the whole row, so the columns have the same values afterwards. An error in a
column of a discarded row no longer fails the query. Neo4j does the same.

The rule does not apply

- without a LIMIT, because then no row is discarded,
- to columns that the sort uses,
- to random columns, and to those that depend on the LOAD CSV position.
"""

from collections.abc import Sequence
from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.slots import is_volatile, slots_read
from samyama._cypher.planner.trees import rebuild

__all__ = ["apply"]

#: Expressions that are as fast to compute as to copy.
_CHEAP = (p.Slot, p.Literal, p.Parameter, p.AutoParameter)


def apply(operator: p.Limit | p.Sort, _: Context) -> p.Operator | None:
    """Returns the new operator for a sort, or for the limit above it, or None if the rule does not apply."""
    above: list[Any] = []
    node: Any = operator
    while isinstance(node, p.Limit | p.Skip | p.Projection):
        above.append(node)
        node = node.input
    split = _split_projection(node) if isinstance(node, p.Sort) else None
    if split is None:
        return None
    below, late = split
    while above and isinstance(above[-1], p.Skip):
        below = msgspec.structs.replace(above.pop(), input=below)
    return rebuild([*above, late], below)


def _split_projection(sort: p.Sort) -> tuple[p.Operator, p.Projection] | None:
    """Splits the projection below a sort into required and deferrable columns."""
    projection = sort.input
    if sort.limit is None or not isinstance(projection, p.Projection):
        return None
    needed = slots_read(sort.keys)
    columns = list(zip(projection.slots, projection.expressions, strict=True))
    late = [
        (slot, expression)
        for slot, expression in columns
        if slot not in needed and not isinstance(expression, _CHEAP) and not is_volatile(expression)
    ]
    if not late:
        return None
    early = [column for column in columns if column not in late]
    source = projection.input
    if early:
        source = _projection(source, early)
    return msgspec.structs.replace(sort, input=source), _projection(sort, late)


def _projection(source: p.Operator, columns: Sequence[tuple[int, p.Expression]]) -> p.Projection:
    return p.Projection(
        input=source,
        slots=[slot for slot, _ in columns],
        expressions=[expression for _, expression in columns],
    )
