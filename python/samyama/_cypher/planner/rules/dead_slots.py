"""Drop values that no later operator reads from buffered rows.

In ``LOAD CSV FROM $url AS line WITH line[0] AS id ORDER BY id ...`` the sort then keeps the ids and not the lines. This
is correct for slots that occur only in the operator and below it, because the operator reads all its input before it
returns a row.

The rule does not apply to a sort with a limit, which keeps few rows.
"""

from collections import Counter
from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.planner.slots import slot_uses

__all__ = ["apply"]


def apply(root: p.ProduceResults) -> p.ProduceResults:
    """Returns the plan of a whole statement with the dead slots of each Eager, Sort and Delete."""
    if not _has_barrier(root):
        return root
    result: p.ProduceResults = _mark_dead_slots(root, slot_uses(root))[0]
    return result


def _buffers_rows(operator: Any) -> bool:
    return isinstance(operator, p.Eager | p.Delete) or (
        isinstance(operator, p.Sort) and not operator.limit
    )


def _has_barrier(operator: Any) -> bool:
    children = [getattr(operator, name) for name in ("input", "right") if hasattr(operator, name)]
    return _buffers_rows(operator) or any(
        map(_has_barrier, [*children, *getattr(operator, "inputs", ())])
    )


def _mark_dead_slots(operator: Any, total_uses: Counter[int]) -> tuple[Any, Counter[int]]:
    """Returns the operator with its dead slots, and how often each slot occurs in it and below it."""
    if isinstance(operator, p.Union):
        return replace(
            operator, inputs=[_mark_dead_slots(branch, total_uses)[0] for branch in operator.inputs]
        ), slot_uses(operator)
    if not hasattr(operator, "input"):
        return operator, slot_uses(operator)
    below, uses = _mark_dead_slots(operator.input, total_uses)
    uses.update(slot_uses(replace(operator, input=None)))
    operator = replace(operator, input=below)
    if hasattr(operator, "right"):
        operator = replace(operator, right=_mark_dead_slots(operator.right, total_uses)[0])
    if _buffers_rows(operator):
        operator = replace(
            operator, dead=sorted(slot for slot in uses if uses[slot] == total_uses[slot])
        )
    return operator, uses
