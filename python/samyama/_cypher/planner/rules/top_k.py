"""Keep only the required rows while sorting, if a LIMIT follows an ORDER BY.

This is correct because the sort is stable: its first k rows are the same whether it sorts
everything or keeps only k rows. SKIP adds to k.

Projections between the sort and the limit return one row for each input row, so the rule also applies across them, as
in ``WITH n ORDER BY n.x RETURN n.name LIMIT 3``. Nothing moves in the plan; the sort only gains a limit. A limit
directly above its sort is removed.

The rule does not apply if rows can be dropped or repeated in between, as by a WHERE or MATCH after the ORDER BY. It
also does not apply to a sort that already has a limit.
"""

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.trees import rebuild

__all__ = ["apply"]


def apply(limit: p.Limit, _: Context) -> p.Operator | None:
    """Returns the new operator for a limit, or None if the rule does not apply."""
    count = limit.count
    above: list[p.Skip | p.Projection] = []
    operator = limit.input
    while isinstance(operator, p.Skip | p.Projection):
        if isinstance(operator, p.Skip):
            count = p.Binary("add", count, operator.count)
        above.append(operator)
        operator = operator.input
    if not isinstance(operator, p.Sort) or operator.limit is not None:
        return None
    sort = msgspec.structs.replace(operator, limit=count)
    return rebuild([limit, *above], sort) if above else sort
