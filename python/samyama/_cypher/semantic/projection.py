"""Checks WITH and RETURN: which variables they pass on, the scope of ORDER BY and WHERE, and how rows are grouped.

``*`` is replaced by the variables it stands for. If an expression in ORDER BY is also projected, it
is replaced by the projected variable. The same happens in WHERE if the old variables are not
visible there. So the planner has to handle only one form.
"""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import CypherError
from samyama._cypher.semantic import aggregation
from samyama._cypher.semantic.group_by import NOT_A_KEY, extract_grouping
from samyama._cypher.semantic.scope import Scope, Symbol
from samyama._cypher.semantic.shadowing import (
    ITERATIONS,
    free_variables,
    transform_scoped,
    use_repeated_items,
)
from samyama._cypher.semantic.types import INTEGER, Type
from samyama._cypher.tree import pin_literals, signature, walk

if TYPE_CHECKING:
    from samyama._cypher.semantic.queries import Queries

__all__ = ["EMPTY_ROW", "Column", "Projections"]

#: A column: its name as shown, and the variable.
Column = tuple[str, Symbol]
#: The only column of a RETURN * that has no variables to return.
EMPTY_ROW = "@@row"

#: As in Neo4j, a projected expression is not recognized inside these.
_SUBQUERIES = (ast.PatternComprehension, ast.Subquery)


@dataclass(slots=True)
class _State:
    """State shared by the checks of one projection."""

    clause: ast.Projection
    #: The projection contains an aggregate.
    is_grouped: bool
    #: The items by their signatures, as written.
    written: dict[Any, ast.Item]
    #: The names that the clause rebinds.
    rebound: set[str]

    @property
    def merges_rows(self) -> bool:
        """Whether ORDER BY and WHERE cannot use the old variables, because rows were merged."""
        return self.is_grouped or self.clause.distinct

    @property
    def keyword(self) -> str:
        return "RETURN" if self.clause.is_return else "WITH"


def _pin_literals_of_patterns(clause: ast.Projection) -> None:
    """After rows were merged, a pattern that does not repeat an item declares the old variables anew.

    Whether it does may depend on a literal, so the plan may not be reused with other values.
    """
    kinds = ({type(node) for node in walk(item)} for item in clause.items)
    if any({ast.PathPattern, ast.Literal} <= found for found in kinds):
        pin_literals(clause)


