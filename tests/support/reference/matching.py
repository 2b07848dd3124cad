"""Pattern matching by enumeration (openCypher 9, section 4.1 "MATCH"; CIP2017-02-06 for quantified patterns).

A match binds every node and relationship of all paths of one clause, such that labels, types, directions, properties
and predicates hold and **no relationship is used twice**, hops of variable length included (TCK Match4, Match6).
With REPEATABLE ELEMENTS relationships may be used again, and an ACYCLIC path has no node twice (Neo4j Cypher manual,
"Match modes"). It is found by trying every node and every relationship of the graph at every position. A predicate
is evaluated as soon as all its variables are bound, or at the end.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from tests.support.reference import labels
from tests.support.reference.context import Context, Env
from tests.support.reference.equality import equals
from tests.support.reference.errors import fail
from tests.support.reference.expressions import evaluate, holds
from tests.support.reference.graph import Node, Path, Relationship
from tests.support.reference.selection import select_paths, selects_before_where
from tests.support.reference.tree import names_in

from samyama._cypher import ast

__all__ = ["match_paths", "new_names"]

#: A deferred predicate: the variables that it needs, and its test.
Pending = tuple[frozenset[str], Callable[[Env], bool]]


@dataclass(frozen=True)
class State:
    """A partial match.

    ``walk`` is the current path so far. ``used`` is None if relationships may repeat.
    """

    env: Env
    used: frozenset[int] | None = frozenset()
    pending: tuple[Pending, ...] = ()
    walk: tuple[Node | Relationship, ...] = ()

    def bind(self, name: str | None, value: Any) -> State | None:
        """Bind a name. Return None if it is already bound to a different value."""
        if name is None:
            return self
        if name in self.env:
            return self if _is_same(self.env[name], value) else None
        return State({**self.env, name: value}, self.used, self.pending, self.walk)

    def advance(self, *entities: Node | Relationship) -> State:
        return State(self.env, self.used, self.pending, (*self.walk, *entities))

    def use(self, relationship: Relationship) -> State | None:
        if self.used is None:
            return self
        if relationship.id in self.used:
            return None
        return State(self.env, self.used | {relationship.id}, self.pending, self.walk)

    def require(self, names: frozenset[str], predicate: Callable[[Env], bool]) -> State | None:
        """Evaluate a predicate, or defer it until its variables are bound. Return None if it does not hold."""
        if names <= self.env.keys():
            return self if predicate(self.env) else None
        pending = (*self.pending, (names, predicate))
        return State(self.env, self.used, pending, self.walk)


def _is_same(bound: Any, value: Any) -> bool:
    if isinstance(bound, list) and isinstance(value, list):
        return len(bound) == len(value) and all(a is b for a, b in zip(bound, value, strict=True))
    return bound is value


def new_names(paths: list[ast.PathPattern], env: Env) -> list[str]:
    """Return the variables that a pattern introduces, in source order."""
    variables: list[str] = []

    def visit(path: ast.PathPattern) -> None:
        names = [path.variable]
        for index, node in enumerate(path.nodes):
            names.append(node.variable)
            if index < len(path.relationships):
                step = path.relationships[index]
                names.append(step.variable)
                if isinstance(step, ast.Quantified):
                    variables.extend(n for n in names if n is not None)
                    names = []
                    visit(step.path)
        variables.extend(n for n in names if n is not None)

    for path in paths:
        visit(path)
    return [name for name in dict.fromkeys(variables) if name not in env]


def match_paths(
    context: Context, paths: list[ast.PathPattern], where: ast.Expr | None, env: Env
) -> list[Env]:
    """All matches, each as the row with the new variables bound."""
    states = [State(env, None if paths[0].mode == "walk" else frozenset())]
    for number, path in enumerate(paths):
        states = [after for state in states for after in _match_path(context, path, number, state)]
    rows = [
        state.env for state in states if all(predicate(state.env) for _, predicate in state.pending)
    ]
    if selects_before_where(paths):
        rows = select_paths(context, paths, rows)
        rows = [row for row in rows if holds(context, where, row)]
    else:
        rows = [row for row in rows if holds(context, where, row)]
        rows = select_paths(context, paths, rows)
    hidden = [name for row in rows[:1] for name in row if name.startswith("\0end")]
    return [{name: value for name, value in row.items() if name not in hidden} for row in rows]


def _match_path(
    context: Context, path: ast.PathPattern, number: int, state: State
) -> Iterator[State]:
    for matched in _walks(context, path, State(state.env, state.used, state.pending)):
        after: State | None = matched
        nodes = [e for e in matched.walk if isinstance(e, Node)]
        relationships = [e for e in matched.walk if isinstance(e, Relationship)]
        if path.mode == "acyclic" and len({node.id for node in nodes}) < len(nodes):
            continue
        after = (
            matched.bind(path.variable, Path(nodes, relationships)) if path.variable else matched
        )
        if after is not None and (path.shortest or path.selector):
            # Selectors partition paths by their start and end nodes.
            ends = (nodes[0].id, nodes[-1].id, len(relationships))
            after = after.bind(f"\0end{number}", ends)
        # A predicate inside the parentheses of a path sees the path, and comes before the selection.
        if after is not None and holds(context, path.where, after.env):
            yield after


def _walks(context: Context, path: ast.PathPattern, state: State) -> Iterator[State]:
    """Yield every match of a path from its first node to its last."""
    for node in list(context.graph.nodes.values()):
        context.step()
        initial = _match_node(context, path.nodes[0], node, state)
        if initial is not None:
            yield from _steps(context, path, 0, node, initial.advance(node))


def _steps(
    context: Context, path: ast.PathPattern, index: int, node: Node, state: State
) -> Iterator[State]:
    if index == len(path.relationships):
        yield state
        return
    step = path.relationships[index]
    if isinstance(step, ast.Quantified):
        moves = _repeat(context, step, node, state)
    elif step.length is not None:
        moves = _variable_length(context, step, node, state)
    else:
        moves = _single(context, step, node, state)
    for neighbor, after in moves:
        arrived = _match_node(context, path.nodes[index + 1], neighbor, after)
        if arrived is not None:
            yield from _steps(context, path, index + 1, neighbor, arrived)


def _match_node(
    context: Context, pattern: ast.NodePattern, node: Node, state: State
) -> State | None:
    if not labels.matches(
        pattern.labels, node.labels, lambda value: evaluate(context, value, state.env)
    ):
        return None
    bound = state.bind(pattern.variable, node)
    return bound and _apply_filters(context, pattern, node, bound)


def _apply_filters(
    context: Context,
    pattern: ast.NodePattern | ast.RelationshipPattern,
    entity: Node | Relationship,
    state: State,
) -> State | None:
    """The property map of a pattern, each entry an equality, and its inline WHERE."""
    after: State | None = state
    properties, where = pattern.properties, pattern.where
    if properties is not None:

        def are_equal(env: Env) -> bool:
            expected = evaluate(context, properties, env)
            if expected is None:
                return False
            if not isinstance(expected, dict):
                fail("TypeError", "InvalidArgumentType", "properties are a map")
            return all(equals(entity.properties.get(k), v) is True for k, v in expected.items())

        after = after.require(frozenset(names_in(properties)), are_equal)
    if where is not None and after is not None:
        name = pattern.variable

        def passes_where(env: Env) -> bool:
            return holds(context, where, env if name is None else {**env, name: entity})

        after = after.require(frozenset(names_in(where) - {name}), passes_where)
    return after


def _incident(
    context: Context, pattern: ast.RelationshipPattern, node: Node, env: Env
) -> Iterator[tuple[Relationship, Node]]:
    """Yield a node's matching relationships, each with its other endpoint. A self-loop is yielded once."""
    for relationship in list(context.graph.relationships.values()):
        context.step()
        if not labels.matches(
            pattern.types, {relationship.type}, lambda value: evaluate(context, value, env)
        ):
            continue
        if relationship.start.deleted or relationship.end.deleted:
            continue
        is_outgoing, is_incoming = relationship.start is node, relationship.end is node
        if is_outgoing and pattern.direction != "in":
            yield relationship, relationship.end
        elif is_incoming and pattern.direction != "out":
            yield relationship, relationship.start


