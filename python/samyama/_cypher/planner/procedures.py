"""Plans a procedure CALL from the procedure's declaration."""

from __future__ import annotations

from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.patterns import Patterns

if TYPE_CHECKING:
    from samyama._cypher.planner.projection import Column
    from samyama._cypher.procedures import Procedure

__all__ = ["is_write", "plan_call"]


def is_write(context: Context, clause: ast.Clause) -> bool:
    """Returns whether the clause calls a procedure that writes."""
    return isinstance(clause, ast.ProcedureCall) and _find(context, clause).is_write


def _find(context: Context, clause: ast.ProcedureCall) -> Procedure:
    procedure = context.registry.find(clause.name)
    assert procedure is not None, "resolved by semantic analysis"
    return procedure


def plan_call(
    context: Context, source: p.Operator, names: Names, clause: ast.ProcedureCall
) -> tuple[p.Operator, Names, list[Column]]:
    """Plans a call. Returns the operator, the slots of all variables after the clause, and the requested columns."""
    if not clause.optional:
        return _plan_call(context, source, names, clause)
    right, after, bound = _plan_call(context, p.Argument(), names, clause)
    slots = [slot for _, slot, _ in bound]
    return p.OptionalApply(input=source, right=right, slots=slots), after, bound


def _plan_call(
    context: Context, source: p.Operator, names: Names, clause: ast.ProcedureCall
) -> tuple[p.Operator, Names, list[Column]]:
    procedure = _find(context, clause)
    context.require("execute", name=procedure.name)
    context.require(*procedure.privileges)
    assert clause.arguments is not None, "semantic analysis completes calls"
    assert clause.yields is not None, "semantic analysis completes calls"
    arguments = Lowering(context, names, Patterns).all(clause.arguments)
    if procedure.commits and (clause is not context.committing_call or context.catalog.composite):
        where = (
            "outside subqueries, in a statement without UNION, on a database that is not composite"
        )
        context.not_supported(
            clause, f"{procedure.name} commits transactions, so it must be {where}"
        )
    context.writes |= procedure.is_write and not procedure.commits
    context.has_external_call |= not procedure.is_deterministic
    bound: list[Column] = [(variable, context.new_slot(), None) for _, variable in clause.yields]
    source = p.ProcedureCall(
        input=source,
        name=procedure.name,
        arguments=arguments,
        yield_columns=[column for column, _ in clause.yields],
        yield_slots=[slot for _, slot, _ in bound],
    )
    names = names | {variable: slot for variable, slot, _ in bound}
    if clause.where is not None:
        predicate = Lowering(context, names, Patterns).lower(clause.where)
        source = p.Filter(input=source, predicate=predicate)
    return source, names, bound
