"""Checks CALL { }: which variables it imports and returns, and the options of IN TRANSACTIONS."""

from __future__ import annotations

from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.projection import Column
from samyama._cypher.semantic.scope import Scope, Symbol
from samyama._cypher.semantic.types import MAP
from samyama._cypher.tree import variable_names, walk

if TYPE_CHECKING:
    from samyama._cypher.semantic.queries import Queries

__all__ = ["Subqueries"]


class Subqueries:
    def __init__(self, queries: Queries) -> None:
        self.queries, self.analyser = queries, queries.analyser

    def call(self, clause: ast.CallSubquery, scope: Scope, *, top: bool) -> Scope:
        """Checks a subquery and returns the scope after it."""
        if clause.batches is not None:
            self._check_batches(clause, top=top)
            with self.analyser.aggregates("in DISJOINT BY"):
                for resource in clause.batches.disjoint_by:
                    self.queries.expressions.value(resource, scope)
        columns, scope_after = self.columns(clause, scope), scope.copy()
        for name, symbol in columns:
            if scope.find(name) is not None:
                message = f"Variable `{name}` already declared outside of the subquery; return it under another name"
                last = clause.query.parts[0].clauses[-1]
                self.analyser.fail(
                    self.analyser.name_position(last, name), e.ALREADY_BOUND, message
                )
            scope_after.names[name] = symbol
        status = clause.batches.report if clause.batches is not None else None
        if clause.batches is not None and status is not None:
            clause.batches.report = self.analyser.declare(scope_after, status, MAP, clause).name
        return scope_after

    def columns(self, clause: ast.CallSubquery, scope: Scope) -> list[Column]:
        """Checks the query inside, and returns its columns."""
        with self.analyser.aggregates("here"):
            scopes = self._import_scopes(clause, scope)
            clause.is_correlated = clause.import_all or any(imported.size for imported in scopes)
            columns = self.queries.parts(clause.query, scopes, needs_end=True)
        for part, imported in zip(clause.query.parts, scopes, strict=True):
            self._check_aliases(part)
            if part.use is not None:
                part.keeps_imports = clause.import_all or clause.imports is not None
                part.imports = self._referenced_names(part, imported)
        return columns

    def import_visible(self, part: ast.SingleQuery, subquery: ast.Subquery, scope: Scope) -> None:
        """Imports the outer variables into a query on another graph that appears in EXISTS, COUNT or COLLECT."""
        part.imports = self._referenced_names(part, scope)
        if subquery.kind != "count" or all(subquery.query.all) or part.final_return is None:
            part.wrapped_in = subquery.kind
        else:
            # Counting distinct rows needs their columns.
            part.keeps_imports = True

    def _referenced_names(self, part: ast.SingleQuery, scope: Scope) -> list[str]:
        """Returns the variables of ``scope`` that occur after a query's USE."""
        assert part.use is not None, "checked by the caller"
        found: set[str] = set()
        for clause in part.clauses:
            for node in walk(clause) if clause.start >= part.use.start else ():
                found.update(variable_names(node))
                if isinstance(node, ast.CallSubquery):
                    found.update(node.imports or ())
        return [symbol.name for symbol in scope.visible().values() if symbol.name in found]

    def _check_aliases(self, part: ast.SingleQuery) -> None:
        last = part.clauses[-1]
        for item in last.items if isinstance(last, ast.Projection) else []:
            if not item.aliased:
                message = "An expression that a subquery returns must be aliased (use AS)"
                self.analyser.fail(item, e.NO_ALIAS, message)

    def _import_scopes(self, clause: ast.CallSubquery, scope: Scope) -> list[Scope]:
        """Returns the scope at the beginning of each part of the subquery."""
        parts = clause.query.parts
        if clause.import_all:
            return [scope.enclosing()] * len(parts)
        reason = "is not visible inside CALL { }; import it with CALL (name) { }"
        hidden = {**scope.hidden, **dict.fromkeys(scope.visible(), (e.UNDEFINED_VARIABLE, reason))}
        if clause.imports is None:
            return [Scope(self._importing_with(part, scope), {}, hidden) for part in parts]
        outer = {name: self.analyser.resolve(scope, name, clause) for name in clause.imports}
        clause.imports = [symbol.name for symbol in outer.values()]
        return [Scope({}, outer, hidden)] * len(parts)

    def _importing_with(self, part: ast.SingleQuery, scope: Scope) -> dict[str, Symbol]:
        """Returns the variables that the older form imports into one part: those that its first WITH names."""
        for inner in part.clauses:
            if isinstance(inner, ast.Next | ast.Operand):
                # An imported variable would go out of scope at NEXT, and a pattern with its name would match
                # everything.
                message = "A composed query needs CALL (names) { }, which imports variables for all of its parts"
                self.analyser.fail(inner, e.BAD_IMPORT, message)
        if (first := part.importing_with) is None:
            return {}
        names = [i.expression.name for i in first.items if isinstance(i.expression, ast.Variable)]
        named = {name: symbol for name in names if (symbol := scope.find(name)) is not None}
        if named:
            self._check_import(first)
        return scope.visible() if first.star else named

    def _check_import(self, clause: ast.Projection) -> None:
        """Rejects a WITH that imports variables and also does something else."""
        for item in clause.items:
            if not item.is_passed_on:
                message = (
                    "An importing WITH can only list variables;"
                    " use CALL (name) { } or a second WITH for expressions"
                )
                self.analyser.fail(item, e.BAD_IMPORT, message)
        if clause.has_modifiers:
            message = (
                "An importing WITH cannot have DISTINCT, WHERE, ORDER BY, SKIP or LIMIT;"
                " use CALL (name) { }"
            )
            self.analyser.fail(clause, e.BAD_IMPORT, message)

    def _check_batches(self, clause: ast.CallSubquery, *, top: bool) -> None:
        batches = clause.batches
        assert batches is not None, "checked by the caller"
        if not top:
            message = (
                "CALL { } IN TRANSACTIONS can only be used at the top level of a query, "
                "not in a subquery or a UNION"
            )
            self.analyser.fail(clause, e.NESTED_BATCHES, message)
        if not isinstance(batches.retry_seconds, ast.Literal | ast.Parameter | None):
            message = "The RETRY duration must be a number or a parameter"
            self.analyser.fail(batches.retry_seconds, e.UNEXPECTED_SYNTAX, message)
        rows = batches.rows
        if rows is None or isinstance(rows, ast.Parameter):
            return
        if not isinstance(rows, ast.Literal):
            message = "The number of rows per transaction must be an integer or a parameter"
            self.analyser.fail(rows, e.UNEXPECTED_SYNTAX, message)
        if not isinstance(rows.value, int) or rows.value < 1:
            message = "The number of rows per transaction must be a positive integer"
            self.analyser.fail(rows, e.WRONG_TYPE, message)
