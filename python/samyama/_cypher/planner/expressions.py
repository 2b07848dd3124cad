"""Lowers syntax tree expressions to plan expressions."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.parser import parse_expression
from samyama._cypher.parser.expressions import PROCEDURE_ARGUMENT
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.rules import partial_list, rewrite_subplan
from samyama._cypher.planner.slots import FIRST_COLUMN_PROCEDURE, slots_read
from samyama._cypher.planner.trees import walk_plan
from samyama._cypher.privileges import EXTENSION_PREFIXES
from samyama._cypher.semantic.aggregation import is_aggregate
from samyama._cypher.semantic.signatures import (
    BY_NAME,
    CSV_POSITION,
    DEFINED,
    VOLATILE_FUNCTIONS,
    Argument,
    Function,
    function_of,
)
from samyama._cypher.semantic.types import ANY
from samyama._cypher.tree import signature, walk

if TYPE_CHECKING:
    from samyama._cypher.planner.patterns import Patterns

__all__ = ["Lowering", "add_filters", "has_subplan", "slots_of"]

BINARY = {
    "+": "add",
    "-": "sub",
    "*": "mul",
    "/": "div",
    "%": "mod",
    "^": "pow",
    "XOR": "xor",
    "IN": "in",
    "STARTS WITH": "starts_with",
    "ENDS WITH": "ends_with",
    "CONTAINS": "contains",
    "=~": "regex",
}
UNARY = {"NOT": "not", "-": "neg", "+": "pos", "IS NULL": "is_null", "IS NOT NULL": "is_not_null"}
#: In a function body, returns the first column of a dynamic query.
FIRST_COLUMN = "first column"
#: An inlined call takes up to a hundred times as much memory as its text.
EXPANDED_CALLS_MAX = 2_000

#: More adjacent predicates than this become a single filter, because each filter is one more
#: level of the plan.
FILTERS_MAX = 16


def add_filters(source: p.Operator, predicates: Sequence[p.Expression]) -> p.Operator:
    if len(predicates) > FILTERS_MAX:
        return p.Filter(input=source, predicate=p.And(list(predicates)))
    for predicate in predicates:
        source = p.Filter(input=source, predicate=predicate)
    return source


def slots_of(expression: Any) -> set[int]:
    """Returns every slot that a plan expression reads, including its local variables."""
    found: set[int] = set()
    stack: list[Any] = [expression]
    while stack:
        value = stack.pop()
        kind = value.__class__
        if kind is p.Slot:
            found.add(value.slot)
        elif kind is p.PathBuild:
            found.update(value.slots)
        elif kind is p.Subplan:
            # Operators have many fields that hold the number of a slot.
            found |= slots_read(value)
        elif kind is list:
            stack += value
        elif kind is not str and hasattr(value, "__struct_fields__"):
            stack += [getattr(value, name) for name in value.__struct_fields__]
    return found


def has_subplan(expression: Any) -> bool:
    """Returns whether an expression contains a plan, which can read parts of the graph that no variable holds."""
    return any(isinstance(part, p.Subplan) for part in walk_plan(expression))


class Lowering:
    """Translates expressions that use the variables ``names``.

    ``replace`` maps the signatures of whole expressions to slots that already hold their values. These are the
    grouping keys of a projection. ``aggregate`` translates an aggregate, where one is allowed.
    """

    def __init__(
        self,
        context: Context,
        names: Names,
        patterns: Callable[[Context], Patterns],
        replace: dict[Any, int] | None = None,
        aggregate: Callable[[ast.Call], p.Expression] | None = None,
    ) -> None:
        self.context, self.names, self.patterns = context, names, patterns
        self.replace, self.aggregate = replace or {}, aggregate
        #: Whether this is a function body, in which calls need no privileges.
        self.is_body = False

    def inner(self, names: Names) -> Lowering:
        """Returns a translator with additional variables in scope."""
        inner = Lowering(
            self.context, self.names | names, self.patterns, self.replace, self.aggregate
        )
        inner.is_body = self.is_body
        return inner

    def lower(self, node: ast.Expr) -> p.Expression:
        if self.replace and (slot := self.replace.get(signature(node))) is not None:
            return p.Slot(slot)
        return _lowering(type(node).__name__)(self, node)

    def all(self, nodes: list[ast.Expr]) -> list[p.Expression]:
        return [self.lower(node) for node in nodes]

    def optional(self, node: ast.Expr | None) -> p.Expression | None:
        return None if node is None else self.lower(node)

    # ----------------------------------------------------------------------------------- literals and variables

    def _literal(self, node: ast.Literal) -> p.Expression:
        return p.Literal(node.value) if node.auto is None else p.AutoParameter(node.auto)

    def _parameter(self, node: ast.Parameter) -> p.Expression:
        self.context.use_parameter(node.name)
        return p.Parameter(node.name)

    def _variable(self, node: ast.Variable) -> p.Expression:
        return p.Slot(self.names[node.name])

    # ------------------------------------------------------------------------------------------------ operators

    def _property(self, node: ast.Property) -> p.Expression:
        return p.Property(self.lower(node.entity), node.key)

    def _index(self, node: ast.Index) -> p.Expression:
        return self._optimize_list(p.Index(self.lower(node.container), self.lower(node.index)))

    def _slice(self, node: ast.Slice) -> p.Expression:
        return self._optimize_list(
            p.Slice(self.lower(node.list), self.optional(node.first), self.optional(node.last))
        )

    def _optimize_list(self, expression: p.Expression) -> p.Expression:
        """Avoids building a whole list if the expression uses only part of it."""
        is_off = "partial_list" in self.context.disabled
        return expression if is_off else partial_list.apply(expression) or expression

    def _listliteral(self, node: ast.ListLiteral) -> p.Expression:
        return p.ListLiteral(self.all(node.items))

    def _mapliteral(self, node: ast.MapLiteral) -> p.Expression:
        return p.MapLiteral(node.keys, self.all(node.values))

    def _unary(self, node: ast.Unary) -> p.Expression:
        return p.Unary(UNARY[node.operator], self.lower(node.operand))  # type: ignore[arg-type]

    def _binary(self, node: ast.Binary) -> p.Expression:
        if node.operator in ("AND", "OR"):
            operands = self.all(_flatten(node, node.operator))
            return p.And(operands) if node.operator == "AND" else p.Or(operands)
        return p.Binary(BINARY[node.operator], self.lower(node.left), self.lower(node.right))  # type: ignore[arg-type]

    def _comparison(self, node: ast.Comparison) -> p.Expression:
        return p.Comparison(self.all(node.operands), node.operators)  # type: ignore[arg-type]

    def _haslabels(self, node: ast.HasLabels) -> p.Expression:
        return self.has_labels(self.lower(node.entity), node.labels)

    def has_labels(self, entity: p.Expression, labels: ast.LabelExpr) -> p.Expression:
        """Translates a test of labels or types.

        If it contains values such as ``$(x)``, it is split into several tests, because a value can
        differ from row to row.
        """
        if not any(isinstance(node, ast.DynamicLabel) for node in walk(labels)):
            return p.HasLabels(entity, _lower_labels(labels))
        if not isinstance(entity, p.Slot):
            # A copy of the entity in each test would double the plan at each level of nesting.
            slot = self.context.new_slot()
            test = self.has_labels(p.Slot(slot), labels)
            return p.Index(
                p.ListComprehension(slot, p.ListLiteral([entity]), None, test), p.Literal(0)
            )
        match labels:
            case ast.DynamicLabel():
                name = p.HAS_ANY_LABEL if labels.is_any else p.HAS_ALL_LABELS
                return p.Function(name, [entity, self.lower(labels.value)])
            case ast.LabelNot():
                return p.Unary("not", self.has_labels(entity, labels.operand))
            case ast.LabelAnd():
                return p.And([self.has_labels(entity, operand) for operand in labels.operands])
            case ast.LabelOr():
                return p.Or([self.has_labels(entity, operand) for operand in labels.operands])
            case _:
                raise AssertionError(f"not a label expression: {labels}")

    def _case(self, node: ast.Case) -> p.Expression:
        return p.Case(
            self.optional(node.subject),
            self.all(node.whens),
            self.all(node.thens),
            self.optional(node.otherwise),
        )

    # ------------------------------------------------------------------------------------------------- functions

    def _call(self, node: ast.Call) -> p.Expression:
        name = node.name.lower()
        if declared := self.context.registry.functions.get(name):
            return self._user_function(node, function_of(declared))
        if name.startswith(EXTENSION_PREFIXES) and not self.is_body:
            self.context.require("execute_function", name=BY_NAME[name].name)
        if name in VOLATILE_FUNCTIONS:
            self.context.has_volatile_call = True
        if name in DEFINED:
            return self._inline_call(node, DEFINED[name])
        if is_aggregate(node):
            assert self.aggregate is not None, "semantic analysis allows aggregates only here"
            return self.aggregate(node)
        if name == FIRST_COLUMN:
            return self._first_column(node)
        if variable := CSV_POSITION.get(name):
            return p.Slot(self.names[variable]) if variable in self.names else p.Literal(None)
        if name == "exists":
            return p.Unary("is_not_null", self.lower(node.arguments[0]))
        return self._optimize_list(p.Function(name, self.all(node.arguments)))

    def _inline_call(self, node: ast.Call, function: Function) -> p.Expression:
        """Returns a function's body. Each argument is computed and checked once: ``[x IN [argument] | body][0]``."""
        self.context.expanded_calls += 1
        if self.context.expanded_calls > EXPANDED_CALLS_MAX:
            self.context.not_supported(
                node, f"A query with this many calls of {function.name}() is not supported"
            )
        call_arguments = _with_defaults(node, function)
        if function.is_aggregating:
            row = ast.ListLiteral(node.start, node.end, call_arguments)
            assert self.aggregate is not None, "semantic analysis allows aggregates only here"
            collector = function.name if function.name == p.PROJECT_GRAPH else "collect"
            values = {
                "rows": self.aggregate(
                    ast.Call(node.start, node.end, collector, [row], node.distinct)
                )
            }
        else:
            pairs = zip(function.arguments, self.all(call_arguments), strict=True)
            values = {
                argument.name: _with_type_check(value, argument, function)
                for argument, value in pairs
            }
        slots = {name: self.context.new_slot() for name in values}
        inner = Lowering(self.context, slots, self.patterns)
        inner.is_body = True
        body = inner.lower(_parse_body(function.body))
        for name, value in reversed(values.items()):
            body = p.Index(
                p.ListComprehension(slots[name], p.ListLiteral([value]), None, body), p.Literal(0)
            )
        return body

    def _user_function(self, node: ast.Call, function: Function) -> p.Expression:
        """Returns a call for one row. The rule ``batch_functions`` finds it by this form."""
        context = self.context
        context.require("execute_function", name=function.name)
        context.has_external_call = context.calls_user_function = True
        pairs = zip(function.arguments, self.all(_with_defaults(node, function)), strict=True)
        arguments, slot = (
            [_with_type_check(value, argument, function) for argument, value in pairs],
            context.new_slot(),
        )
        call = p.ProcedureCall(
            p.Argument(), function.name, arguments, ["return"], [slot], is_function=True
        )
        return p.Index(p.Subplan("collect", call, slot), p.Literal(0))

    def _first_column(self, node: ast.Call) -> p.Expression:
        slot, self.context.has_external_call = self.context.new_slot(), True
        call = p.ProcedureCall(
            input=p.Argument(),
            name=FIRST_COLUMN_PROCEDURE,
            arguments=self.all(node.arguments),
            yield_columns=["value"],
            yield_slots=[slot],
        )
        return p.Subplan("collect", call, slot)

    # -------------------------------------------------------------------------------------------- comprehensions

    def _listcomprehension(self, node: ast.ListComprehension) -> p.Expression:
        source = self.lower(node.list)
        slot = self.context.new_slot()
        inner = self.inner({node.variable: slot})
        return p.ListComprehension(
            slot, source, inner.optional(node.where), inner.optional(node.projection)
        )

    def _quantifier(self, node: ast.Quantifier) -> p.Expression:
        source = self.lower(node.list)
        slot = self.context.new_slot()
        inner = self.inner({node.variable: slot})
        return p.Quantifier(node.kind, slot, source, inner.lower(node.where))  # type: ignore[arg-type]

    def _reduce(self, node: ast.Reduce) -> p.Expression:
        initial, source = self.lower(node.initial), self.lower(node.list)
        accumulator, slot = self.context.new_slot(), self.context.new_slot()
        inner = self.inner({node.accumulator: accumulator, node.variable: slot})
        return p.Reduce(accumulator, initial, slot, source, inner.lower(node.body))

    def _mapprojection(self, node: ast.MapProjection) -> p.Expression:
        subject = self.lower(node.subject)
        maps: list[p.Expression] = []
        keys: list[str] = []
        values: list[p.Expression] = []
        for key, value in node.items:
            if key == "*" and value is None:
                # Explicit keys take precedence, regardless of position.
                maps = [p.Function("properties", [subject])]
                continue
            keys.append(key)
            values.append(p.Property(subject, key) if value is None else self.lower(value))
        return p.Function(p.MAP_PROJECTION, [subject, *maps, p.MapLiteral(keys, values)])

    # ------------------------------------------------------------------------------------------------- subqueries

    def _patternpredicate(self, node: ast.PatternPredicate) -> p.Expression:
        source, _ = self.patterns(self.context).plan(p.Argument(), self.names, [node.path], None)
        return rewrite_subplan(self.context, p.Subplan("exists", source))

    def _patterncomprehension(self, node: ast.PatternComprehension) -> p.Expression:
        source, names = self.patterns(self.context).plan(
            p.Argument(), self.names, [node.path], node.where
        )
        inner = Lowering(self.context, names, self.patterns)
        slot = self.context.new_slot()
        source = p.Projection(
            input=source, slots=[slot], expressions=[inner.lower(node.projection)]
        )
        return rewrite_subplan(self.context, p.Subplan("collect", source, slot))

    def _subquery(self, node: ast.Subquery) -> p.Expression:
        from samyama._cypher.planner.query import plan_inner

        source, columns = plan_inner(self.context, node.query, self.names)
        slot = columns[0][1] if node.kind == "collect" else None
        subplan = p.Subplan(node.kind, source, slot)  # type: ignore[arg-type]
        return rewrite_subplan(self.context, subplan)


