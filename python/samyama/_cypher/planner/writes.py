"""Plans the write clauses: CREATE, MERGE, SET, REMOVE, DELETE and FOREACH."""

from itertools import pairwise, zip_longest

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering, has_subplan, slots_of
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.tree import label_parts, path_parts, pin_literals, signature, variables, walk

__all__ = ["plan_write"]

_PARTS = (ast.NodePattern, ast.RelationshipPattern)
_SUBQUERIES = (ast.Subquery, ast.PatternPredicate, ast.PatternComprehension)


def plan_write(
    context: Context, source: p.Operator, names: Names, clause: ast.Clause
) -> tuple[p.Operator, Names]:
    """Plans a write clause. Returns the operator, and the slots of all variables after the clause."""
    context.writes = True
    match clause:
        case ast.Create():
            return _plan_create(context, source, names, clause)
        case ast.Merge():
            return _plan_merge(context, source, names, clause)
        case ast.Set():
            return p.Set(input=source, items=_items(context, names, clause.items)), names
        case ast.Delete():
            targets = Lowering(context, names, Patterns).all(clause.targets)
            return p.Delete(input=source, targets=targets, detach=clause.detach), names
        case ast.Foreach():
            return _plan_foreach(context, source, names, clause), names
        case _:
            raise AssertionError(f"not an updating clause: {clause}")


def _plan_create(
    context: Context, source: p.Operator, names: Names, clause: ast.Create
) -> tuple[p.Operator, Names]:
    source, computed = _run_subqueries(context, source, names, clause)
    names = dict(names)
    for path in clause.paths:
        new = _NewPattern(context, names, computed)
        new.add(path)
        source = _create(source, new)
        source = _bind_path(context, source, names, path, new.slots)
    return source, names


def _run_subqueries(
    context: Context, source: p.Operator, names: Names, clause: ast.Create
) -> tuple[p.Operator, dict[int, int]]:
    """Computes the properties that have subqueries for all rows first, so that they do not see what the clause creates.

    Returns their slots by ``id()``. Properties that use a variable of the clause itself cannot be computed early.
    """
    parts: list[ast.NodePattern | ast.RelationshipPattern] = [
        part for path in clause.paths for part in path_parts(path) if isinstance(part, _PARTS)
    ]
    declared = {part.variable for part in parts} | {path.variable for path in clause.paths}
    new = {name for name in declared if name is not None and name not in names}

    def is_early(value: ast.Expr) -> bool:
        has_subquery = any(isinstance(node, _SUBQUERIES) for node in walk(value))
        return has_subquery and not variables(value) & new

    maps = [part.properties for part in parts if isinstance(part.properties, ast.MapLiteral)]
    early = [value for properties in maps for value in properties.values if is_early(value)]
    if not early:
        return source, {}
    slots = {id(value): context.new_slot() for value in early}
    values = Lowering(context, names, Patterns).all(early)
    projection = p.Projection(input=source, slots=[*slots.values()], expressions=values)
    return p.Eager(input=projection), slots


def _create(source: p.Operator, new: _NewPattern) -> p.Operator:
    """Adds the pattern to the Create operator below if that is possible, else adds a new operator.

    Scripts create hundreds of patterns in a row, which would otherwise become as many operators. But Create creates all
    its nodes before its relationships. So a new operator is needed if the properties of a node use a relationship of
    the operator below, or read the graph.
    """
    if isinstance(source, p.Create):
        needed = [node.properties for node in new.nodes if node.properties is not None]
        read = set[int]().union(*map(slots_of, needed))
        has_dependency = read and any(rel.slot in read for rel in source.relationships)
        if not has_dependency and not any(map(has_subplan, needed)):
            return p.Create(
                input=source.input,
                nodes=[*source.nodes, *new.nodes],
                relationships=[*source.relationships, *new.relationships],
            )
    return p.Create(input=source, nodes=new.nodes, relationships=new.relationships)


def _bind_path(
    context: Context, source: p.Operator, names: Names, path: ast.PathPattern, slots: list[int]
) -> p.Operator:
    """Adds the variable of the path, if it has one."""
    if path.variable is None:
        return source
    slot = names[path.variable] = context.new_slot()
    return p.Projection(input=source, slots=[slot], expressions=[p.PathBuild(slots)])


class _NewPattern:
    """What one path creates.

    ``slots`` holds the slots of all its parts in order, also of parts that existed before.
    """

    def __init__(
        self, context: Context, names: Names, computed: dict[int, int] | None = None
    ) -> None:
        self.context, self.names, self.computed = context, names, computed or {}
        self.nodes: list[p.CreateNode] = []
        self.relationships: list[p.CreateRelationship] = []
        self.slots: list[int] = []

    def add(self, path: ast.PathPattern) -> None:
        self.slots.append(self._node(path.nodes[0]))
        for pattern, node in zip(path.relationships, path.nodes[1:], strict=True):
            assert isinstance(pattern, ast.RelationshipPattern), "quantified parts are rejected"
            right = self._node(node)
            slot = self._relationship(pattern, self.slots[-1], right)
            self.slots += [slot, right]

    def _properties(self, lowering: Lowering, properties: ast.Expr | None) -> p.Expression | None:
        if not self.computed or not isinstance(properties, ast.MapLiteral):
            return lowering.optional(properties)
        values = [
            p.Slot(self.computed[id(value)])
            if id(value) in self.computed
            else lowering.lower(value)
            for value in properties.values
        ]
        return p.MapLiteral(properties.keys, values)

    def _node(self, node: ast.NodePattern) -> int:
        if node.variable is not None and node.variable in self.names:
            return self.names[node.variable]
        slot = self.context.new_slot()
        names, values, _ = label_parts(node.labels)
        lowering = Lowering(self.context, self.names, Patterns)
        properties = self._properties(lowering, node.properties)
        self.nodes.append(p.CreateNode(slot, names, properties, lowering.all(values)))
        if node.variable is not None:
            self.names[node.variable] = slot
        return slot

    def _relationship(self, pattern: ast.RelationshipPattern, left: int, right: int) -> int:
        slot = self.context.new_slot()
        names, values, _ = label_parts(pattern.types)
        name, value = next(zip_longest(names, values))
        lowering = Lowering(self.context, self.names, Patterns)
        start, end = (right, left) if pattern.direction == "in" else (left, right)
        properties = self._properties(lowering, pattern.properties)
        self.relationships.append(
            p.CreateRelationship(slot, name, start, end, properties, lowering.optional(value))
        )
        if pattern.variable is not None:
            self.names[pattern.variable] = slot
        return slot


