"""The semantic analysis: it checks everything about a statement that can be checked without the graph.

It runs between the parser and the planner, and goes through the clauses once, in order. Its modules:

- ``analyser`` holds the shared state, and ``scope`` the variables that a clause can use.
- ``queries`` checks the order of clauses and UNION, and calls the module for each clause:
  ``patterns``, ``projection``, ``updates``, ``subqueries``, ``composition``, ``procedures``.
  ``commands`` checks SHOW and schema commands.
- ``graphs`` checks where USE appears.
- ``expressions`` resolves variables and checks the type of every operand, with the help of
  ``types``, ``arithmetic`` and ``signatures``, the table of all functions.
- ``aggregation`` checks where aggregates can appear, and what can appear alongside them.

The first error is raised with its position and with the names that the openCypher TCK uses.

The analysis also completes the syntax tree in place, so that the planner has fewer cases.
Afterwards every variable has a name that is unique in the statement, ``*`` is replaced by the
variables it stands for, and calls of procedures have all arguments. An expression in ORDER BY that
is also projected refers to the projected column.

This package evaluates nothing, does not check the types of parameters, and gives no warnings; those
come from ``samyama._cypher.warnings``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.analyser import Analyser, Analysis
from samyama._cypher.semantic.commands import analyse_command
from samyama._cypher.semantic.graphs import find_graphs
from samyama._cypher.semantic.queries import Queries
from samyama._cypher.semantic.scope import Scope
from samyama._cypher.semantic.types import parse

if TYPE_CHECKING:
    from samyama._cypher.procedures import Procedure, Registry

__all__ = ["Analysis", "analyse", "analyse_body"]


def analyse(
    text: str,
    statement: ast.Statement,
    registry: Registry,
    parameters: Mapping[str, str] | None = None,
    composite: str = "",
) -> Analysis:
    """Checks a statement and completes its tree in place.

    ``parameters`` holds the parameters that the client sent, by name. None means that they are not
    known. ``composite`` is the name of the statement's database if that is a composite one.

    Raises: CypherError: the statement is invalid.
    """
    analyser = Analyser(text, registry, parameters)
    queries = Queries(analyser)
    analyser.analysis.graphs = find_graphs(analyser, statement, composite)
    if isinstance(statement.body, ast.Query):
        queries.query(statement.body, Scope(), top=True, needs_end=True)
    else:
        analyse_command(queries, statement.body)
    return analyser.analysis


def analyse_body(procedure: Procedure, text: str, query: ast.Query, registry: Registry) -> Analysis:
    """Checks and completes the body of a Cypher-defined procedure, whose arguments are in scope as variables.

    Raises: CypherError: the body is invalid, does not return the columns of the procedure, or writes although the
    procedure may only read.
    """
    analyser = Analyser(text, registry)
    scope = Scope()
    for argument in procedure.arguments:
        scope.names[argument.name] = analyser.symbol(argument.name, parse(argument.type))
    if not procedure.is_write:
        analyser.no_writes = f"{procedure.name}, whose mode is {procedure.mode},"
    columns = Queries(analyser).query(query, scope, needs_end=True)
    returned = {name for name, _ in columns}
    for column in procedure.column_names:
        if column not in returned:
            message = f"The body of {procedure.name} does not return its column `{column}`"
            analyser.fail(query, e.UNKNOWN_COLUMN, message)
    return analyser.analysis
