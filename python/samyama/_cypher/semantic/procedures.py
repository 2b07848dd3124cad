"""Checks CALL: whether the procedure exists and accepts the arguments, and which variables its columns become.

Afterwards the call is complete: it has all arguments, and its YIELD names every column that is
used.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import did_you_mean
from samyama._cypher.parser import parse_expression
from samyama._cypher.parser.expressions import PROCEDURE_ARGUMENT
from samyama._cypher.replacements import replacement_hint
from samyama._cypher.semantic.projection import Column
from samyama._cypher.semantic.scope import Scope
from samyama._cypher.semantic.types import ANY, FLOAT, Type, accepted_type, is_compatible, parse

if TYPE_CHECKING:
    from samyama._cypher.procedures.signature import Field, Procedure
    from samyama._cypher.semantic.queries import Queries

__all__ = ["Calls"]


class Calls:
    def __init__(self, queries: Queries) -> None:
        self.queries, self.analyser = queries, queries.analyser

    def call(
        self, clause: ast.ProcedureCall, scope: Scope, *, is_standalone: bool
    ) -> tuple[Scope, list[Column]]:
        """Checks a call. Returns the scope after the clause and the columns.

        ``is_standalone`` means that the call is the whole statement.
        """
        procedure = self._find(clause)
        if procedure.is_write and self.analyser.no_writes:
            message = f"{self.analyser.no_writes} cannot contain updating clauses"
            self.analyser.fail(clause, e.WRITE_IN_EXPRESSION, message)
        self._arguments(clause, procedure, scope, is_standalone=is_standalone)
        yields = self._yields(clause, procedure, is_standalone=is_standalone)
        types = {column.name: column.type for column in procedure.columns}
        scope = scope.copy()
        columns: list[Column] = []
        for column, variable in yields:
            if column not in types:
                hint = did_you_mean(column, types)
                message = f"{procedure.name} has no column `{column}`{hint}"
                self.analyser.fail(clause, e.UNKNOWN_COLUMN, message)
            symbol = self.analyser.declare(scope, variable, parse(types[column]), clause)
            columns.append((variable, symbol))
        clause.yields = [
            (column, symbol.name) for (column, _), (_, symbol) in zip(yields, columns, strict=True)
        ]
        clause.star = False
        if clause.where is not None:
            if is_standalone:
                message = "A standalone CALL cannot have WHERE; add RETURN after it"
                self.analyser.fail(clause, e.NO_END, message)
            self.queries.expressions.where(clause.where, scope)
        return scope, columns

    def _find(self, clause: ast.ProcedureCall) -> Procedure:
        procedure = self.analyser.registry.find(clause.name)
        if procedure is None:
            hint = replacement_hint(clause.name) or did_you_mean(
                clause.name, self.analyser.registry.names()
            )
            message = (
                f"There is no procedure with the name `{clause.name}` registered for this database"
                f" instance{hint}"
            )
            self.analyser.fail(clause, e.PROCEDURE_NOT_FOUND, message)
        return procedure

    def _arguments(
        self, clause: ast.ProcedureCall, procedure: Procedure, scope: Scope, *, is_standalone: bool
    ) -> None:
        if clause.arguments is None:
            clause.arguments = self._implicit_arguments(
                clause, procedure, is_standalone=is_standalone
            )
        arguments = clause.arguments
        min_arity, max_arity = procedure.required, len(procedure.arguments)
        with self.analyser.aggregates("as the argument of a procedure; use WITH first"):
            types = [self.queries.expressions.value(argument, scope) for argument in arguments]
        if not min_arity <= len(arguments) <= max_arity:
            expected = f"{max_arity}" if min_arity == max_arity else f"{min_arity} to {max_arity}"
            noun = "argument" if expected == "1" else "arguments"
            message = f"{procedure.name} takes {expected} {noun}, got {len(arguments)}: {procedure.signature}"
            self.analyser.fail(clause, e.WRONG_ARGUMENT_COUNT, message)
        checked: list[ast.Expr] = []
        for node, found, argument in zip(arguments, types, procedure.arguments, strict=False):
            checked.append(self._check_argument(node, found, argument, procedure))
        clause.arguments = checked
        for argument in procedure.arguments[len(arguments) :]:
            assert argument.default is not None, "an optional argument has a default"
            clause.arguments.append(parse_expression(argument.default))

    def _check_argument(
        self, node: ast.Expr, found: Type, argument: Field, procedure: Procedure
    ) -> ast.Expr:
        """Checks the type of an argument, and returns it.

        Unless the type is known to match, the result is a call that checks the value at run time.
        """
        accepted = accepted_type(argument.type)
        if not is_compatible(found, accepted):
            message = (
                f"Type mismatch: {procedure.name} expected {accepted} for `{argument.name}`"
                f" but was {found}"
            )
            self.analyser.fail(node, e.WRONG_TYPE, message)
        expected = parse(argument.type)
        if accepted == ANY or (found == expected and expected.element is None):
            return node
        # An integer is converted if a float is required. Integers in a list are not converted.
        checked_type = expected if expected == FLOAT else accepted
        words = [checked_type.written, procedure.name, argument.name]
        literals: list[ast.Expr] = [ast.Literal(node.start, node.end, word) for word in words]
        return ast.Call(node.start, node.end, PROCEDURE_ARGUMENT, [node, *literals])

    def _implicit_arguments(
        self, clause: ast.ProcedureCall, procedure: Procedure, *, is_standalone: bool
    ) -> list[ast.Expr]:
        """Returns the arguments of a call without parentheses: the parameters with the same names."""
        if not is_standalone or clause.yields is not None:
            message = "A procedure call inside a query needs its arguments in parentheses"
            self.analyser.fail(clause, e.NO_PARENTHESES, message)
        known = self.analyser.parameters
        arguments: list[ast.Expr] = []
        for argument in procedure.arguments:
            if known is not None and argument.name not in known:
                if argument.default is not None:
                    break
                message = f"Expected parameter(s): {argument.name}"
                self.analyser.fail(clause, e.MISSING_PARAMETER, message)
            arguments.append(ast.Parameter(clause.start, clause.end, argument.name))
        return arguments

    def _yields(
        self, clause: ast.ProcedureCall, procedure: Procedure, *, is_standalone: bool
    ) -> list[tuple[str, str]]:
        """Returns the columns that are used, each with its variable."""
        all_columns = [(name, name) for name in procedure.column_names]
        if clause.star:
            if not is_standalone:
                message = "YIELD * can only be used in a standalone CALL"
                self.analyser.fail(clause, e.YIELD_STAR_INSIDE, message)
            return all_columns
        if clause.yields is not None:
            if not all_columns and clause.yields:
                message = f"{procedure.name} has no columns: it cannot have YIELD"
                self.analyser.fail(clause, e.YIELD_OF_VOID, message)
            return clause.yields
        if all_columns and not is_standalone:
            columns = ", ".join(procedure.column_names)
            message = f"{procedure.name} returns columns; select them with YIELD: {columns}"
            self.analyser.fail(clause, e.YIELD_MISSING, message)
        return all_columns