def _plan_merge(
    context: Context, source: p.Operator, names: Names, clause: ast.Merge
) -> tuple[p.Operator, Names]:
    """Plans MERGE. The pattern is planned twice: once to match it and once to create it.

    A match is copied to the slots that the created pattern uses, so that later clauses find both in
    the same place.
    """
    path = clause.path
    _name_all(path)
    names_after = dict(names)
    new = _NewPattern(context, names_after)
    new.add(path)
    bare = ast.PathPattern(path.start, path.end, None, path.nodes, path.relationships)
    right, matched = Patterns(context).plan(p.Argument(), names, [bare], None)
    found = [matched[name] for part in path_parts(path) if (name := part.variable) is not None]
    renames = {m: c for m, c in zip(found, new.slots, strict=True) if m != c}
    if renames:
        right = p.Projection(
            input=right,
            slots=list(renames.values()),
            expressions=[p.Slot(slot) for slot in renames],
        )
    values = Lowering(context, names, Patterns)
    source = p.Merge(
        input=source,
        right=right,
        nodes=new.nodes,
        relationships=new.relationships,
        on_match=_actions(context, names_after, clause.on_match),
        on_create=_actions(context, names_after, clause.on_create),
        not_null=[
            value
            for part in path_parts(path)
            if isinstance(part, _PARTS) and isinstance(part.properties, ast.MapLiteral)
            for value in values.all(part.properties.values)
        ],
    )
    source = _bind_path(context, source, names_after, path, new.slots)
    return source, {name: slot for name, slot in names_after.items() if not name.startswith("\0")}


def _name_all(path: ast.PathPattern) -> None:
    """Names the anonymous elements, so that the match and create branches can refer to the same ones.

    No query can write these names.
    """
    for number, part in enumerate(path_parts(path)):
        if isinstance(part, _PARTS) and part.variable is None:
            part.variable = f"\0merge{number}"


def _actions(context: Context, names: Names, clauses: list[ast.Set]) -> list[p.SetItem]:
    """Translates the ON CREATE or ON MATCH clauses of a MERGE. Each sees the changes of the previous ones."""
    return [item for clause in clauses for item in _items(context, names, clause.items)]


def _items(context: Context, names: Names, items: list[ast.Node]) -> list[p.SetItem]:
    """Translates the items of SET or REMOVE."""
    lowering = Lowering(context, names, Patterns)
    lower = lowering.lower
    result: list[p.SetItem] = []
    for previous, item in pairwise([None, *items]):
        match item:
            case ast.SetProperty():
                key = p.Literal(item.key)
                new = p.SetProperty(lower(item.entity), [key], [lower(item.value)])
                _add_property(result, new, may_join=_names_same_entity(previous, item))
            case ast.SetProperties():
                entity, value = lower(item.entity), lower(item.value)
                result.append(p.SetProperties(entity, value, item.replace))
            case ast.SetLabels():
                values = lowering.all(item.values)
                result.append(p.SetLabels(lower(item.entity), item.labels, values))
            case ast.RemoveProperty():
                result.append(p.RemoveProperty(lower(item.entity), item.key))
            case ast.RemoveLabels():
                values = lowering.all(item.values)
                result.append(p.RemoveLabels(lower(item.entity), item.labels, values))
            case _:
                raise AssertionError(f"no such item: {item}")
    return result


def _names_same_entity(previous: ast.Node | None, item: ast.SetProperty) -> bool:
    """Two names for one entity can share a slot, but their properties are set one after the other."""
    if not isinstance(previous, ast.SetProperty):
        return False
    # If their literals differ, the plan is wrong for a statement in which they are equal.
    pin_literals(previous.entity)
    pin_literals(item.entity)
    return bool(signature(previous.entity) == signature(item.entity))


def _add_property(items: list[p.SetItem], new: p.SetProperty, *, may_join: bool) -> None:
    """Adds an item. Consecutive items on the same entity become one, whose values are computed before any is set."""
    last = items[-1] if may_join else None
    if isinstance(last, p.SetProperty):
        new = p.SetProperty(last.entity, last.keys + new.keys, last.values + new.values)
        items.pop()
    items.append(new)


def _plan_foreach(
    context: Context, source: p.Operator, names: Names, clause: ast.Foreach
) -> p.Operator:
    items = Lowering(context, names, Patterns).lower(clause.list)
    slot = context.new_slot()
    inner = names | {clause.variable: slot}
    body: p.Operator = p.Argument()
    for step in clause.body:
        body, inner = plan_write(context, body, inner, step)
    return p.Foreach(input=source, slot=slot, list=items, body=body)
