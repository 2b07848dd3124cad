"""Plans WITH and RETURN: projection, aggregation, DISTINCT, ORDER BY, SKIP, LIMIT and WHERE."""

from typing import Any

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering, add_filters
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.planner.slots import is_volatile_call
from samyama._cypher.semantic.aggregation import find_aggregate, is_aggregate, is_simple_key
from samyama._cypher.semantic.signatures import CSV_POSITION
from samyama._cypher.tree import conjuncts, signature, walk

__all__ = ["Column", "plan_projection"]

#: A column: its name, its slot, and the item of the projection that it comes from, or None.
Column = tuple[str, int, ast.Item | None]


def plan_projection(
    context: Context, source: p.Operator, names: Names, clause: ast.Projection, outer: Names
) -> tuple[p.Operator, Names, list[Column]]:
    """Plans a projection. ``outer`` has the variables of the row for which a subquery runs.

    Returns the operator, the slots of all variables after the clause, and the columns in order.
    """
    is_grouped = any(find_aggregate(item.expression) for item in clause.items)
    if is_grouped:
        # A group does not correspond to a single line of a file.
        retained = outer | {
            name: slot for name, slot in names.items() if name not in CSV_POSITION.values()
        }
        source, columns = _aggregate(context, source, names, retained, clause.items)
        names = retained
    else:
        source, columns = _project(context, source, names, clause.items)
    new = {name: slot for name, slot, _ in columns}
    if clause.distinct:
        source = p.Distinct(input=source, slots=list(new.values()))
    # Names that are no longer visible stay in ``names``, because no later clause uses them.
    # Variables from outside a subquery are still needed.
    names = names | new
    source = _order(context, source, clause, names)
    lowering = Lowering(context, names, Patterns)
    source = add_filters(
        source, [lowering.lower(condition) for condition in conjuncts(clause.where)]
    )
    return source, names, columns


def _project(
    context: Context, source: p.Operator, names: Names, items: list[ast.Item]
) -> tuple[p.Operator, list[Column]]:
    columns: list[Column] = []
    slots: list[int] = []
    expressions: list[p.Expression] = []
    lowering = Lowering(context, names, Patterns)
    for item in items:
        if isinstance(item.expression, ast.Variable):
            # A variable under another name keeps its slot, so nothing is copied.
            columns.append((item.name, names[item.expression.name], item))
            continue
        slot = context.new_slot()
        slots.append(slot)
        expressions.append(lowering.lower(item.expression))
        columns.append((item.name, slot, item))
    if slots:
        source = p.Projection(input=source, slots=slots, expressions=expressions)
    return source, columns


def _aggregate(
    context: Context, source: p.Operator, names: Names, retained: Names, items: list[ast.Item]
) -> tuple[p.Operator, list[Column]]:
    """Plans a projection with aggregates.

    The grouping keys are computed first, then the aggregates, then the items that use both.
    """
    keys = Lowering(context, names, Patterns)
    key_slots: dict[int, int] = {}
    expressions: list[p.Expression] = []
    grouped_names = dict(retained)
    for index, item in enumerate(items):
        if find_aggregate(item.expression):
            continue
        slot = key_slots[index] = context.new_slot()
        expressions.append(keys.lower(item.expression))
        if isinstance(item.expression, ast.Variable):
            grouped_names[item.expression.name] = slot
    #: Keys that can be used alongside an aggregate: variables and properties of variables.
    simple: dict[Any, int] = {}
    others = [item for index, item in enumerate(items) if index not in key_slots]
    if not all(is_aggregate(item.expression) for item in others):
        simple = {
            signature(items[index].expression): slot
            for index, slot in key_slots.items()
            if is_simple_key(items[index].expression)
        }
    aggregates = _Aggregates(context, keys)
    output_lowering = Lowering(
        context, grouped_names, Patterns, replace=simple, aggregate=aggregates.make
    )
    columns: list[Column] = []
    output_slots: list[int] = []
    output_expressions: list[p.Expression] = []
    for index, item in enumerate(items):
        if index not in key_slots:
            output_slots.append(context.new_slot())
            output_expressions.append(output_lowering.lower(item.expression))
        columns.append(
            (item.name, key_slots.get(index, output_slots[-1] if output_slots else -1), item)
        )
    source = p.Aggregation(
        input=source,
        key_slots=list(key_slots.values()),
        keys=expressions,
        aggregates=aggregates.found,
    )
    return p.Projection(input=source, slots=output_slots, expressions=output_expressions), columns


class _Aggregates:
    """Collects the aggregates of a projection. Equal aggregates are computed only once, unless they are random."""

    def __init__(self, context: Context, arguments: Lowering) -> None:
        self.context, self.arguments = context, arguments
        self.found: list[p.Aggregate] = []
        self.slots: dict[Any, int] = {}

    def make(self, call: ast.Call) -> p.Expression:
        """Returns the expression that reads the result of an aggregate."""
        key = signature(call)
        if key not in self.slots or any(map(is_volatile_call, walk(call))):
            self.slots[key] = slot = self.context.new_slot()
            function = "count_star" if call.star else call.name.lower()
            arguments = self.arguments.all(call.arguments)
            self.found.append(p.Aggregate(slot, function, arguments, call.distinct))
        return p.Slot(self.slots[key])


def _order(
    context: Context, source: p.Operator, clause: ast.Projection, names: Names
) -> p.Operator:
    constants = Lowering(context, {}, Patterns)
    skip, limit = constants.optional(clause.skip), constants.optional(clause.limit)
    if clause.order:
        lowering = Lowering(context, names, Patterns)
        source = p.Sort(
            input=source,
            keys=[lowering.lower(item.expression) for item in clause.order],
            descending=[item.descending for item in clause.order],
        )
    if skip is not None:
        source = p.Skip(input=source, count=skip)
    if limit is not None:
        source = p.Limit(input=source, count=limit, exhaust=context.writes)
    return source
