"""Checks expressions: resolves every variable and checks the type of every operand.

Nothing is evaluated. An error that depends on a value, such as a list index that is not an integer or a step of 0, is
left to the executor. The TCK expects some of these errors at run time even if the value is a literal.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import reduce
from typing import TYPE_CHECKING, Any, ClassVar

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import did_you_mean
from samyama._cypher.parser.atoms import CONCATENATE
from samyama._cypher.parser.expressions import IS_NORMALIZED, IS_TYPE, MAP_FROM_PAIRS
from samyama._cypher.replacements import replacement_hint
from samyama._cypher.semantic import aggregation, arithmetic
from samyama._cypher.semantic.scope import Scope, Symbol
from samyama._cypher.semantic.signatures import BY_NAME, SYNTAX, Function, function_of
from samyama._cypher.semantic.types import (
    ANY,
    BOOLEAN,
    FLOAT,
    INTEGER,
    LIST,
    MAP,
    NULL,
    PATH,
    STRING,
    Type,
    is_compatible,
    join,
    list_of,
    of,
)

if TYPE_CHECKING:
    from samyama._cypher.semantic.queries import Queries

__all__ = ["Expressions"]

#: The result types of the functions that the parser puts in place of operators.
_OPERATOR_RESULTS = {
    IS_TYPE: BOOLEAN,
    IS_NORMALIZED: BOOLEAN,
    MAP_FROM_PAIRS: MAP,
    CONCATENATE: ANY,
}

_ENTITY = of("NODE", "RELATIONSHIP")
#: What a label or type written as ``$(...)`` can be.
NAMES = of("STRING", "LIST")
_HAS_KEYS = of("NODE", "RELATIONSHIP", "MAP")
#: What can appear before a dot: maps, nodes, relationships, and values with components such as dates.
_HAS_PROPERTIES = of(
    "NODE",
    "RELATIONSHIP",
    "MAP",
    "POINT",
    "DURATION",
    "DATE",
    "LOCAL_TIME",
    "ZONED_TIME",
    "LOCAL_DATETIME",
    "ZONED_DATETIME",
)
#: The executor's version of uuid() with arguments. It is deterministic, so it can be used in an index seek.
UUID_OF_PARTS = "uuid of parts"
#: The executor's version of range() that rejects floats.
RANGE_OF_INTEGERS = "range of integers"
_SIGNED = of("INTEGER", "FLOAT", "DURATION")
_LITERALS: dict[type, Type] = {
    bool: BOOLEAN,
    int: INTEGER,
    float: FLOAT,
    str: STRING,
    type(None): NULL,
}


class Expressions:
    """Resolves expressions and finds their types. Every method completes the expression in place."""

    def __init__(self, queries: Queries) -> None:
        self.queries, self.analyser = queries, queries.analyser

    # --------------------------------------------------------------------------------------------- for other modules

    def value(self, node: ast.Expr, scope: Scope) -> Type:
        """Resolves an expression and returns its type."""
        return self._readers[type(node)](self, node, scope)

    def expect(self, node: ast.Expr, scope: Scope, expected_type: Type) -> Type:
        """Resolves an expression, and fails if it cannot have the type ``expected_type``."""
        found = self.value(node, scope)
        if not is_compatible(found, expected_type):
            message = f"Type mismatch: expected {expected_type} but was {found}"
            self.analyser.fail(node, e.WRONG_TYPE, message)
        return found

    def predicate(self, node: ast.Expr, scope: Scope) -> None:
        """Resolves a condition. This is the only place where a pattern can appear without ``exists()``."""
        if isinstance(node, ast.PatternPredicate):
            self._existence(node, scope)
        else:
            self.expect(node, scope, BOOLEAN)

    def where(self, node: ast.Expr | None, scope: Scope) -> None:
        if node is not None:
            with self.analyser.aggregates("in WHERE; use WITH first"):
                self.predicate(node, scope)

    def element_type(self, node: ast.Expr, scope: Scope) -> Type:
        """Resolves a list and returns the type of its elements."""
        return self.expect(node, scope, LIST).item

    def local(self, scope: Scope, name: str, kind: Type) -> tuple[Scope, Symbol]:
        """Returns a scope with a new local variable, which may shadow an existing one."""
        self.analyser.pass_variables(0, scope.size)
        inner = scope.copy()
        symbol = inner.names[name] = self.analyser.symbol(name, kind)
        return inner, symbol

    # ---------------------------------------------------------------------------------------------------- leaves

    def _literal(self, node: ast.Literal, _: Scope) -> Type:
        return _LITERALS[type(node.value)]

    def _parameter(self, _: ast.Parameter, __: Scope) -> Type:
        return ANY

    def _variable(self, node: ast.Variable, scope: Scope) -> Type:
        symbol = self.analyser.resolve(scope, node.name, node)
        node.name = symbol.name
        return symbol.type

    def _list(self, node: ast.ListLiteral, scope: Scope) -> Type:
        types = [self.value(item, scope) for item in node.items]
        return list_of(reduce(join, types)) if types else LIST

    def _map(self, node: ast.MapLiteral, scope: Scope) -> Type:
        for value in node.values:
            self.value(value, scope)
        return MAP

    # ------------------------------------------------------------------------------------------------- operators

    def _property(self, node: ast.Property, scope: Scope) -> Type:
        found = self.value(node.entity, scope)
        if not is_compatible(found, _HAS_PROPERTIES):
            # The TCK expects a TypeError here but, for a path, a SyntaxError.
            problem = e.WRONG_TYPE if found == PATH else e.NO_PROPERTIES
            message = f"Type mismatch: expected Map, Node or Relationship but was {found}"
            hint = "; use nodes() or relationships()" if found == PATH else ""
            self.analyser.fail(node.entity, problem, message + hint)
        return ANY

    def _index(self, node: ast.Index, scope: Scope) -> Type:
        container = self.value(node.container, scope)
        self.value(node.index, scope)
        return container.item

    def _slice(self, node: ast.Slice, scope: Scope) -> Type:
        found = self.value(node.list, scope)
        for bound in (node.first, node.last):
            if bound is not None:
                self.value(bound, scope)
        return found

    def _unary(self, node: ast.Unary, scope: Scope) -> Type:
        if node.operator == "NOT":
            self.predicate(node.operand, scope)
            return BOOLEAN
        if node.operator == "+":
            return self.value(node.operand, scope)
        if node.operator == "-":
            return self.expect(node.operand, scope, _SIGNED)
        self.value(node.operand, scope)
        return BOOLEAN

    def _binary(self, node: ast.Binary, scope: Scope) -> Type:
        operator = node.operator
        if operator in ("AND", "OR", "XOR"):
            self.predicate(node.left, scope)
            self.predicate(node.right, scope)
            return BOOLEAN
        left = self.value(node.left, scope)
        if operator == "IN":
            self.expect(node.right, scope, LIST)
            return BOOLEAN
        right = self.value(node.right, scope)
        if operator not in "+-*/%^":
            return BOOLEAN
        expected = arithmetic.operands(operator, left, right)
        for operand, found, allowed in zip(
            (node.left, node.right), (left, right), expected, strict=True
        ):
            if not is_compatible(found, allowed):
                message = f"Type mismatch: expected {allowed} for `{operator}` but was {found}"
                self.analyser.fail(operand, e.WRONG_TYPE, message)
        return arithmetic.result(operator, left, right)

    def _comparison(self, node: ast.Comparison, scope: Scope) -> Type:
        for operand in node.operands:
            self.value(operand, scope)
        return BOOLEAN

    def _has_labels(self, node: ast.HasLabels, scope: Scope) -> Type:
        self.expect(node.entity, scope, _ENTITY)
        self.label_values(node.labels, scope)
        return BOOLEAN

    def label_values(self, labels: ast.LabelExpr | None, scope: Scope) -> None:
        """Resolves the expressions of labels that are written ``$(...)``, anywhere in a label expression."""
        match labels:
            case ast.DynamicLabel():
                self.expect(labels.value, scope, NAMES)
            case ast.LabelNot():
                self.label_values(labels.operand, scope)
            case ast.LabelAnd() | ast.LabelOr():
                for operand in labels.operands:
                    self.label_values(operand, scope)

    def _case(self, node: ast.Case, scope: Scope) -> Type:
        if node.subject is not None:
            self.value(node.subject, scope)
        for when in node.whens:
            if node.subject is None:
                self.predicate(when, scope)
            else:
                self.value(when, scope)
        results = [*node.thens, *([node.otherwise] if node.otherwise is not None else [])]
        return reduce(join, [self.value(result, scope) for result in results])

    # ------------------------------------------------------------------------------------------------- functions

    def _call(self, node: ast.Call, scope: Scope) -> Type:
        if node.name in _OPERATOR_RESULTS:
            for argument in node.arguments:
                self.value(argument, scope)
            return _OPERATOR_RESULTS[node.name]
        user_defined = self.analyser.registry.functions
        declared = user_defined.get(node.name.lower())
        function = function_of(declared) if declared else BY_NAME.get(node.name.lower())
        if function is None:
            if node.name.lower() in ("graph.byname", "graph.byelementid"):
                message = f"`{node.name}` is only allowed at the first position of a USE clause"
                self.analyser.fail(node, e.MISPLACED_GRAPH_FUNCTION, message)
            names = [
                *(known.name for known in BY_NAME.values()),
                *(known.name for known in user_defined.values()),
                *SYNTAX,
            ]
            hint = replacement_hint(node.name) or did_you_mean(node.name, names)
            message = f"Unknown function '{node.name}'{hint}"
            self.analyser.fail(node, e.UNKNOWN_FUNCTION, message)
        self._check_form(node, function)
        if function.is_aggregating:
            with aggregation.argument(self.analyser, node):
                types = [self.value(argument, scope) for argument in node.arguments]
        else:
            types = [self.value(argument, scope) for argument in node.arguments]
        for index, (argument, found) in enumerate(zip(node.arguments, types, strict=True)):
            expected = function.expected_type(index)
            if (
                expected == MAP
                and function.name.startswith("apoc.")
                and _may_be_entity(argument, found)
            ):
                # APOC accepts a node or relationship in place of its property map.
                node.arguments[index] = ast.Call(
                    argument.start, argument.end, "properties", [argument]
                )
            elif not is_compatible(found, expected):
                message = f"Type mismatch: {function.name}() expected {expected} but was {found}"
                self.analyser.fail(argument, e.WRONG_TYPE, message)
        if function.name == "range" and FLOAT in types:
            # range() truncates a float that comes from the data. The TCK expects a float in the
            # text to fail.
            node.name = RANGE_OF_INTEGERS
        if function.name == "uuid" and types:
            node.name = UUID_OF_PARTS
        return function.result_type(types)

    def _check_form(self, node: ast.Call, function: Function) -> None:
        if node.star:
            if function.name != "count":
                message = f"Invalid input '*': only count(*) is allowed, not {function.name}(*)"
                self.analyser.fail(node, e.UNEXPECTED_SYNTAX, message)
            return
        if node.distinct and not function.is_aggregating:
            message = f"DISTINCT cannot be used in {function.name}(), which is not an aggregating function"
            self.analyser.fail(node, e.DISTINCT_NOT_AGGREGATING, message)
        count = len(node.arguments)
        if function.min_arity <= count and (
            function.max_arity is None or count <= function.max_arity
        ):
            return
        expected = f"{function.min_arity}"
        if function.max_arity is None:
            expected = f"at least {expected}"
        elif function.max_arity != function.min_arity:
            expected += f" to {function.max_arity}"
        noun = "argument" if expected.endswith("1") and " to " not in expected else "arguments"
        message = f"{function.name}() takes {expected} {noun}, got {count}: {function.signature}"
        self.analyser.fail(node, e.WRONG_ARGUMENT_COUNT, message)

    # -------------------------------------------------------------------------------------------- comprehensions

    def _list_comprehension(self, node: ast.ListComprehension, scope: Scope) -> Type:
        item = self.element_type(node.list, scope)
        inner, symbol = self.local(scope, node.variable, item)
        node.variable = symbol.name
        with self.analyser.aggregates("inside a list comprehension"):
            if node.where is not None:
                self.predicate(node.where, inner)
            if node.projection is not None:
                return list_of(self.value(node.projection, inner))
        return list_of(item)

    def _quantifier(self, node: ast.Quantifier, scope: Scope) -> Type:
        inner, symbol = self.local(scope, node.variable, self.element_type(node.list, scope))
        node.variable = symbol.name
        with self.analyser.aggregates(f"inside {node.kind}()"):
            self.predicate(node.where, inner)
        return BOOLEAN

    def _reduce(self, node: ast.Reduce, scope: Scope) -> Type:
        initial = self.value(node.initial, scope)
        # The accumulator takes the value of the body, which may have another type.
        inner, accumulator = self.local(scope, node.accumulator, ANY)
        inner, item = self.local(inner, node.variable, self.element_type(node.list, scope))
        node.accumulator, node.variable = accumulator.name, item.name
        with self.analyser.aggregates("inside reduce()"):
            return join(initial, self.value(node.body, inner))

    def _map_projection(self, node: ast.MapProjection, scope: Scope) -> Type:
        self.expect(node.subject, scope, _HAS_KEYS)
        for _, value in node.items:
            if value is not None:
                self.value(value, scope)
        return MAP

    # --------------------------------------------------------------------------------------- patterns and subqueries

    def _existence(self, node: ast.PatternPredicate, scope: Scope) -> Type:
        self.queries.patterns.exist(node.path, scope)
        return BOOLEAN

    def _pattern_predicate(self, node: ast.PatternPredicate, scope: Scope) -> Type:
        if node.explicit:
            return self._existence(node, scope)
        message = (
            "A pattern can only be tested for existence, where a Boolean is expected;"
            " use a pattern comprehension or COUNT { } instead"
        )
        self.analyser.fail(node, e.PATTERN_AS_VALUE, message)

    def _pattern_comprehension(self, node: ast.PatternComprehension, scope: Scope) -> Type:
        self.analyser.pass_variables(node, scope.size)
        inner = scope.copy()
        with self.analyser.aggregates("inside a pattern comprehension"):
            self.queries.patterns.match([node.path], inner)
            if node.where is not None:
                self.predicate(node.where, inner)
            return list_of(self.value(node.projection, inner))

    def _subquery(self, node: ast.Subquery, scope: Scope) -> Type:
        name = f"{node.kind.upper()} {{ }}"
        for part in node.query.parts:
            if returned := part.final_return:
                returned.is_counted = node.kind != "collect"
        with self.analyser.aggregates("here"), self.analyser.writes(name):
            columns = self.queries.query(node.query, scope.enclosing())
        for part in node.query.parts:
            if part.use is not None:
                self.queries.subqueries.import_visible(part, node, scope)
        if node.kind != "collect":
            return BOOLEAN if node.kind == "exists" else INTEGER
        if len(columns) != 1:
            message = "COLLECT { } must end with RETURN of exactly one column"
            self.analyser.fail(node, e.ONE_COLUMN, message)
        return list_of(columns[0][1].type)

    _readers: ClassVar[dict[type, Callable[[Any, Any, Scope], Type]]] = {
        ast.Literal: _literal,
        ast.Parameter: _parameter,
        ast.Variable: _variable,
        ast.Property: _property,
        ast.Index: _index,
        ast.Slice: _slice,
        ast.ListLiteral: _list,
        ast.MapLiteral: _map,
        ast.Unary: _unary,
        ast.Binary: _binary,
        ast.Comparison: _comparison,
        ast.HasLabels: _has_labels,
        ast.Call: _call,
        ast.Case: _case,
        ast.ListComprehension: _list_comprehension,
        ast.Quantifier: _quantifier,
        ast.Reduce: _reduce,
        ast.PatternComprehension: _pattern_comprehension,
        ast.PatternPredicate: _pattern_predicate,
        ast.Subquery: _subquery,
        ast.MapProjection: _map_projection,
    }


def _may_be_entity(value: ast.Expr, kind: Type) -> bool:
    is_possible = not kind.names.isdisjoint(("NODE", "RELATIONSHIP"))
    return is_possible and not isinstance(value, ast.Parameter | ast.Literal | ast.Property)
