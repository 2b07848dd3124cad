"""Checks queries: the order of clauses, UNION, and which variables each clause passes on."""

from __future__ import annotations

from functools import reduce
from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.commands import analyse_show
from samyama._cypher.semantic.composition import Composition
from samyama._cypher.semantic.expressions import Expressions
from samyama._cypher.semantic.patterns import Patterns
from samyama._cypher.semantic.procedures import Calls
from samyama._cypher.semantic.projection import Column, Projections
from samyama._cypher.semantic.scope import Scope, Symbol
from samyama._cypher.semantic.subqueries import Subqueries
from samyama._cypher.semantic.types import MAP, STRING, join, list_of
from samyama._cypher.semantic.updates import Updates

if TYPE_CHECKING:
    from samyama._cypher.semantic.analyser import Analyser

__all__ = ["WRITES", "Queries"]

WRITES = (ast.Create, ast.Merge, ast.Set, ast.Delete, ast.Foreach)


class Queries:
    """The entry point for query analysis. The clause checkers reach each other through it."""

    def __init__(self, analyser: Analyser) -> None:
        self.analyser = analyser
        self.expressions = Expressions(self)
        self.patterns = Patterns(self)
        self.projections = Projections(self)
        self.updates = Updates(self)
        self.calls = Calls(self)
        self.subqueries = Subqueries(self)
        self.composition = Composition(self)

    def query(
        self, query: ast.Query, scope: Scope, *, top: bool = False, needs_end: bool = False
    ) -> list[Column]:
        """Checks all parts of a query, which begins with the variables of ``scope``, and returns its columns.

        ``top`` means that the query is the statement itself. ``needs_end`` means that it must end with RETURN, FINISH
        or a write clause, as a statement must.
        """
        return self.parts(query, [scope] * len(query.parts), top=top, needs_end=needs_end)

    def parts(
        self, query: ast.Query, scopes: list[Scope], *, top: bool = False, needs_end: bool
    ) -> list[Column]:
        """Checks a query like :meth:`query`, but begins each part with a scope of its own."""
        parts = [
            self.single(part, scope.copy(), top=top and len(query.parts) == 1, needs_end=needs_end)
            for part, scope in zip(query.parts, scopes, strict=True)
        ]
        return self._union(query, parts) if len(parts) > 1 else parts[0]

    def single(
        self, part: ast.SingleQuery, scope: Scope, *, top: bool, needs_end: bool
    ) -> list[Column]:
        """Checks one part of a query and returns its columns."""
        columns: list[Column] = []
        terminator, checked, last = "", list[ast.Clause](), len(part.clauses) - 1
        # USE precedes the first clause, or follows an importing WITH.
        use_at = int(part.use is not None and part.use.start > part.clauses[0].start)
        for at, clause in enumerate(part.clauses):
            if at == use_at:
                self._graph(part, scope)
            if isinstance(clause, ast.Next):
                scope, terminator = self.composition.next(clause, scope, checked), ""
                continue
            if terminator:
                message = f"No clause can follow {terminator}; use WITH to continue"
                self.analyser.fail(clause, e.CLAUSE_AFTER_RETURN, message)
            is_standalone = top and last == 0
            # Scripts have thousands of CREATE clauses, which keep no such list.
            if not isinstance(clause, ast.Create):
                hidden = 0 if top else len(scope.hidden)
                self.analyser.pass_variables(clause, scope.size + hidden)
            before = scope.names
            if isinstance(clause, ast.Operand):
                scope, columns = self.composition.operand(clause, scope, checked)
                terminator = "RETURN" if columns else "FINISH"
                if at == last and not (columns or needs_end):
                    # It would forward every row, whether or not its parts match.
                    message = "In EXISTS, COUNT or COLLECT, the parts of a composed query must end with RETURN"
                    self.analyser.fail(clause, e.NO_END, message)
                continue
            scope = self.projections.group(clause, scope, checked)
            scope, columns = self.clause(clause, scope, is_standalone=is_standalone, top=top)
            checked.append(clause)
            terminator = _terminator(clause)
            must_end = needs_end if at == last else isinstance(part.clauses[at + 1], ast.Next)
            if must_end and not terminator:
                adds_variables = len(scope.names) > len(before)
                self._check_end(clause, adds_variables=adds_variables, is_standalone=is_standalone)
        part.clauses = checked
        return columns if terminator == "RETURN" or (top and last == 0) else []

    def _graph(self, part: ast.SingleQuery, scope: Scope) -> None:
        """Checks the argument of a function that names the graph."""
        if part.use is not None and part.use.argument is not None:
            with self.analyser.aggregates("in USE"):
                self.expressions.expect(part.use.argument, scope, STRING)

    def _check_end(self, clause: ast.Clause, *, adds_variables: bool, is_standalone: bool) -> None:
        """Rejects a last clause that neither returns nor changes anything.

        A CALL without columns and a standalone procedure call are accepted.
        """
        is_call = isinstance(clause, ast.ProcedureCall | ast.CallSubquery)
        if isinstance(clause, WRITES) or (is_call and not adds_variables):
            return
        if is_standalone and isinstance(clause, ast.ProcedureCall):
            return
        what = "a CALL that yields columns" if is_call else "this clause"
        message = f"A query cannot end with {what}; it needs RETURN, FINISH or an updating clause"
        self.analyser.fail(clause, e.NO_END, message)

    def clause(
        self, clause: ast.Clause, scope: Scope, *, is_standalone: bool = False, top: bool = False
    ) -> tuple[Scope, list[Column]]:
        """Checks a clause. Returns the scope after it, and the columns that it returns if it is the last one."""
        match clause:
            case ast.Match():
                return self._match(clause, scope), []
            case ast.Projection():
                return self.projections.project(clause, scope)
            case ast.Unwind():
                with self.analyser.aggregates("in UNWIND; use WITH first"):
                    kind = self.expressions.value(clause.list, scope)
                scope = scope.copy()
                symbol = self.analyser.declare(scope, clause.variable, kind.item, clause)
                clause.variable = symbol.name
                return scope, []
            case ast.ProcedureCall():
                return self.calls.call(clause, scope, is_standalone=is_standalone)
            case ast.CallSubquery():
                return self.subqueries.call(clause, scope, top=top), []
            case ast.ShowClause():
                return analyse_show(self, clause.command, scope), []
            case ast.LoadCsv():
                return self._load_csv(clause, scope), []
            case ast.Finish():
                return scope, []
            case _:
                with self.analyser.aggregates("in an updating clause; use WITH first"):
                    return self.updates.run(clause, scope), []

    def _match(self, clause: ast.Match, scope: Scope) -> Scope:
        before, scope = scope, scope.copy()
        self.patterns.match(clause.paths, scope)
        if clause.search is not None:
            self.patterns.search(clause.search, before, scope)
        self.expressions.where(clause.where, scope)
        for hint in clause.hints:
            hint.variables = [
                self.analyser.resolve(scope, name, hint).name for name in hint.variables
            ]
        return scope

    def _load_csv(self, clause: ast.LoadCsv, scope: Scope) -> Scope:
        self.expressions.expect(clause.url, scope, STRING)
        if clause.delimiter is not None:
            self.expressions.expect(clause.delimiter, scope, STRING)
        scope = scope.copy()
        kind = MAP if clause.with_headers else list_of(STRING)
        symbol = self.analyser.declare(scope, clause.variable, kind, clause)
        clause.variable = symbol.name
        return scope

    def _union(self, query: ast.Query, parts: list[list[Column]]) -> list[Column]:
        """Returns a UNION's columns, reordering each part's columns to match the first."""
        names = [name for name, _ in parts[0]]
        for part, columns in zip(query.parts, parts, strict=True):
            part_names, last = [name for name, _ in columns], part.clauses[-1]
            if part_names != names and sorted(part_names) == sorted(names) and part.use is None:
                assert isinstance(last, ast.Projection), "only RETURN gives columns to a UNION"
                items = dict(zip(part_names, last.items, strict=True))
                last.items = [items[name] for name in names]
            elif part_names != names:
                found = ", ".join(f"`{name}`" for name, _ in columns) or "none"
                expected = ", ".join(f"`{name}`" for name in names) or "none"
                message = (
                    "All parts of a UNION must have the same columns (in the same order after USE):"
                    f" the first has {expected}, this one has {found}"
                )
                self.analyser.fail(part, e.COLUMN_MISMATCH, message)
        if len(set(query.all)) > 1:
            message = "UNION and UNION ALL cannot be mixed in one query; put one of them in braces"
            self.analyser.fail(query, e.MIXED_UNION, message)
        by_name = [dict(columns) for columns in parts]
        return [
            (name, Symbol(symbol.name, reduce(join, (symbols[name].type for symbols in by_name))))
            for name, symbol in parts[0]
        ]


def _terminator(clause: ast.Clause) -> str:
    """Returns RETURN or FINISH if nothing can follow the clause, else an empty string."""
    if isinstance(clause, ast.Projection) and clause.is_return:
        return "RETURN"
    return "FINISH" if isinstance(clause, ast.Finish) else ""
