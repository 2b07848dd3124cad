"""Do not collect the unused group variables of a quantified path pattern.

In ``(a) ((c)-[:R]->(d)){1,3} (b)``, the variables ``c`` and ``d`` are lists outside the pattern. People often write
such names and never use them. If no list remains, a pattern of a single relationship becomes a variable-length path, as
with ``plain_repeat``. That search reads the relationships of a node one by one, so LIMIT stops it early.

The pattern keeps its operator if a condition reads one of its nodes.
"""

from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.planner.slots import slot_uses, slots_read
from samyama._cypher.planner.trees import conjunction, transform_plan, walk_plan

__all__ = ["apply"]


def apply(root: p.ProduceResults) -> p.ProduceResults:
    """Returns the plan of a whole statement without such lists."""
    unused = _unused_lists(root)

    def without_unused(part: Any) -> Any:
        if field := _passing_field(part):
            passed = [slot for slot in getattr(part, field) if slot not in unused]
            return replace(part, **{field: passed})
        if not isinstance(part, p.Repeat) or unused.isdisjoint(part.groups):
            return part
        pairs = zip(part.groups, part.inner, strict=True)
        used_groups = {group: inner for group, inner in pairs if group not in unused}
        repeat = replace(part, groups=list(used_groups), inner=list(used_groups.values()))
        return (
            repeat if used_groups or repeat.mode != "trail" else _variable_length(repeat) or repeat
        )

    result: p.ProduceResults = transform_plan(root, without_unused) if unused else root
    return result


def _unused_lists(root: p.ProduceResults) -> set[int]:
    """Returns the slots of lists that are written or forwarded, but never read."""
    groups: list[int] = []
    passed: list[int] = []
    for part in walk_plan(root):
        if isinstance(part, p.Repeat):
            groups += part.groups
        elif field := _passing_field(part):
            passed += getattr(part, field)
    if not groups:
        return set()
    uses = slot_uses(root)
    uses.subtract(groups + passed)
    return {slot for slot in groups if uses[slot] == 0}


def _passing_field(part: Any) -> str | None:
    """Returns the field in which an operator lists the slots that it passes on from its right side."""
    if isinstance(part, p.OptionalApply):
        return "slots"
    return "right_slots" if hasattr(part, "right_slots") else None


def _variable_length(repeat: p.Repeat) -> p.VarLengthExpand | None:
    """Returns the same search as a variable-length path, or None if a repetition is more than one relationship."""
    step = repeat.body
    conditions: list[p.Expression] = []
    while isinstance(step, p.Filter):
        conditions.insert(0, step.predicate)
        step = step.input
    if not isinstance(step, p.Expand) or not isinstance(step.input, p.Argument) or step.into:
        return None
    ends = (step.from_, step.to)
    if ends != (repeat.inner_start, repeat.inner_end) or slots_read(conditions) & {*ends}:
        return None
    return p.VarLengthExpand(
        input=repeat.input,
        from_=repeat.from_,
        relationships=repeat.relationships,
        to=repeat.to,
        types=step.types,
        direction=step.direction,
        min=repeat.min,
        max=repeat.max,
        into=repeat.into,
        exclude=step.exclude,
        hop=step.relationship if conditions else None,
        predicate=conjunction(conditions),
    )