@cache
def _parse_body(text: str) -> ast.Expr:
    return parse_expression(text)


def _with_defaults(node: ast.Call, function: Function) -> list[ast.Expr]:
    omitted = function.arguments[len(node.arguments) :]
    return [*node.arguments, *(_parse_body(argument.default or "") for argument in omitted)]


def _with_type_check(value: p.Expression, argument: Argument, function: Function) -> p.Expression:
    if argument.expected_type == ANY:
        return value
    words = [argument.expected_type.written, function.name, argument.name]
    return p.Function(PROCEDURE_ARGUMENT, [value, *map(p.Literal, words)])


def _flatten(node: ast.Expr, operator: str) -> list[ast.Expr]:
    if isinstance(node, ast.Binary) and node.operator == operator:
        return [*_flatten(node.left, operator), *_flatten(node.right, operator)]
    return [node]


def _lower_labels(labels: ast.LabelExpr) -> p.LabelExpr:
    match labels:
        case ast.LabelName():
            return p.LabelName(labels.name)
        case ast.LabelNot():
            return p.LabelNot(_lower_labels(labels.operand))
        case ast.LabelAnd():
            return p.LabelAnd([_lower_labels(operand) for operand in labels.operands])
        case ast.LabelOr():
            return p.LabelOr([_lower_labels(operand) for operand in labels.operands])
        case _:
            return p.LabelAny()


@cache
def _lowering(class_name: str) -> Callable[[Lowering, Any], p.Expression]:
    method: Callable[[Lowering, Any], p.Expression] = getattr(Lowering, f"_{class_name.lower()}")
    return method