class Projections:
    def __init__(self, queries: Queries) -> None:
        self.analyser, self.expressions = queries.analyser, queries.expressions

    def group(self, clause: ast.Clause, scope: Scope, checked: list[ast.Clause]) -> Scope:
        """If a clause has GROUP BY, appends the equivalent WITH to ``checked``, and returns the scope after that."""
        if not isinstance(clause, ast.Projection) or clause.group_by is False:
            return scope
        self._expand_star(clause, scope)
        checked.append(grouping := extract_grouping(self.analyser, clause, scope))
        return self.project(grouping, scope)[0]

    def project(self, clause: ast.Projection, scope: Scope) -> tuple[Scope, list[Column]]:
        """Checks a projection. Returns the scope after the clause and the columns, in order."""
        self._expand_star(clause, scope)
        self._check_names(clause)
        grouped = any(aggregation.find_aggregate(item.expression) for item in clause.items)
        is_looked_up = clause.order or clause.where is not None
        written = {signature(i.expression): i for i in clause.items} if is_looked_up else {}
        rebound = {item.name for item in clause.items if not item.is_passed_on}
        state = _State(clause, grouped, written, rebound)
        if is_looked_up:
            use_repeated_items(clause)
        if is_looked_up and state.merges_rows:
            _pin_literals_of_patterns(clause)
        columns = self._items(state, scope)
        names = {item.name: symbol for item, (_, symbol) in zip(clause.items, columns, strict=True)}
        order_scope = self._order_by_scope(state, scope, names)
        self._order(state, order_scope)
        self._count(clause.skip, "SKIP")
        self._count(clause.limit, "LIMIT")
        if clause.where is not None:
            self._where(state, order_scope)
        for item in clause.items:
            if not clause.is_return and not item.aliased:
                message = "An expression in WITH must be aliased (use AS)"
                self.analyser.fail(item, e.NO_ALIAS, message)
        for item, (_, symbol) in zip(clause.items, columns, strict=True):
            item.name = symbol.name
        reason = (
            NOT_A_KEY
            if clause.group_by
            else f"is not visible after the WITH{self.analyser.location(clause)}; add it to that WITH"
        )
        if not clause.is_return:
            # An imported variable stays one even if WITH lists it, so a later `*` does not include it.
            names = {name: found for name, found in names.items() if found != scope.outer.get(name)}
        return scope.after_projection(names, e.UNDEFINED_VARIABLE, reason), columns

    # ---------------------------------------------------------------------------------------------------- items

    def _expand_star(self, clause: ast.Projection, scope: Scope) -> None:
        """Expands ``*`` to all variables in scope, except those that other items rebind."""
        if not clause.star:
            return
        start = clause.start
        if clause.is_counted and not scope.names and not clause.items:
            row = ast.Item(start, start, ast.Literal(start, start, True), EMPTY_ROW, True)
            clause.items, clause.star = [row], False
            return
        # In a WHEN branch, `*` does not include the incoming variables.
        is_branch = any(symbol.name in self.analyser.replaceable for symbol in scope.outer.values())
        if not scope.names and (is_branch or not clause.items) and clause.is_return:
            message = "RETURN * is not allowed when there are no variables in scope"
            self.analyser.fail(clause, e.NOTHING_TO_RETURN, message)
        for item in clause.items if clause.is_let else ():
            if item.name in scope.names:
                self.analyser.fail(
                    item, e.ALREADY_BOUND, f"Variable `{item.name}` already declared"
                )
        # An item takes four times the memory of a list entry.
        self.analyser.pass_variables(clause, 4 * len(scope.names))
        star_items = [
            ast.Item(start, start, ast.Variable(start, start, name), name, True)
            for name in sorted(scope.names.keys() - {item.name for item in clause.items})
        ]
        clause.items, clause.star = star_items + clause.items, False

    def _check_names(self, clause: ast.Projection) -> None:
        seen: set[str] = set()
        for item in clause.items:
            if item.name in seen:
                message = (
                    f"Multiple result columns with the same name `{item.name}` are not supported"
                )
                self.analyser.fail(item, e.DUPLICATE_COLUMN, message)
            seen.add(item.name)

    def _items(self, state: _State, scope: Scope) -> list[Column]:
        with self.analyser.aggregates(
            "in LET or WHEN; use WITH first" if state.clause.is_let else ""
        ):
            types = [self.expressions.value(item.expression, scope) for item in state.clause.items]
        if state.is_grouped:
            self._check_grouping(state.clause.items, scope)
        return [
            (item.name, self._symbol(item, kind, scope, state.clause.is_return))
            for item, kind in zip(state.clause.items, types, strict=True)
        ]

    def _symbol(self, item: ast.Item, kind: Type, scope: Scope, is_returned: bool) -> Symbol:
        """Returns the variable of an item. A variable that is only passed on stays the same."""
        known = scope.find(item.name)
        outer = scope.outer.get(item.name)
        if is_returned and outer is not None and outer.name in self.analyser.replaceable:
            return self.analyser.symbol(item.name, kind)
        expression = item.expression
        name = expression.name if isinstance(expression, ast.Variable) else None
        if known is not None and name == known.name:
            return known
        if item.name in scope.outer and item.aliased:
            self.analyser.fail_shadowed(item, item.name)
        return self.analyser.symbol(item.name, kind)

    def _check_grouping(self, items: list[ast.Item], scope: Scope) -> None:
        mixed = [item for item in items if not aggregation.is_aggregate(item.expression)]
        mixed = [item for item in mixed if aggregation.find_aggregate(item.expression)]
        if not mixed:
            return
        keys = {
            signature(item.expression)
            for item in items
            if aggregation.is_simple_key(item.expression)
        }
        # Outer variables are constant within a subquery, so they can appear alongside an aggregate.
        outside = {symbol.name for symbol in scope.names.values()}
        for item in mixed:
            aggregation.check_outside_aggregates(self.analyser, item.expression, keys, outside)

    # ------------------------------------------------------------------------------------ ORDER BY, WHERE, LIMIT

    def _order_by_scope(self, state: _State, scope: Scope, names: dict[str, Symbol]) -> Scope:
        """Returns the scope of ORDER BY and WHERE.

        It has the new variables, and also the old ones unless rows were merged.
        """
        if not state.merges_rows:
            return Scope({**scope.names, **names}, scope.outer, scope.hidden)
        what = "DISTINCT" if state.clause.distinct else "an aggregate"
        reason = f"is not visible after a {state.keyword} with {what}, which does not project it"
        return scope.after_projection(names, e.INACCESSIBLE_VARIABLE, reason)

    def _order(self, state: _State, order_scope: Scope) -> None:
        for item in state.clause.order:
            aggregate = aggregation.find_aggregate(item.expression)
            if aggregate is not None and not state.is_grouped:
                message = f"{aggregate.name}() cannot be used in ORDER BY: the {state.keyword} has no aggregate"
                self.analyser.fail(aggregate, e.MISPLACED_AGGREGATE, message)
            strict = aggregate is not None
            item.expression = self._substitute_projected(
                state, item.expression, order_scope, strict=strict
            )
            self._reject_unprojected(state, item.expression, order_scope)
            self.expressions.value(item.expression, order_scope)

    def _reject_unprojected(self, state: _State, node: ast.Expr, order_scope: Scope) -> None:
        """Rejects an aggregate in ORDER BY that is not projected.

        An unknown variable inside it is reported first, because that is the more useful error.
        """
        aggregate = aggregation.find_aggregate(node)
        if aggregate is None:
            return
        for argument in aggregate.arguments:
            self.expressions.value(argument, order_scope)
        message = f"{aggregate.name}() in ORDER BY must also appear in the {state.keyword}"
        self.analyser.fail(aggregate, e.AGGREGATE_NOT_PROJECTED, message)

    def _substitute_projected(
        self, state: _State, node: ast.Expr, scope: Scope, *, strict: bool
    ) -> ast.Expr:
        """Replaces every part of an expression that is also projected with the projected variable.

        ``strict`` is set for an expression with an aggregate. Only variables, properties and aggregates can appear
        there. A part that uses a name which the clause rebinds is not replaced, because the name means the new
        variable. A comprehension is searched only if rows were merged.
        """
        new = {item.name for item in state.clause.items}

        def replace(part: ast.Node, local: Set[str]) -> ast.Node | None:
            if not isinstance(part, ast.Expr):
                return None
            if isinstance(part, ast.Variable) and part.name in new:
                return part
            item = state.written.get(signature(part))
            if item is None or free_variables(part) & (local | state.rebound):
                if isinstance(part, ITERATIONS) and strict:
                    return self._substitute_projected(state, part, scope, strict=False)
                is_opaque = isinstance(part, ITERATIONS) and not state.merges_rows
                return part if is_opaque or isinstance(part, _SUBQUERIES) else None
            # The variables in the item have their unique names already, but ``part`` is still as written.
            if strict and not (aggregation.is_simple_key(part) or aggregation.find_aggregate(part)):
                message = (
                    "ORDER BY can combine an aggregate only with projected variables and properties;"
                    " project this expression with an alias and use that"
                )
                self.analyser.fail(part, e.AMBIGUOUS_GROUPING, message)
            name = scope.alias(item.name) if item.name in local else item.name
            return ast.Variable(part.start, part.end, name)

        return transform_scoped(node, frozenset(), replace)

    def _where(self, state: _State, order_scope: Scope) -> None:
        where = state.clause.where
        assert where is not None, "checked by the caller"
        if state.merges_rows:
            where = self._substitute_projected(state, where, order_scope, strict=False)
            state.clause.where = where
        with self.analyser.aggregates("in WHERE: project it with an alias first, and use that"):
            aggregate = aggregation.find_aggregate(where)
            if aggregate is not None:
                with aggregation.argument(self.analyser, aggregate):
                    pass
            self.expressions.predicate(where, order_scope)

    def _count(self, node: ast.Expr | None, keyword: str) -> None:
        """Checks SKIP or LIMIT. It must be an integer that does not depend on a row, and not a negative literal."""
        if node is None:
            return
        if (
            isinstance(node, ast.Unary)
            and node.operator == "-"
            and isinstance(node.operand, ast.Literal)
            and isinstance(node.operand.value, int)
        ):
            message = f"Invalid input for {keyword}: expected a non-negative integer"
            self.analyser.fail(node, e.NEGATIVE_COUNT, message)
        try:
            with self.analyser.aggregates(f"in {keyword}"):
                self.expressions.expect(node, Scope(), INTEGER)
        except CypherError as error:
            if error.problem is not e.UNDEFINED_VARIABLE:
                raise
            message = f"{keyword} cannot depend on variables of the query; it takes a number or a parameter"
            self.analyser.fail(error.offset, e.NOT_CONSTANT, message)
