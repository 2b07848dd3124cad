"""Plans SHOW and TERMINATE: a procedure or a table supplies the rows, and YIELD, WHERE and RETURN work on them."""

from typing import Any

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.procedures.show import SHOW_COMMANDS, SYSTEM_COMMANDS
from samyama._cypher.procedures.tables import rows

__all__ = ["is_transaction_command", "plan_show"]


def is_transaction_command(command: ast.Show) -> bool:
    return SHOW_COMMANDS[command.target].source in ("transactions", "terminate")


def plan_show(
    context: Context, source: p.Operator, names: Names, command: ast.Show
) -> tuple[p.Operator, Names]:
    """Plans the command up to its WHERE. Also returns the slots of all variables."""
    assert command.yields is not None, "checked by semantic analysis"
    definition = SHOW_COMMANDS[command.target]
    context.require(*definition.requires)
    context.reads_system |= command.target in SYSTEM_COMMANDS
    context.shows_transactions |= is_transaction_command(command)
    context.has_external_call = True
    found = {column: context.new_slot() for column in dict(command.yields)}
    if definition.source in ("functions", "procedures"):
        source = _table(context, source, command, found)
    else:
        source = p.ProcedureCall(
            input=source,
            name=f"show.{definition.source}",
            arguments=[
                _names(Lowering(context, names, Patterns), command),
                _constant([*command.kinds, *definition.kinds]),
            ],
            yield_columns=list(found),
            yield_slots=list(found.values()),
        )
    names = names | {variable: found[column] for column, variable in command.yields}
    if command.where is not None:
        # Without YIELD, WHERE can use the columns that are shown.
        source = p.Filter(
            input=source, predicate=Lowering(context, names, Patterns).lower(command.where)
        )
    return source, names


def _names(lowering: Lowering, command: ast.Show) -> p.Expression:
    """Returns the list of the names after the command."""
    if len(command.names) == 1 and not isinstance(command.names[0], ast.Literal):
        # The expression is a string or a list of strings; adding it to an empty list gives a list either way. Null
        # becomes a name that matches nothing.
        value = lowering.lower(command.names[0])
        return p.Binary("add", p.ListLiteral([]), p.Function("coalesce", [value, p.Literal("")]))
    return p.ListLiteral(lowering.all(command.names))


def _table(
    context: Context, source: p.Operator, command: ast.Show, found: dict[str, int]
) -> p.Operator:
    """Returns the operator that writes the constant rows of functions or procedures into the slots of their columns."""
    required, row = list(dict.fromkeys([*found, "name"])), context.new_slot()
    table = rows(SHOW_COMMANDS[command.target].source, context.registry)
    if "BUILT" in command.kinds or "DEFINED" in command.kinds:
        table = [entry for entry in table if entry["isBuiltIn"] == ("BUILT" in command.kinds)]
    items = [
        p.MapLiteral(required, [_constant(entry[column]) for column in required]) for entry in table
    ]
    source = p.Unwind(input=source, slot=row, list=p.ListLiteral(list(items)))
    if "EXECUTABLE" in command.kinds:
        source = p.ProcedureCall(
            input=source,
            name="engine.ifExecutable",
            arguments=[p.Literal(command.target), p.Property(p.Slot(row), "name")],
            yield_columns=["name"],
            yield_slots=[context.new_slot()],
        )
    return p.Projection(
        input=source,
        slots=list(found.values()),
        expressions=[p.Property(p.Slot(row), column) for column in found],
    )


def _constant(value: Any) -> p.Expression:
    if isinstance(value, dict):
        return p.MapLiteral(list(value), [_constant(item) for item in value.values()])
    if isinstance(value, list):
        return p.ListLiteral([_constant(item) for item in value])
    return p.Literal(value)
