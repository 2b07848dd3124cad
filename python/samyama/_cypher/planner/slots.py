"""Determines which slots an operator or expression reads and writes.

``slots_read`` can return too many slots but never too few. The rules use it to prove that a slot is
*not* needed.
"""

from collections import Counter
from typing import Any

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.trees import walk_plan
from samyama._cypher.semantic.signatures import VOLATILE_FUNCTIONS

__all__ = [
    "FIRST_COLUMN_PROCEDURE",
    "is_volatile_call",
    "is_volatile",
    "slot_uses",
    "slots_read",
    "slots_written",
]

#: The procedure that runs the query of ``apoc.cypher.runFirstColumnMany``. That query may call rand().
FIRST_COLUMN_PROCEDURE = "engine.firstColumn"
_VOLATILE = VOLATILE_FUNCTIONS | {FIRST_COLUMN_PROCEDURE}
#: Fields of the plan that hold an integer which is not a slot.
_NUMBERS = ("min", "max", "value", "index")
#: Fields that name a slot which the operator writes. ``to`` is included even if the operator only
#: compares it (``into``).
_WRITES = ("slot", "relationship", "relationships", "start", "end", "to")
#: Fields that list slots which the operator writes.
_LISTS = ("slots", "key_slots", "right_slots", "yield_slots", "position_slots", "groups")


def slots_read(value: Any) -> set[int]:
    """Returns every slot that occurs in a value, in the operators below it and in the expressions inside it."""
    _collect(value, found := list[int]())
    return set(found)


def slot_uses(value: Any) -> Counter[int]:
    """Returns how often each slot of ``slots_read`` occurs."""
    _collect(value, found := list[int]())
    return Counter(found)


def _collect(value: Any, found: list[int]) -> None:
    if isinstance(value, list | tuple):
        for item in value:
            if isinstance(item, int) and not isinstance(item, bool):
                found.append(item)
            else:
                _collect(item, found)
    elif hasattr(value, "__struct_fields__"):
        for name in value.__struct_fields__:
            item = getattr(value, name)
            if isinstance(item, int) and not isinstance(item, bool):
                if name not in _NUMBERS:
                    found.append(item)
            # The numbers in the text of a RunOnGraph stand for literals.
            elif name != "text" and not isinstance(item, str | float):
                _collect(item, found)


def slots_written(operator: Any) -> set[int]:
    """Returns the slots that an operator and all operators below it write."""
    found: set[int] = set()
    _collect_written(operator, found)
    return found


def _collect_written(operator: Any, found: set[int]) -> None:
    for name in _WRITES:
        slot = getattr(operator, name, None)
        if isinstance(slot, int):
            found.add(slot)
    for name in _LISTS:
        slots = getattr(operator, name, None)
        if isinstance(slots, list):
            found.update(slots)
    for item in (*getattr(operator, "aggregates", ()), *getattr(operator, "nodes", ())):
        found.add(item.slot)
    for name in ("input", "right", "body"):
        child = getattr(operator, name, None)
        if isinstance(child, p.Operator_):
            _collect_written(child, found)
    for child in (*getattr(operator, "inputs", ()), *getattr(operator, "segments", ())):
        _collect_written(child, found)
    created = getattr(operator, "relationships", None)
    if isinstance(created, list):
        found.update(relationship.slot for relationship in created)


def is_volatile_call(node: ast.Node) -> bool:
    """Returns whether a syntax tree node calls a volatile function."""
    return isinstance(node, ast.Call) and node.name.lower() in VOLATILE_FUNCTIONS


def is_volatile(value: Any) -> bool:
    """Returns whether an expression gives a new value at each evaluation, as rand() and the catalog of GDS do."""
    calls = (part for part in walk_plan(value) if isinstance(part, p.Function | p.ProcedureCall))
    return any(call.name in _VOLATILE or call.name.startswith("gds.") for call in calls)
