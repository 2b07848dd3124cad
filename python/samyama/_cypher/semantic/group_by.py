"""Rewrites GROUP BY as a WITH that computes the keys and aggregates, followed by a projection of those."""

from collections.abc import Set
from typing import Any

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.aggregation import find_aggregate, is_aggregate
from samyama._cypher.semantic.analyser import Analyser
from samyama._cypher.semantic.scope import Scope
from samyama._cypher.semantic.shadowing import free_variables, transform_scoped, use_repeated_items
from samyama._cypher.tree import (
    children,
    pin_literals,
    signature,
    variable_names,
    variables,
    walk,
)

__all__ = ["NOT_A_KEY", "extract_grouping"]

NOT_A_KEY = "must be a key of GROUP BY, or be used in an aggregate"
_COLUMN_MARK = "\0group"


def _keys(analyser: Analyser, clause: ast.Projection) -> list[ast.Expr]:
    if clause.group_by == [] and not find_aggregate(clause):
        # As in Neo4j, only an aggregate returns a row for an empty input.
        return [ast.Literal(clause.start, clause.start, True)]
    if not isinstance(clause.group_by, list):
        return [item.expression for item in clause.items if not find_aggregate(item.expression)]
    aliases = {item.name: item.expression for item in clause.items}
    keys = [
        aliases.get(key.name, key) if isinstance(key, ast.Variable) else key
        for key in clause.group_by
    ]
    for aggregate in filter(None, map(find_aggregate, keys)):
        analyser.fail(aggregate, e.MISPLACED_AGGREGATE, "An aggregate cannot be a key of GROUP BY")
    return keys


def _is_isolated(node: ast.Node) -> bool:
    """Returns whether a node is a CALL { } that sees only the variables that it imports by name."""
    if not isinstance(node, ast.CallSubquery) or node.import_all:
        return False
    has_star = any(part.importing_with and part.importing_with.star for part in node.query.parts)
    return node.imports is not None or not has_star


def _declared_in(node: ast.Node, visible: Set[str]) -> set[str]:
    """Returns the variables that a query or a pattern declares, without those local to one of its expressions."""
    if isinstance(node, ast.Expr):
        return set()
    if isinstance(node, ast.CallSubquery) and _is_isolated(node):
        returned = node.query.parts[0].final_return
        if returned is not None and not returned.star:
            return {item.name for item in returned.items}
    names = {name for child in children(node) for name in _declared_in(child, visible)}
    if isinstance(node, ast.Unwind):
        names.add(node.variable)
    elif isinstance(node, ast.Item) and node.aliased and not node.is_passed_on:
        names.add(node.name)
    elif isinstance(node, ast.ProcedureCall):
        names.update(variable for _, variable in node.yields or ())
    return names | set(variable_names(node)) - visible


def _record_keys(subquery: ast.Subquery) -> None:
    """Records the replacements in each query after USE, because that is sent as text."""
    for part in walk(subquery):
        if isinstance(part, ast.SingleQuery) and part.use is not None:
            part.grouping_keys = [
                (node.start, node.end, node.name)
                for node in walk(part)
                if isinstance(node, ast.Variable)
                and _COLUMN_MARK in node.name
                and node.start >= part.use.end
            ]