def _single(
    context: Context, pattern: ast.RelationshipPattern, node: Node, state: State
) -> Iterator[tuple[Node, State]]:
    for relationship, neighbor in _incident(context, pattern, node, state.env):
        used = state.use(relationship)
        bound = used and used.bind(pattern.variable, relationship)
        after = bound and _apply_filters(context, pattern, relationship, bound)
        if after is not None:
            yield neighbor, after.advance(relationship, neighbor)


def _variable_length(
    context: Context, pattern: ast.RelationshipPattern, node: Node, state: State
) -> Iterator[tuple[Node, State]]:
    """Trails of every length within the bounds; the variable is the list of their relationships."""
    assert pattern.length is not None, "the caller checked the length"
    low, high = pattern.length

    def extend(
        current: Node, trail: list[Relationship], state: State
    ) -> Iterator[tuple[Node, State]]:
        if len(trail) >= low and (high is None or len(trail) <= high):
            bound = state.bind(pattern.variable, trail)
            if bound is not None:
                yield current, bound
        if high is not None and len(trail) >= high:
            return
        for relationship, neighbor in _incident(context, pattern, current, state.env):
            used = state.use(relationship)
            after = used and _apply_filters(context, pattern, relationship, used)
            if after is not None:
                yield from extend(
                    neighbor, [*trail, relationship], after.advance(relationship, neighbor)
                )

    yield from extend(node, [], state)


def _repeat(
    context: Context, step: ast.Quantified, node: Node, state: State
) -> Iterator[tuple[Node, State]]:
    """Match a quantified path pattern. Its variables become lists, with one value per iteration."""
    names = new_names([step.path], {})

    def iterate(
        current: Node, state: State, count: int, lists: dict[str, list[Any]]
    ) -> Iterator[tuple[Node, State]]:
        if count >= step.low:
            yield current, State({**state.env, **lists}, state.used, state.pending, state.walk)
        if step.high is not None and count >= step.high:
            return
        initial = State(state.env, state.used, state.pending, ())
        for matched in _one_iteration(context, step, current, initial):
            neighbor = matched.walk[-1]
            assert isinstance(neighbor, Node), "a walk ends at a node"
            extended = {name: [*lists[name], matched.env[name]] for name in names}
            walk = (*state.walk, *matched.walk[1:])
            after = State(state.env, matched.used, matched.pending, walk)
            yield from iterate(neighbor, after, count + 1, extended)

    yield from iterate(node, state, 0, {name: [] for name in names})


def _one_iteration(
    context: Context, step: ast.Quantified, node: Node, state: State
) -> Iterator[State]:
    initial = _match_node(context, step.path.nodes[0], node, state)
    if initial is None:
        return
    outer = state.env
    for matched in _steps(context, step.path, 0, node, initial.advance(node)):
        where = step.where
        if where is None:
            yield matched
            continue
        inner = {name: value for name, value in matched.env.items() if name not in outer}
        predicate = _with_inner(context, where, inner)
        after = matched.require(frozenset(names_in(where)), predicate)
        if after is not None:
            yield after


def _with_inner(context: Context, where: ast.Expr, inner: Env) -> Callable[[Env], bool]:
    """Within an iteration, group variables are bound to single values."""
    return lambda env: holds(context, where, {**env, **inner})
