"""CREATE, SET, REMOVE, DELETE, FOREACH (openCypher 9, chapter 5; CIP2015-10-27 "Visibility"; TCK clauses/create, set,
remove, delete).

A clause processes rows in order and items from left to right, and each sees the earlier effects. As in Neo4j 5,
adjacent ``n.key = value`` items with the same ``n`` form one step, whose values are evaluated first.
"""

from collections.abc import Mapping
from itertools import groupby
from typing import Any

from tests.support.reference import labels
from tests.support.reference.context import Context, Env
from tests.support.reference.errors import fail
from tests.support.reference.expressions import evaluate
from tests.support.reference.functions.lists import require_live
from tests.support.reference.graph import Node, Path, Relationship
from tests.support.reference.kinds import kind
from tests.support.reference.types import is_storable

from samyama._cypher import ast
from samyama._cypher.tree import signature

__all__ = ["check_no_dangling", "create", "delete", "set_items", "storable"]


def storable(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Drop nulls, and reject values that cannot be stored."""
    non_null = {key: value for key, value in properties.items() if value is not None}
    for key, value in non_null.items():
        if not is_storable(value):
            fail("TypeError", "InvalidPropertyType", f"{key}: {value!r}")
        if isinstance(value, list) and any(isinstance(item, float) for item in value):
            non_null[key] = [float(item) for item in value]
    return non_null


def _properties(context: Context, node: ast.Expr | None, env: Env) -> dict[str, Any]:
    value = evaluate(context, node, env)
    if value is None:
        return {}
    if not isinstance(value, dict):
        fail("TypeError", "InvalidArgumentType", f"properties are a map, not a {kind(value)}")
    return storable(value)


# ------------------------------------------------------------------------------------------------------ CREATE


def create(context: Context, paths: list[ast.PathPattern], env: Env) -> Env:
    """Return the row with the new entities bound."""
    env = dict(env)
    for path in paths:
        nodes = [_node(context, pattern, env) for pattern in path.nodes]
        relationships = []
        for i, pattern in enumerate(path.relationships):
            assert isinstance(pattern, ast.RelationshipPattern), "ensured by the static checks"
            left, right = nodes[i], nodes[i + 1]
            start, end = (right, left) if pattern.direction == "in" else (left, right)
            relationships.append(_relationship(context, pattern, start, end, env))
        if path.variable is not None:
            env[path.variable] = Path(nodes, relationships)
    return env


def _node(context: Context, pattern: ast.NodePattern, env: Env) -> Node:
    if pattern.variable is not None and pattern.variable in env:
        node = env[pattern.variable]
        if node is None:
            fail("SemanticError", "InvalidArgumentValue", f"`{pattern.variable}` is null")
        assert isinstance(node, Node), "ensured by the static checks"
        return node
    properties = _properties(context, pattern.properties, env)
    names = labels.names_of(pattern.labels, lambda value: evaluate(context, value, env))
    node = context.graph.create_node(set(names), properties)
    context.counters.nodes_created += 1
    context.counters.labels_added += len(set(names))
    context.counters.properties_set += len(properties)
    if pattern.variable is not None:
        env[pattern.variable] = node
    return node


def _relationship(
    context: Context, pattern: ast.RelationshipPattern, start: Node, end: Node, env: Env
) -> Relationship:
    names = labels.names_of(pattern.types, lambda value: evaluate(context, value, env))
    if len(names) != 1:
        fail("TypeError", "InvalidArgumentValue", "a relationship has one type")
    (name,) = names
    properties = _properties(context, pattern.properties, env)
    relationship = context.graph.create_relationship(name, start, end, properties)
    context.counters.relationships_created += 1
    context.counters.properties_set += len(properties)
    if pattern.variable is not None:
        env[pattern.variable] = relationship
    return relationship


# ------------------------------------------------------------------------------------------------- SET, REMOVE


def _step_of(item: ast.Node) -> Any:
    """Return a key that is equal for adjacent items of the same step."""
    return signature(item.entity) if isinstance(item, ast.SetProperty) else id(item)


def set_items(context: Context, items: list[ast.Node], env: Env) -> None:
    for _, step in groupby(items, _step_of):
        _set_step(context, list(step), env)


def _set_step(context: Context, items: list[ast.Node], env: Env) -> None:
    if isinstance(items[0], ast.SetProperty):
        entity = _entity(context, items[0].entity, env)
        if entity is None:
            return
        changes = [(item.key, evaluate(context, item.value, env)) for item in items]  # type: ignore[attr-defined]
        for key, value in changes:
            _set(context, entity, {key: value})
        return
    for item in items:
        match item:
            case ast.RemoveProperty():
                _set(context, _entity(context, item.entity, env), {item.key: None})
            case ast.SetProperties():
                _set_properties(context, item, env)
            case ast.SetLabels() | ast.RemoveLabels():
                _labels(context, item, env)
            case _:
                raise AssertionError(f"nothing to set: {item}")


def _entity(context: Context, node: ast.Expr, env: Env) -> Node | Relationship | None:
    """Return the entity to update. Updating null is a no-op."""
    value = evaluate(context, node, env)
    if value is None:
        return None
    if not isinstance(value, Node | Relationship):
        fail("TypeError", "InvalidArgumentType", f"SET on a {kind(value)}")
    return require_live(value)


def _set(context: Context, entity: Node | Relationship | None, changes: dict[str, Any]) -> None:
    """Setting null removes the property."""
    if entity is None:
        return
    for key, value in {**changes, **storable(changes)}.items():
        if value is None:
            if entity.properties.pop(key, None) is not None:
                context.counters.properties_set += 1
        else:
            entity.properties[key] = value
            context.counters.properties_set += 1


def _set_properties(context: Context, item: ast.SetProperties, env: Env) -> None:
    entity = _entity(context, item.entity, env)
    value = evaluate(context, item.value, env)
    if entity is None:
        return
    if isinstance(value, Node | Relationship):
        value = dict(require_live(value).properties)
    if value is None:
        # As an empty map: `= null` clears, `+= null` does nothing.
        value = {}
    if not isinstance(value, dict):
        fail("TypeError", "InvalidArgumentType", f"properties are a map, not a {kind(value)}")
    removed = {key: None for key in entity.properties if key not in value} if item.replace else {}
    _set(context, entity, {**removed, **value})


def _labels(context: Context, item: ast.SetLabels | ast.RemoveLabels, env: Env) -> None:
    entity = _entity(context, item.entity, env)
    if entity is None:
        return
    if not isinstance(entity, Node):
        fail("TypeError", "InvalidArgumentType", "a relationship has no labels")
    values = [labels.names_in(evaluate(context, value, env)) for value in item.values]
    adds = isinstance(item, ast.SetLabels)
    for name in [*item.labels, *(name for names in values for name in names)]:
        if adds and name not in entity.labels:
            entity.labels.add(name)
            context.counters.labels_added += 1
        elif not adds and name in entity.labels:
            entity.labels.remove(name)
            context.counters.labels_removed += 1


# ------------------------------------------------------------------------------------------------------ DELETE


def delete(context: Context, clause: ast.Delete, env: Env) -> None:
    for target in clause.targets:
        _delete(context, evaluate(context, target, env), detach=clause.detach)


def _delete(context: Context, value: Any, *, detach: bool) -> None:
    match value:
        case None:
            return
        case Path():
            for relationship in value.relationships:
                _delete(context, relationship, detach=detach)
            for node in value.nodes:
                _delete(context, node, detach=detach)
        case Relationship():
            if not value.deleted:
                context.counters.relationships_deleted += 1
            context.graph.delete(value)
        case Node():
            if detach:
                for relationship in context.graph.relationships_of(value):
                    _delete(context, relationship, detach=detach)
            if not value.deleted:
                context.counters.nodes_deleted += 1
            context.graph.delete(value)
        case _:
            fail("TypeError", "InvalidArgumentType", f"DELETE of a {kind(value)}")


def check_no_dangling(context: Context) -> None:
    """Check at the end of the statement that every relationship still has both endpoints."""
    for relationship in context.graph.relationships.values():
        if relationship.start.deleted or relationship.end.deleted:
            fail("ConstraintVerificationFailed", "DeleteConnectedNode", repr(relationship))
