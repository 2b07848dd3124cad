"""Compile-time checks of scopes, types and clause order (TCK, errors at compile time)."""

from tests.support.reference.context import Context
from tests.support.reference.errors import fail_static
from tests.support.reference.procedures import find, yielded_columns
from tests.support.reference.static.expressions import Checker, check_dynamic_label
from tests.support.reference.static.patterns import check_created, check_matched
from tests.support.reference.static.projection import check_projection
from tests.support.reference.static.scope import (
    Scope,
    Type,
    declare,
    element_of,
    is_compatible,
    look_up,
)

from samyama._cypher import ast

__all__ = ["check_statement"]

_WRITES = (ast.Create, ast.Merge, ast.Set, ast.Delete, ast.Foreach)
_TYPES = {"INTEGER": "integer", "FLOAT": "float", "NUMBER": "number", "STRING": "string"}


def check_statement(context: Context, query: ast.Query) -> None:
    Statement(context).query(query, {}, {}, top=True)


class Statement:
    def __init__(self, context: Context) -> None:
        self.context = context

    def checker(self, scope: Scope) -> Checker:
        return Checker(
            self.context.text,
            scope,
            subquery=self.expression_subquery,
            path=lambda path, outer, check: check_matched([path], outer, check),
        )

    # ------------------------------------------------------------------------------------------------- queries

    def query(self, query: ast.Query, scope: Scope, outer: Scope, *, top: bool) -> Scope:
        """The columns of a query, in order, with their types."""
        result = [self.part(part, dict(scope), outer, top=top) for part in query.parts]
        if len(set(query.all)) > 1:
            fail_static("InvalidClauseComposition", "UNION and UNION ALL")
        if any(list(columns) != list(result[0]) for columns in result):
            fail_static("DifferentColumnsInUnion")
        return result[0]

    def expression_subquery(self, query: ast.Query, scope: Scope) -> Scope:
        """EXISTS, COUNT and COLLECT are read-only and see all enclosing variables."""
        self._reject_writes(query)
        return self.query(query, scope, scope, top=False)

    def _reject_writes(self, query: ast.Query) -> None:
        for part in query.parts:
            for clause in part.clauses:
                if isinstance(clause, _WRITES):
                    fail_static("InvalidClauseComposition", "a subquery of an expression reads")
                if isinstance(clause, ast.CallSubquery):
                    self._reject_writes(clause.query)

    def part(self, part: ast.SingleQuery, scope: Scope, outer: Scope, *, top: bool) -> Scope:
        columns: Scope = {}
        ended = False
        for clause in part.clauses:
            if isinstance(clause, ast.Next):
                scope, columns, ended = {**outer, **columns}, {}, False
                continue
            if isinstance(clause, ast.Operand):
                columns = self.query(
                    clause.query, scope, scope if clause.per_row else outer, top=False
                )
                ended = True
                continue
            if ended:
                fail_static("InvalidClauseComposition", "a clause after RETURN")
            standalone = top and len(part.clauses) == 1
            scope = self.clause(clause, scope, outer, standalone=standalone)
            if isinstance(clause, ast.Projection) and clause.is_return:
                columns, ended = {k: v for k, v in scope.items() if k not in outer}, True
            elif isinstance(clause, ast.Finish):
                ended = True
            elif standalone and isinstance(clause, ast.ProcedureCall):
                columns, ended = scope, True
        last = part.clauses[-1]
        may_end = (*_WRITES, ast.ProcedureCall, ast.CallSubquery)
        if not ended and top and not isinstance(last, may_end):
            fail_static("UnexpectedSyntax", "a query ends with RETURN or a clause that writes")
        return columns

    def clause(self, clause: ast.Clause, scope: Scope, outer: Scope, *, standalone: bool) -> Scope:
        check = self.checker(scope)
        match clause:
            case ast.Match():
                scope = check_matched(clause.paths, scope, check)
                if clause.search and clause.search.score:
                    declare(scope, clause.search.score, Type("float"))
                self.checker(scope).boolean(clause.where)
            case ast.Unwind():
                element = element_of(check.type_of(clause.list))
                scope = dict(scope)
                declare(scope, clause.variable, element)
            case ast.Projection():
                scope = check_projection(clause, check, outer)
            case ast.Create():
                scope = check_created(clause.paths, scope, check, merges=False)
            case ast.Merge():
                scope = check_created([clause.path], scope, check, merges=True)
                for action in clause.on_create + clause.on_match:
                    self.updates(action.items, scope)
            case ast.Set():
                self.updates(clause.items, scope)
            case ast.Delete():
                self.deletes(clause, check)
            case ast.Foreach():
                element = element_of(check.type_of(clause.list))
                inner = {**scope, clause.variable: element}
                for update in clause.body:
                    inner = self.clause(update, inner, {}, standalone=False)
            case ast.ProcedureCall():
                scope = self.procedure(clause, check, standalone=standalone)
            case ast.CallSubquery():
                scope = self.call(clause, scope)
        return scope

    # ------------------------------------------------------------------------------------------------- clauses

    def updates(self, items: list[ast.Node], scope: Scope) -> None:
        check = self.checker(scope)
        for item in items:
            entity: ast.Expr = item.entity  # type: ignore[attr-defined]
            if not is_compatible(check.type_of(entity), "node", "relationship", "map"):
                fail_static("InvalidArgumentType", "SET on a non-entity")
            if isinstance(item, ast.SetProperty | ast.SetProperties):
                check.type_of(item.value)
            if isinstance(item, ast.SetLabels | ast.RemoveLabels):
                for value in item.values:
                    check_dynamic_label(value, check)

    def deletes(self, clause: ast.Delete, check: Checker) -> None:
        for target in clause.targets:
            if isinstance(target, ast.HasLabels):
                fail_static("InvalidDelete", "a label is removed by REMOVE")
            if not is_compatible(check.type_of(target), "node", "relationship", "path"):
                fail_static("InvalidArgumentType", "DELETE of a non-entity")

    def procedure(self, clause: ast.ProcedureCall, check: Checker, *, standalone: bool) -> Scope:
        procedure = find(self.context, clause.name)
        if clause.arguments is None and (not standalone or clause.yields is not None):
            fail_static("InvalidArgumentPassingMode", clause.name)
        if clause.arguments is None:
            for name, _ in procedure.inputs:
                if name not in self.context.parameters:
                    fail_static("MissingParameter", name, "ParameterMissing")
        elif len(clause.arguments) != len(procedure.inputs):
            fail_static("InvalidNumberOfArguments", clause.name)
        for argument, (_, kind) in zip(clause.arguments or (), procedure.inputs, strict=False):
            expected = _TYPES[kind.rstrip("?")]
            actual_type = check.type_of(argument)
            accepted = (
                (expected, "integer", "float") if expected in ("float", "number") else (expected,)
            )
            if not is_compatible(actual_type, *accepted):
                fail_static("InvalidArgumentType", f"{clause.name}({actual_type.name})")
        if clause.star and not standalone:
            fail_static("UnexpectedSyntax", "YIELD * within a query")
        scope = dict(check.scope)
        outputs = {name: Type(_TYPES[kind.rstrip("?")]) for name, kind in procedure.outputs}
        for column, variable in yielded_columns(clause, procedure, standalone=standalone):
            if column not in outputs:
                fail_static("UndefinedVariable", column)
            declare(scope, variable, outputs[column])
        self.checker(scope).boolean(clause.where)
        return scope

    def call(self, clause: ast.CallSubquery, scope: Scope) -> Scope:
        if clause.imports is not None:
            names = list(scope) if clause.import_all else clause.imports
            inner = {name: look_up(scope, name) for name in names}
            columns = self.query(clause.query, inner, inner, top=False)
        else:
            result = [self._legacy_part(part, scope) for part in clause.query.parts]
            if any(list(item) != list(result[0]) for item in result):
                fail_static("DifferentColumnsInUnion")
            columns = result[0]
        scope = dict(scope)
        for name, kind in columns.items():
            declare(scope, name, kind)
        return scope

    def _legacy_part(self, part: ast.SingleQuery, scope: Scope) -> Scope:
        """Check a subquery part that imports variables through a leading WITH, if at all."""
        first = part.clauses[0]
        imports = isinstance(first, ast.Projection) and not first.is_return
        return self.part(part, dict(scope) if imports else {}, {}, top=False)
