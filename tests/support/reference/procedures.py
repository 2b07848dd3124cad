"""CALL of a procedure that a test has defined (TCK clauses/call; its README, "Procedures").

A procedure is a table: a call gives the outputs of the rows whose inputs equal the arguments, null matching null.
"""

from typing import Any

from tests.support.reference.context import Context, Env, Procedure
from tests.support.reference.equivalence import equivalence_key
from tests.support.reference.errors import fail_static
from tests.support.reference.expressions import evaluate, holds
from tests.support.reference.kinds import is_integer
from tests.support.reference.table import Table

from samyama._cypher import ast

__all__ = ["call_procedure", "find", "yielded_columns"]


def find(context: Context, name: str) -> Procedure:
    if name not in context.procedures:
        fail_static("ProcedureNotFound", name, "ProcedureError")
    return context.procedures[name]


def yielded_columns(
    clause: ast.ProcedureCall, procedure: Procedure, *, standalone: bool
) -> list[tuple[str, str]]:
    """(column, variable) of each output that the query sees."""
    if clause.star or (clause.yields is None and standalone):
        return [(name, name) for name, _ in procedure.outputs]
    return clause.yields or []


def _arguments(
    context: Context, clause: ast.ProcedureCall, procedure: Procedure, env: Env
) -> list[Any]:
    if clause.arguments is None:
        values = []
        for name, _ in procedure.inputs:
            if name not in context.parameters:
                fail_static("MissingParameter", name, "ParameterMissing")
            values.append(context.parameters[name])
    else:
        values = [evaluate(context, argument, env) for argument in clause.arguments]
    types = [kind.rstrip("?") for _, kind in procedure.inputs]
    return [
        float(value) if is_integer(value) and kind in ("FLOAT", "NUMBER") else value
        for value, kind in zip(values, types, strict=True)
    ]


def call_procedure(
    context: Context, clause: ast.ProcedureCall, table: Table, *, standalone: bool
) -> Table:
    procedure = find(context, clause.name)
    columns = yielded_columns(clause, procedure, standalone=standalone)
    output_names = [name for name, _ in procedure.outputs]
    width = len(procedure.inputs)

    def expand(env: Env) -> list[Env]:
        expected = [equivalence_key(v) for v in _arguments(context, clause, procedure, env)]
        if not procedure.outputs:
            return [env]
        rows = []
        for line in procedure.rows:
            if [equivalence_key(value) for value in line[:width]] == expected:
                outputs = line[width:]
                new = {
                    variable: outputs[output_names.index(column)] for column, variable in columns
                }
                rows.append({**env, **new})
        return [row for row in rows if holds(context, clause.where, row)]

    return table.flat_map([variable for _, variable in columns], expand)
