"""Checks commands: SHOW with its YIELD, WHERE and RETURN, and the expressions in schema commands."""

from __future__ import annotations

from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import did_you_mean
from samyama._cypher.procedures import tables
from samyama._cypher.procedures.show import SHOW_COMMANDS, ShowCommand
from samyama._cypher.semantic.scope import Scope
from samyama._cypher.semantic.types import ANY
from samyama._cypher.tree import walk

if TYPE_CHECKING:
    from samyama._cypher.semantic.queries import Queries

__all__ = ["analyse_command", "analyse_show"]

#: Administration commands run with full access to ``system``, so no other expressions are allowed.
CONSTANTS = (ast.Literal, ast.Parameter, ast.MapLiteral, ast.ListLiteral)


def analyse_command(queries: Queries, command: ast.Command) -> None:
    if isinstance(command, ast.Show):
        analyse_show(queries, command, Scope())
        return
    if isinstance(command, ast.Administration):
        for node in walk(command):
            if isinstance(node, ast.Expr) and not isinstance(node, CONSTANTS):
                message = "Only literals and parameters are allowed in this command"
                queries.analyser.fail(node, e.UNEXPECTED_SYNTAX, message)
            if isinstance(node, ast.Parameter):
                queries.expressions.value(node, Scope())
        return
    for name in ("options", "name_from"):
        value = getattr(command, name, None)
        if value is not None:
            queries.expressions.value(value, Scope())


def analyse_show(queries: Queries, command: ast.Show, before: Scope) -> Scope:
    definition = SHOW_COMMANDS[command.target]
    scope = before.copy()
    pairs = _yields(queries, command, definition)
    for _, variable in pairs:
        queries.analyser.declare(scope, variable, ANY, command)
    command.yields = [(column, scope.names[variable].name) for column, variable in pairs]
    command.star = False
    with queries.analyser.aggregates("in SHOW"):
        for name in command.names:
            queries.expressions.value(name, before)
    # The WHERE and the ORDER BY of YIELD can also refer to a column by its name before AS.
    renamed = {
        column: scope.names[name] for column, name in pairs if column not in scope.names
    } | before.outer
    if command.where is not None:
        with queries.analyser.aggregates("in WHERE"):
            queries.expressions.predicate(command.where, Scope(scope.names, renamed))
    ended, checked = False, list[ast.Clause]()
    for clause in command.tail:
        if ended:
            message = "No clause can follow RETURN"
            queries.analyser.fail(clause, e.CLAUSE_AFTER_RETURN, message)
        if clause is command.tail[0] and isinstance(clause, ast.Projection) and not clause.items:
            scope.outer = renamed
        if isinstance(clause, ast.Projection) and clause.is_return and clause.star:
            _expand_return_star(clause, [variable for _, variable in pairs], scope)
        scope, _ = queries.clause(clause, queries.projections.group(clause, scope, checked))
        checked.append(clause)
        scope.outer = before.outer
        ended = isinstance(clause, ast.Projection) and clause.is_return
    command.tail = checked
    return scope


def _expand_return_star(clause: ast.Projection, yielded: list[str], scope: Scope) -> None:
    """Expands ``RETURN *``. After SHOW, columns are in YIELD order, not sorted by name."""
    if scope.names.keys() != set(yielded):
        return
    start, explicit_names = clause.start, {item.name for item in clause.items}
    star_items = [
        ast.Item(start, start, ast.Variable(start, start, name), name, True)
        for name in yielded
        if name not in explicit_names
    ]
    clause.items, clause.star = star_items + clause.items, False


def _yields(queries: Queries, command: ast.Show, definition: ShowCommand) -> list[tuple[str, str]]:
    """Returns the columns to show and their variables. Without YIELD only the first columns are shown."""
    known = tables.columns(definition, queries.analyser.registry)
    if command.yields:
        pairs = command.yields
    else:
        columns = known if command.star else known[: definition.default]
        pairs = [(column, column) for column in columns]
    for column, _ in pairs:
        if column not in known:
            hint = did_you_mean(column, known)
            message = (
                f"SHOW {command.what} has no column `{column}`; it has {', '.join(known)}{hint}"
            )
            queries.analyser.fail(command, e.UNKNOWN_COLUMN, message)
    return pairs
