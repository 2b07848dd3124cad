"""Materialize a part of a MATCH if it does not depend on the rows that it is combined with.

Without the rule, ``MATCH (a:A {x: 1}), (b:B {y: 2})`` searches for the nodes of ``b`` again for each
``a``. With it, they are searched for once.

This is correct because the part uses no slot of the rows before it, so it gives the same rows each time. The executor
reads it when the first of those rows arrives. Earlier writes are complete by then (see ``hash_join``), and a later
clause that could change the part waits for all rows.

The rule does not apply

- to a part that returns about as many rows as it scans, because reading them from memory is not faster,
- to the parts that ``hash_join`` cannot read on their own either,
- if an index seek for each row is cheaper,
- if more than ``ROWS_MAX`` rows would be kept.
"""

from samyama._cypher.planner.rules.hash_join import BUILD_COST, ROWS_MAX, ROWS_MIN

__all__ = ["is_cheaper"]


def is_cheaper(rows: float, nested: float, right_cost: float, right_rows: float) -> bool:
    """Returns whether it is cheaper to materialize the part. Arguments are as for ``hash_join.is_cheaper``."""
    if rows < 2 or rows * nested < ROWS_MIN or right_rows > ROWS_MAX:
        return False
    return rows * nested > right_cost + BUILD_COST * right_rows + rows * right_rows
