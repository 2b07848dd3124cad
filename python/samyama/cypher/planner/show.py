"""Plans SHOW and TERMINATE: a query or a table supplies the rows, and YIELD, WHERE and RETURN work on them."""

from __future__ import annotations

from typing import Any

from samyama.cypher import ast
from samyama.cypher import plan as p
from samyama.cypher.parser import parse
from samyama.cypher.planner.context import Context
from samyama.cypher.planner.expressions import Lowering
from samyama.cypher.planner.patterns import Patterns
from samyama.cypher.planner.projection import Column
from samyama.cypher.planner.query import Part, plan_inner
from samyama.cypher.privileges import SHOWN as REQUIRED
from samyama.cypher.procedures.shown import KINDS, SHOWN, Shown, split_words
from samyama.cypher.procedures.tables import rows
from samyama.cypher.semantic import analyse_body, scope

__all__ = ["plan_show"]


def plan_show(context: Context, command: ast.Show) -> tuple[p.Operator, list[Column]]:
    words, thing = split_words(command.what)
    selected = [kind for word in words for kind in KINDS.get(word, [])]
    if isinstance(command, ast.ShowAccounts):
        selected, thing = command.kinds, command.thing
    assert thing is not None, "the static pass has looked"
    assert command.yields is not None, "the static pass has looked"
    shown = SHOWN[thing]
    context.require(*REQUIRED.get(thing, ()))
    if shown.static is not None:
        source, found = _table(context, rows(shown.static, context.registry), shown, command)
    else:
        kinds = p.ListLiteral([p.Literal(kind) for kind in selected])
        given: list[p.Expression] = [_names(context, command), kinds]
        source, found = _query(context, shown, given)
    bound: list[Column] = [(variable, found[column], None) for column, variable in command.yields]
    part = Part(context, source, {name: slot for name, slot, _ in bound}, top=True)
    if command.where is not None:
        # Without YIELD, WHERE can use the columns that are shown.
        predicate = Lowering(context, part.names, Patterns).lower(command.where)
        part.source = p.Filter(input=part.source, predicate=predicate)
    for clause in command.tail:
        part.clause(clause)
    if part.columns:
        return part.source, part.columns
    return part.source, [(name, part.names[name], None) for name, _, _ in bound]


def _query(
    context: Context, shown: Shown, arguments: list[p.Expression]
) -> tuple[p.Operator, dict[str, int]]:
    """Returns the operator for the query of a command, and the slots of its columns by name."""
    query = parse(shown.body).body
    assert isinstance(query, ast.Query), "every command has a query or a table"
    analysis = analyse_body(shown.procedure, shown.body, query, context.registry)
    names = {argument.name: context.new_slot() for argument in shown.procedure.arguments}
    source = p.Projection(input=p.Argument(), slots=list(names.values()), expressions=arguments)
    # The query has its own text, positions and types.
    outside = context.text, context.spans, context.analysis
    context.text, context.spans, context.analysis = shown.body, [], analysis
    context.is_in_show = True
    right, columns = plan_inner(context, query, names)
    context.is_in_show = False
    context.text, context.spans, context.analysis = outside
    return p.Apply(input=source, right=right), {
        scope.shown(name): slot for name, slot, _ in columns
    }


def _names(context: Context, command: ast.Show) -> p.Expression:
    """Returns the list of the names after the command."""
    lowering = Lowering(context, {}, Patterns)
    if len(command.names) == 1 and not isinstance(command.names[0], ast.Literal):
        # The expression gives a text or a list of texts. Adding it to an empty list gives a list in
        # both cases.
        one = lowering.lower(command.names[0])
        return p.Binary("add", p.ListLiteral([]), one)
    return p.ListLiteral(lowering.all(command.names))


def _table(
    context: Context, table: list[dict[str, Any]], shown: Shown, command: ast.Show
) -> tuple[p.Operator, dict[str, int]]:
    """Returns the operator that makes constant rows, and the slots of the columns by name."""
    found = {column: context.new_slot() for column in shown.columns}
    asked = {name for name, _ in command.yields} if command.yields else set(shown.columns)
    wanted = [column for column in shown.columns if column in asked]
    row = context.new_slot()
    items = [p.MapLiteral(wanted, [_constant(one[column]) for column in wanted]) for one in table]
    source: p.Operator = p.Unwind(input=p.Argument(), slot=row, list=p.ListLiteral(list(items)))
    return p.Projection(
        input=source,
        slots=[found[column] for column in wanted],
        expressions=[p.Property(p.Slot(row), column) for column in wanted],
    ), found


def _constant(value: Any) -> p.Expression:
    if isinstance(value, dict):
        return p.MapLiteral(list(value), [_constant(item) for item in value.values()])
    if isinstance(value, list):
        return p.ListLiteral([_constant(item) for item in value])
    return p.Literal(value)
