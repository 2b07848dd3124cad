"""WITH and RETURN (openCypher 9, sections 4.3-4.4; TCK clauses/return*, clauses/with*).

In this order: project (and group), DISTINCT, ORDER BY, SKIP, LIMIT, WHERE. ORDER BY and WHERE see the new names and,
if rows were neither grouped nor made distinct, the old ones too, which the new ones shadow. An expression that
repeats a projected one refers to the projected value.
"""

import functools
from dataclasses import dataclass
from typing import Any

from tests.support.reference.context import Context, Env
from tests.support.reference.errors import fail
from tests.support.reference.expressions import evaluate, holds
from tests.support.reference.grouping import group
from tests.support.reference.kinds import is_integer
from tests.support.reference.order import compare
from tests.support.reference.table import Table, distinct
from tests.support.reference.tree import aggregates_in, names_in, replace, shape

from samyama._cypher import ast

__all__ = ["expand_star", "is_grouping", "project", "with_aliases"]


@dataclass
class Projected:
    """An output row, and the variables visible to ORDER BY and WHERE."""

    row: Env
    scope: Env


def expand_star(clause: ast.Projection, names: list[str]) -> list[ast.Item]:
    """The items; ``*`` stands for all names in alphabetical order."""
    stars = []
    if clause.star:
        for name in sorted(name for name in names if not name.startswith("\0")):
            stars.append(ast.Item(0, 0, ast.Variable(0, 0, name), name, True))
    return [*stars, *clause.items]


def is_grouping(items: list[ast.Item]) -> bool:
    return any(aggregates_in(item.expression) for item in items)


def project(context: Context, clause: ast.Projection, table: Table) -> Table:
    items = expand_star(clause, table.names)
    names = list(dict.fromkeys(item.name for item in items))
    grouped = is_grouping(items)
    if grouped:
        rows = [Projected(row, row) for row in group(context, items, table.rows, table.outer)]
    else:
        rows = [Projected(new, {**row, **new}) for row, new in _plain(context, items, table.rows)]
    if clause.distinct:
        rows = [
            Projected(row, row) for row in distinct(names, [projected.row for projected in rows])
        ]
    for projected in rows:
        projected.scope = {**table.outer, **projected.scope}
    rows = _sort(context, clause, items, rows)
    rows = _window(context, clause, rows)
    where = clause.where and with_aliases(clause.where, items)
    filtered = [projected.row for projected in rows if holds(context, where, projected.scope)]
    return Table(names, [{**table.outer, **row} for row in filtered], table.outer)


def _plain(context: Context, items: list[ast.Item], rows: list[Env]) -> list[tuple[Env, Env]]:
    return [
        (row, {item.name: evaluate(context, item.expression, row) for item in items})
        for row in rows
    ]


def _unaffected(items: list[ast.Item]) -> list[ast.Item]:
    """The items whose expressions mean the same after the clause, because none of their variables is rebound."""
    rebound = {
        item.name
        for item in items
        if shape(item.expression) != shape(ast.Variable(0, 0, item.name))
    }
    return [item for item in items if rebound.isdisjoint(names_in(item.expression))]


def with_aliases(root: ast.Expr, items: list[ast.Item]) -> ast.Expr:
    """Replace projected expressions with their aliases. One with a rebound variable counts only as a whole."""
    whole = {shape(item.expression): item.name for item in items}
    if not isinstance(root, ast.Variable) and shape(root) in whole:
        return ast.Variable(0, 0, whole[shape(root)])
    parts = {shape(item.expression): item.name for item in _unaffected(items)}

    def substitute(node: ast.Node) -> ast.Node | None:
        name = parts.get(shape(node)) if isinstance(node, ast.Expr) else None
        return None if name is None else ast.Variable(0, 0, name)

    return replace(root, substitute)


def _sort(
    context: Context, clause: ast.Projection, items: list[ast.Item], rows: list[Projected]
) -> list[Projected]:
    # Least significant key first, because the sort is stable.
    for item in reversed(clause.order):
        expression = with_aliases(item.expression, items)
        keys = [evaluate(context, expression, projected.scope) for projected in rows]
        order = _sorted_indexes(keys, descending=item.descending)
        rows = [rows[position] for position in order]
    return rows


def _sorted_indexes(keys: list[Any], *, descending: bool) -> list[int]:
    sign = -1 if descending else 1
    key = functools.cmp_to_key(lambda a, b: sign * compare(keys[a], keys[b]))
    return sorted(range(len(keys)), key=key)


def _window(context: Context, clause: ast.Projection, rows: list[Projected]) -> list[Projected]:
    skip, limit = _count(context, clause.skip), _count(context, clause.limit)
    rows = rows[skip or 0 :]
    return rows if limit is None else rows[:limit]


def _count(context: Context, node: ast.Expr | None) -> int | None:
    if node is None:
        return None
    value = evaluate(context, node, {})
    if not is_integer(value):
        fail("SyntaxError", "InvalidArgumentType", f"SKIP or LIMIT {value!r}")
    if value < 0:
        fail("SyntaxError", "NegativeIntegerArgument", f"SKIP or LIMIT {value}")
    return int(value)
