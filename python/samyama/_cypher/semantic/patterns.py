"""Checks the patterns of MATCH: which variables they introduce, which they use, and the type of each.

All variables of a clause are declared before its properties and conditions are checked, so these
can refer to any part of the pattern. Inside a quantified path pattern a variable is a single node
or relationship; outside, it is the list of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic.scope import Scope, Symbol, display_name, singleton_name
from samyama._cypher.semantic.types import (
    FLOAT,
    INTEGER,
    NODE,
    PATH,
    RELATIONSHIP,
    Type,
    accepted_type,
    is_compatible,
    list_of,
)
from samyama._cypher.tree import path_parts

if TYPE_CHECKING:
    from samyama._cypher.semantic.queries import Queries

__all__ = ["Patterns"]

_RELATIONSHIPS = list_of(RELATIONSHIP)


class Patterns:
    """Checks patterns that are matched."""

    def __init__(self, queries: Queries) -> None:
        self.analyser, self.expressions = queries.analyser, queries.expressions

    def match(self, paths: Sequence[ast.PathPattern], scope: Scope) -> None:
        """Declares the variables of the paths in ``scope``, and resolves everything in the paths."""
        before = scope.copy()
        if len(paths) > 1:
            for path in paths:
                if path.selector is not None:
                    message = "A path with SHORTEST or ANY must be the only pattern of its MATCH"
                    self.analyser.fail(path, e.SELECTOR_NOT_ALONE, message)
        for path in paths:
            self._declare(path, scope, before)
        for path in paths:
            self._conditions(path, scope, before)

    def search(self, search: ast.Search, before: Scope, scope: Scope) -> None:
        """Checks SEARCH, which sees the variables from before its MATCH, and declares its score in ``scope``."""
        search.variable = self.analyser.resolve(scope, search.variable, search).name
        with self.analyser.aggregates("in SEARCH; use WITH first"):
            self.expressions.expect(search.vector, before, accepted_type("LIST<FLOAT> | VECTOR"))
            self.expressions.expect(search.limit, Scope(), INTEGER)
            for condition in search.conditions:
                self.expressions.value(condition.operand, before)
        if search.score is not None:
            search.score = self.analyser.declare(scope, search.score, FLOAT, search).name

    def exist(self, path: ast.PathPattern, scope: Scope) -> None:
        """Checks a pattern that is only tested for existence. It cannot introduce variables."""
        for part in path_parts(path):
            name = None if isinstance(part, ast.Quantified) else part.variable
            if name is not None and scope.find(name) is None and name not in scope.hidden:
                message = (
                    f"Variable `{name}` not defined: a pattern "
                    "predicate cannot introduce new variables; use EXISTS { }"
                )
                at = self.analyser.name_position(part, name)
                self.analyser.fail(at, e.NEW_VARIABLE_IN_PREDICATE, message)
            if name is not None:
                self.analyser.resolve(scope, name, part)
        self.match([path], scope.copy())

    # ------------------------------------------------------------------------------------------------- declaring

    def _declare(self, path: ast.PathPattern, scope: Scope, before: Scope) -> None:
        for part in path_parts(path):
            if isinstance(part, ast.Quantified):
                self._declare_groups(part, scope)
            elif isinstance(part, ast.NodePattern):
                self.node(part, scope)
            else:
                self._relationship(part, scope, before, may_repeat=path.mode == "walk")
        if path.variable is not None:
            path.variable = self.analyser.declare(scope, path.variable, PATH, path).name

    def node(self, node: ast.NodePattern, scope: Scope) -> None:
        """Declares or resolves the variable of a node."""
        if node.variable is None:
            return
        known = scope.find(node.variable)
        if known is None:
            known = self.analyser.declare(scope, node.variable, NODE, node)
        self.check_kind(node, node.variable, known, NODE)
        node.variable = known.name

    def _relationship(
        self, pattern: ast.RelationshipPattern, scope: Scope, before: Scope, *, may_repeat: bool
    ) -> None:
        name = pattern.variable
        if name is None:
            return
        kind = _RELATIONSHIPS if pattern.length else RELATIONSHIP
        known = scope.find(name)
        if known is None:
            known = self.analyser.declare(scope, name, kind, pattern)
        elif (
            before.find(name) is None
            and known.type in (RELATIONSHIP, _RELATIONSHIPS)
            and not may_repeat
        ):
            message = f"Cannot use the same relationship variable `{name}` twice in a pattern"
            self.analyser.fail(
                self.analyser.name_position(pattern, name), e.DUPLICATE_RELATIONSHIP, message
            )
        elif may_repeat and pattern.length and before.find(name) is not None:
            message = f"With REPEATABLE ELEMENTS, the list `{name}` cannot be used in a pattern; compare it in WHERE"
            self.analyser.fail(self.analyser.name_position(pattern, name), e.NOT_SUPPORTED, message)
        self.check_kind(pattern, name, known, kind)
        pattern.variable = known.name

    def check_kind(self, node: ast.Node, name: str, symbol: Symbol, expected_type: Type) -> None:
        """Reports an error if the variable cannot have the type ``expected_type``."""
        if not is_compatible(symbol.type, expected_type):
            message = f"Type mismatch: `{name}` is {symbol.type} but is used where {expected_type} is expected"
            self.analyser.fail(self.analyser.name_position(node, name), e.TYPE_CONFLICT, message)

    def _declare_groups(self, pattern: ast.Quantified, scope: Scope) -> None:
        """Declares the variables of a quantified path pattern as lists, and renames them inside the pattern."""
        groups: dict[str, Symbol] = {}
        for part in path_parts(pattern.path):
            if isinstance(part, ast.Quantified) or part.variable is None:
                continue
            single = NODE if isinstance(part, ast.NodePattern) else RELATIONSHIP
            if isinstance(part, ast.RelationshipPattern) and part.length:
                single = _RELATIONSHIPS
            name = part.variable
            if name not in groups:
                groups[name] = self.analyser.declare(scope, name, list_of(single), part)
                self.analyser.analysis.types[singleton_name(groups[name].name)] = single
            elif isinstance(part, ast.RelationshipPattern):
                message = f"Cannot use the same relationship variable `{name}` twice in a pattern"
                self.analyser.fail(part, e.DUPLICATE_RELATIONSHIP, message)
            self.check_kind(part, name, Symbol(name, groups[name].type.item), single)
            part.variable = singleton_name(groups[name].name)

    # ------------------------------------------------------------------------------------------------ conditions

    def _conditions(self, path: ast.PathPattern, scope: Scope, before: Scope) -> None:
        self.analyser.analysis.has_pattern = True
        for part in path_parts(path):
            if isinstance(part, ast.Quantified):
                reason = "is not visible inside a quantified pattern, which sees only variables bound before the MATCH"
                new = [name for name in scope.names if before.find(name) is None]
                inner = self._inside(part, before.without(new, e.OUT_OF_PATTERN, reason))
                self._conditions(part.path, inner, before)
                self.expressions.where(part.where, inner)
            else:
                self._part(part, scope)
        self.expressions.where(path.where, scope)
        if path.selector is not None:
            self.expressions.expect(path.selector.count, Scope(), INTEGER)

    def _inside(self, pattern: ast.Quantified, before: Scope) -> Scope:
        """Returns the scope inside a quantified path pattern.

        It has the previously bound variables, and the pattern's own variables as single values.
        """
        inner = before.copy()
        types = self.analyser.analysis.types
        for part in path_parts(pattern.path):
            if not isinstance(part, ast.Quantified) and part.variable is not None:
                inner.names[display_name(part.variable)] = Symbol(
                    part.variable, types[part.variable]
                )
        return inner

    def _part(self, part: ast.NodePattern | ast.RelationshipPattern, scope: Scope) -> None:
        if isinstance(part.properties, ast.Parameter):
            message = "A parameter cannot be used as the properties of a pattern in MATCH; write {key: $value}"
            self.analyser.fail(part.properties, e.PARAMETER_MAP, message)
        if part.properties is not None:
            self.expressions.value(part.properties, scope)
        labels = part.labels if isinstance(part, ast.NodePattern) else part.types
        self.expressions.label_values(labels, scope)
        if part.where is None:
            return
        if isinstance(part, ast.RelationshipPattern) and part.length and part.variable is not None:
            # The condition of a variable-length relationship applies to each single relationship.
            scope = scope.copy()
            scope.names[display_name(part.variable)] = Symbol(part.variable, RELATIONSHIP)
        self.expressions.where(part.where, scope)
