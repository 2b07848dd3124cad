"""Batch the calls of a user-defined function, because each call costs a message to its process.

The call moves out of its expression into a separate operator, which reads rows ahead.

The rule does not apply where that could call the function for a row that the query does not need:

- in a part of an expression that is evaluated only for some rows, such as a branch of CASE,
- below a LIMIT, and in subqueries, which may end before their input.

Nor does it apply to a plan that drops a GDS projection, whose rows may take turns using one name.
"""

from typing import Any

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.planner.gds import is_drop
from samyama._cypher.planner.trees import walk_plan

__all__ = ["apply"]

#: The fields of each expression that are evaluated unconditionally.
_EVALUATED: dict[type, tuple[str, ...]] = {
    p.Function: ("arguments",),
    p.Unary: ("operand",),
    p.Binary: ("left", "right"),
    p.Comparison: ("operands",),
    p.Property: ("entity",),
    p.Index: ("container", "index"),
    p.ListLiteral: ("items",),
    p.MapLiteral: ("values",),
    p.Aggregate: ("arguments",),
}
#: The same for each operator.
_OPERANDS: dict[type, tuple[str, ...]] = {
    p.Filter: ("predicate",),
    p.Projection: ("expressions",),
    p.Aggregation: ("keys", "aggregates"),
    p.Unwind: ("list",),
}


def apply(source: p.Operator) -> p.Operator:
    if any(isinstance(part, p.ProcedureCall) and is_drop(part.name) for part in walk_plan(source)):
        return source
    result: p.Operator = _rewrite(source, may_stop_early=False)
    return result


def _rewrite(operator: Any, *, may_stop_early: bool) -> Any:
    """``may_stop_early`` means that the operators above may not read all rows."""
    if isinstance(operator, p.Union):
        return replace(
            operator,
            inputs=[_rewrite(branch, may_stop_early=may_stop_early) for branch in operator.inputs],
        )
    if not hasattr(operator, "input"):
        return operator
    if isinstance(operator, p.Aggregation | p.Eager):
        may_stop_early = False
    elif isinstance(operator, p.Sort):
        may_stop_early = bool(operator.presorted)
    may_stop_early |= isinstance(operator, p.Limit)
    operator = replace(operator, input=_rewrite(operator.input, may_stop_early=may_stop_early))
    if may_stop_early:
        return operator
    match operator:
        case p.Filter(input=source, predicate=p.And(operands=conditions)):
            # Each condition is tested only for the rows that pass those before it.
            has_call = False
            for condition in conditions:
                below, source = source, _with_calls_below(p.Filter(source, condition))
                has_call |= source.input is not below
            return source if has_call else operator
        case _:
            return _with_calls_below(operator)


def _with_calls_below(operator: Any) -> Any:
    source = operator.input

    def without_calls(value: Any, fields: dict[type, tuple[str, ...]] = _EVALUATED) -> Any:
        nonlocal source
        match value:
            case list():
                return [without_calls(item) for item in value]
            case p.Index(container=p.Subplan(input=p.ProcedureCall(is_function=True) as call)):
                arguments = without_calls(call.arguments)
                source = replace(call, input=source, arguments=arguments)
                return p.Slot(call.yield_slots[0])
            case p.Function(name="coalesce") | p.Comparison(operands=[_, _, _, *_]):
                return value
            case _:
                names = fields.get(type(value), ())
                return replace(
                    value, **{name: without_calls(getattr(value, name)) for name in names}
                )

    return replace(without_calls(operator, _OPERANDS), input=source)
