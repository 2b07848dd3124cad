"""Inline a subquery at the start of a read-only statement, removing its Apply.

In ``CALL () { MATCH (n) RETURN n.x AS x, count(*) AS c } RETURN max(c)`` the subquery runs once, so the
Apply does nothing. But a subquery that groups or sorts runs row by row below an Apply, and in chunks
on several cores without one.

The rule does not apply to a statement that writes, or to a subquery that follows another clause.
"""

from typing import Any

from samyama._cypher import plan as p
from samyama._cypher.planner.trees import rebuild

__all__ = ["apply"]


def apply(source: p.Operator) -> p.Operator:
    """Returns the plan of a whole statement without that Apply."""
    above: list[Any] = []
    operator: Any = source
    while hasattr(operator, "input"):
        above.append(operator)
        operator = operator.input
    if not (isinstance(operator, p.Argument) and above and isinstance(above[-1], p.Apply)):
        return source
    return rebuild(above[:-1], apply(above[-1].right))
