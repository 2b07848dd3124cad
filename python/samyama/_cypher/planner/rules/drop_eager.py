"""Remove an Eager if nothing on one side of it can see or overwrite what the other side writes.

The planner puts an Eager between a clause that reads and one that writes, in either order (CIP2015-10-27). That is
correct but often not needed. ``MATCH (a:A) SET a.seen = true`` reads labels and writes a property, so rows can be
streamed.

The rule divides the plan into *segments*. A segment is a pipeline of streaming operators. It ends at an operator that
reads all its input before it returns a row: Eager, Aggregation, Sort or Delete. An Eager is removed if the footprints
of the segments below and above it do not conflict. Then the two become one segment.

A deletion reads all its input anyway, so it needs no Eager below it. The right side of an Apply is its own segment. The
operators around the Apply are compared with everything inside it.

The rule keeps the Eager if a footprint is not known, as for procedures, and for dynamic properties and labels.
"""

from typing import Any

import msgspec

from samyama._cypher import plan as p
from samyama._cypher.planner.footprint import Footprint, conflict, own_footprint

__all__ = ["apply"]

#: Blocking operators, which consume all input before returning a row.
_BARRIERS = (p.Eager, p.Aggregation, p.Sort, p.Delete)


def apply(root: Any) -> Any:
    """Removes unnecessary Eagers from a write plan."""
    return _visit(root, Footprint())


def _visit(operator: Any, above: Footprint) -> Any:
    """Removes unnecessary Eagers from this subtree.

    ``above`` is the footprint of the operators above this one that belong to the same segment.
    """
    if isinstance(operator, p.Argument):
        return operator
    if isinstance(operator, p.Eager):
        if not conflict(_segment(operator.input), above):
            return _visit(operator.input, above)
        below = _visit(operator.input, Footprint())
        return operator if below is operator.input else p.Eager(input=below)
    changes: dict[str, Any] = {}
    if isinstance(operator, p.Union):
        inputs = [_visit(child, above) for child in operator.inputs]
        return msgspec.structs.replace(operator, inputs=inputs)
    for name in ("right", "body"):
        child = getattr(operator, name, None)
        if child is not None:
            new = _visit(child, Footprint())
            if new is not child:
                changes[name] = new
    below = _visit(operator.input, _downstream_footprint(operator, above))
    if below is not operator.input:
        changes["input"] = below
    return msgspec.structs.replace(operator, **changes) if changes else operator


def _downstream_footprint(operator: Any, above: Footprint) -> Footprint:
    """Returns the footprint of everything above the input of this operator that belongs to the input's segment."""
    if isinstance(operator, p.Delete):
        targets = Footprint()
        for target in operator.targets:
            targets.add(own_footprint(p.Filter(input=p.Argument(), predicate=target)))
        return targets
    downstream = own_footprint(operator)
    if not isinstance(operator, _BARRIERS):
        downstream.add(above)
    return downstream


def _segment(operator: Any) -> Footprint:
    """Returns the footprint of this operator and the ones below it, down to the end of the segment."""
    found = Footprint()
    while not isinstance(operator, (*_BARRIERS, p.Argument)):
        found.add(own_footprint(operator))
        if isinstance(operator, p.Union):
            # The footprint of a union includes everything below it.
            break
        operator = operator.input
    return found
