"""Replaces NEXT and the operands of a composed query with ordinary clauses, and checks them.

The planner and the executor therefore have no code for NEXT, WHEN and braces. The parser cannot do this work, because
it depends on the variables in scope.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.projection import Column
from samyama._cypher.semantic.scope import Scope

if TYPE_CHECKING:
    from samyama._cypher.semantic.queries import Queries

__all__ = ["Composition"]

_NOT_RETURNED = "is not visible after NEXT; return it from the preceding query"


class Composition:
    """Checks NEXT, WHEN and braces. ``checked`` holds the checked clauses of a query."""

    def __init__(self, queries: Queries) -> None:
        self.queries, self.analyser = queries, queries.analyser
        self._name_count = 0

    def next(self, clause: ast.Next, scope: Scope, checked: list[ast.Clause]) -> Scope:
        """Returns the scope after NEXT. RETURN becomes WITH, and a query without columns passes on one row."""
        last = checked[-1]
        if isinstance(last, ast.Projection) and last.is_return:
            for item in last.items:
                if not item.aliased:
                    self.analyser.fail(
                        item, e.NO_ALIAS, "An expression before NEXT must be aliased (use AS)"
                    )
            last.is_return = False
            return scope
        count = ast.Call(clause.start, clause.start, "count", [], star=True)
        self._add(_with(clause.start, {self._new_name(): count}), scope, checked)
        return scope.after_projection({}, e.UNDEFINED_VARIABLE, _NOT_RETURNED)

    def operand(
        self, clause: ast.Operand, scope: Scope, checked: list[ast.Clause]
    ) -> tuple[Scope, list[Column]]:
        """Adds ``CALL (*) { query }``, and a RETURN of its columns if any."""
        if scope.names and not clause.per_row:
            scope = self._pass_all_rows(clause, scope, checked)
        self.analyser.replaceable |= {symbol.name for symbol in scope.names.values()}
        call = ast.CallSubquery(clause.start, clause.end, clause.query, None, True, False)
        columns = self.queries.subqueries.columns(call, scope)
        checked.append(call)
        scope = scope.after_projection(dict(columns), e.UNDEFINED_VARIABLE, _NOT_RETURNED)
        if not columns:
            return scope, []
        at = clause.start
        returned = _with(at, {name: ast.Variable(at, at, name) for name, _ in columns})
        returned.is_return = True
        return self._add(returned, scope, checked)

    def _pass_all_rows(self, clause: ast.Operand, scope: Scope, checked: list[ast.Clause]) -> Scope:
        """Collects the rows into one list, which each part of the UNION unwinds, so that aggregates see them all."""
        at, rows, names = clause.start, self._new_name(), list(scope.names)
        for part in clause.query.parts:
            row = self._new_name()
            cells: dict[str, ast.Expr] = {
                name: ast.Index(at, at, ast.Variable(at, at, row), ast.Literal(at, at, index))
                for index, name in enumerate(names)
            }
            part.clauses[:0] = [
                ast.Unwind(at, at, ast.Variable(at, at, rows), row),
                _with(at, cells),
            ]
        values = ast.ListLiteral(at, at, [ast.Variable(at, at, name) for name in names])
        return self._add(_with(at, {rows: ast.Call(at, at, "collect", [values])}), scope, checked)[
            0
        ]

    def _add(
        self, clause: ast.Clause, scope: Scope, checked: list[ast.Clause]
    ) -> tuple[Scope, list[Column]]:
        checked.append(clause)
        return self.queries.clause(clause, scope)

    def _new_name(self) -> str:
        """Returns a name that no query can contain."""
        self._name_count += 1
        return f"\0rows{self._name_count}"


def _with(at: int, values: dict[str, ast.Expr]) -> ast.Projection:
    items = [ast.Item(at, at, value, name, True) for name, value in values.items()]
    return ast.Projection(at, at, False, False, False, items, [], None, None, None)
