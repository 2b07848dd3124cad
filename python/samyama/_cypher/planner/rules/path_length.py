"""Do not build a named path if only its length is used.

Building a path takes linear time, so ``max(length(p))`` along a chain would be quadratic. The slot of the path gets its
length instead. A list that only ``size()`` reads is not reversed either.

The rule does not apply if anything else uses the path, or if it has a fixed length.
"""

from collections import Counter
from functools import reduce
from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.planner.slots import slot_uses
from samyama._cypher.planner.trees import transform_plan, walk_plan

__all__ = ["apply"]


def apply(root: p.ProduceResults) -> p.ProduceResults:
    """Returns the plan of a whole statement with lengths instead of such paths."""
    parts = list(walk_plan(root))
    lists = {
        node.relationships
        for node in parts
        if isinstance(node, p.VarLengthExpand | p.Repeat | p.ShortestPath)
        or (isinstance(node, p.PathSegment) and node.is_list)
    }
    lists |= {
        node.relationship
        for node in parts
        if isinstance(node, p.BoundRelationships) and node.is_list
    }
    uses = _other_uses(root)
    paths = {
        node.slots[0]
        for node in parts
        if lists & set(_path_parts(node)) and uses[node.slots[0]] == 1
    }

    def use_length(part: Any) -> Any:
        if (slot := _measured_slot(part)) is not None and slot in paths:
            return p.Slot(slot)
        if (slots := _path_parts(part)) and part.slots[0] in paths:
            lengths: list[p.Expression] = [
                p.Function("size", [p.Slot(slot)]) if slot in lists else p.Literal(1)
                for slot in slots[1::2]
            ]
            return replace(part, expressions=[reduce(lambda a, b: p.Binary("add", a, b), lengths)])
        return part

    def drop_reverse(part: Any) -> Any:
        match part:
            # The search writes the slot, and the projection reads and writes it.
            case p.Projection(
                slots=[slot],
                expressions=[p.Function(name="reverse", arguments=[p.Slot(slot=same)])],
            ) if slot == same and uses[slot] == 3:
                return part.input
        return part

    if paths:
        root = transform_plan(root, use_length)
        uses = _other_uses(root)
    return (
        transform_plan(root, drop_reverse)
        if any(drop_reverse(node) is not node for node in parts)
        else root
    )


def _path_parts(part: Any) -> list[int]:
    match part:
        case p.Projection(expressions=[p.PathBuild(slots=slots)]):
            return slots
    return []


def _measured_slot(part: Any) -> int | None:
    match part:
        case (
            p.Function(name="length" | "size", arguments=[p.Slot(slot=slot)])
            | p.Function(
                name="size",
                arguments=[p.Function(name="relationships", arguments=[p.Slot(slot=slot)])],
            )
        ):
            return slot
    return None


def _other_uses(root: p.Operator) -> Counter[int]:
    """Counts the uses of each slot, except those that only take its length or forward it."""
    uses = slot_uses(root)
    for part in walk_plan(root):
        if (slot := _measured_slot(part)) is not None:
            uses[slot] -= 1
        uses.subtract(
            part.slots if isinstance(part, p.OptionalApply) else getattr(part, "right_slots", ())
        )
    return uses