class _Grouping:
    def __init__(self, analyser: Analyser, at: int, keys: list[ast.Expr], scope: Scope) -> None:
        self._analyser, self._at, self._visible = analyser, at, scope.visible().keys()
        self._hidden = scope.names.keys() - {
            key.name for key in keys if isinstance(key, ast.Variable)
        }
        #: The names that the clause has rebound by the time it evaluates the expression.
        self.renamed: Set[str] = frozenset()
        self.items: dict[Any, ast.Item] = {}
        # The count makes the clause group its rows even if the query has no aggregate.
        for expression in (*keys, ast.Call(at, at, "count", [], star=True)):
            self._add(expression)

    def _add(self, node: ast.Expr) -> None:
        name = f"{self._analyser.text[node.start : node.end]}{_COLUMN_MARK}{self._at}.{len(self.items)}"
        name = node.name if isinstance(node, ast.Variable) else name
        self.items.setdefault(signature(node), ast.Item(node.start, node.end, node, name, True))

    def rewrite(self, root: ast.Expr) -> ast.Expr:
        """Replaces keys and aggregates with their columns, unless they use a name that has a new meaning."""
        return self._rewrite(root, frozenset(), frozenset(), in_subquery=False)

    def _rewrite(
        self, root: ast.Expr, iterated: Set[str], declared: Set[str], *, in_subquery: bool
    ) -> ast.Expr:
        """The enclosing iterations bind ``iterated``, and the enclosing subqueries and patterns ``declared``."""

        def replace(node: ast.Node, iterated: Set[str]) -> ast.Node | None:
            if not isinstance(node, ast.Expr):
                self._reject_hidden(node, iterated)
                return node if _is_isolated(node) else None
            if self._is_column(node, iterated | declared, in_subquery=in_subquery):
                if signature(node) not in self.items:
                    self._reject_aliases(node)
                    self._add(node)
                return ast.Variable(node.start, node.end, self.items[signature(node)].name)
            if not isinstance(node, ast.Subquery | ast.PatternComprehension):
                return None
            body = node.query if isinstance(node, ast.Subquery) else node.path
            inside = declared | _declared_in(body, self._visible)
            if isinstance(node, ast.Subquery) and not in_subquery:
                self._rewrite(node, iterated, inside, in_subquery=True)
                _record_keys(node)
                return node
            if inside == declared:
                return None
            return self._rewrite(node, iterated, inside, in_subquery=in_subquery)

        return transform_scoped(root, iterated, replace)

    def _reject_hidden(self, node: ast.Node, iterated: Set[str]) -> None:
        """A pattern would declare a hidden variable anew, and match the whole graph.

        A subquery that declares the name is no exception, because the pattern may precede that declaration.
        """
        if (
            isinstance(node, ast.NodePattern | ast.RelationshipPattern)
            and node.variable in self._hidden - iterated - self.renamed
        ):
            self._analyser.fail(
                node, e.UNDEFINED_VARIABLE, f"Variable `{node.variable}` {NOT_A_KEY}"
            )

    def _reject_aliases(self, aggregate: ast.Expr) -> None:
        """An aggregate sees the rows before the clause, so its pattern would declare an alias anew."""
        for name in sorted(free_variables(aggregate) & self.renamed - self._visible):
            message = f"Variable `{name}` is declared by this clause, so an aggregate cannot use it"
            self._analyser.fail(aggregate, e.UNDEFINED_VARIABLE, message)

    def _is_column(self, node: ast.Expr, local: Set[str], *, in_subquery: bool) -> bool:
        """A subquery has its own aggregates, and constants where no variable is allowed."""
        if is_aggregate(node):
            return not in_subquery and not variables(node) & local
        if signature(node) not in self.items or variables(node) & (local | self.renamed):
            return False
        read = {part.name for part in walk(node) if isinstance(part, ast.Variable)}
        return not in_subquery or bool(read & self._hidden)


def extract_grouping(analyser: Analyser, clause: ast.Projection, scope: Scope) -> ast.Projection:
    """Returns the WITH, and changes ``clause`` to use its columns."""
    pin_literals(clause)
    use_repeated_items(clause)
    grouping = _Grouping(analyser, clause.start, _keys(analyser, clause), scope)
    for item in clause.items:
        item.expression = grouping.rewrite(item.expression)
    grouping.renamed = {item.name for item in clause.items if not item.is_passed_on}
    for key in clause.order:
        key.expression = grouping.rewrite(key.expression)
    clause.where, clause.group_by = clause.where and grouping.rewrite(clause.where), False
    return ast.Projection(
        clause.start,
        clause.end,
        False,
        False,
        False,
        [*grouping.items.values()],
        [],
        None,
        None,
        None,
        group_by=True,
    )
