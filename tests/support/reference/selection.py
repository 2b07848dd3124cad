"""Path selectors: shortestPath(), allShortestPaths(), ANY, ALL SHORTEST, SHORTEST k [GROUPS] (Neo4j Cypher manual,
"Shortest paths"; GQL's path search prefixes).

Paths are partitioned by their endpoints, and the shortest in each partition are selected. For shortestPath(), the
clause's predicates apply before selection. For selectors, inline predicates apply before it and the clause's WHERE
after it.
"""

from collections import defaultdict
from typing import Any

from tests.support.reference.context import Context, Env
from tests.support.reference.equivalence import equivalence_key
from tests.support.reference.errors import fail
from tests.support.reference.expressions import evaluate
from tests.support.reference.kinds import is_integer

from samyama._cypher import ast

__all__ = ["selects_before_where", "select_paths"]


def selects_before_where(paths: list[ast.PathPattern]) -> bool:
    return any(path.selector is not None for path in paths)


def select_paths(context: Context, paths: list[ast.PathPattern], rows: list[Env]) -> list[Env]:
    for number, path in enumerate(paths):
        if path.shortest or path.selector:
            rows = _select(context, path, number, rows)
    return rows


def _path_variables(path: ast.PathPattern) -> set[str]:
    """Return the variables that depend on the selection: the path and its interior elements."""
    names = {path.variable}
    for step in path.relationships:
        names.add(step.variable)
        if isinstance(step, ast.Quantified):
            for inner in (*step.path.nodes, *step.path.relationships):
                names.add(inner.variable)
    names |= {node.variable for node in path.nodes[1:-1]}
    return {name for name in names if name is not None}


def _select(context: Context, path: ast.PathPattern, number: int, rows: list[Env]) -> list[Env]:
    path_variables, ends = _path_variables(path), f"\0end{number}"
    parts: dict[Any, list[Env]] = defaultdict(list)
    for row in rows:
        rest = {
            k: equivalence_key(v)
            for k, v in row.items()
            if k not in path_variables and k[0] != "\0"
        }
        first, last, _ = row[ends]
        parts[first, last, frozenset(rest.items())].append(row)
    selected: list[Env] = []
    for part in parts.values():
        part.sort(key=lambda row: row[ends][2])
        selected += _choose(context, path, part, [row[ends][2] for row in part])
    return selected


def _choose(
    context: Context, path: ast.PathPattern, part: list[Env], lengths: list[int]
) -> list[Env]:
    if path.selector is None:
        if path.shortest == "one":
            return part[:1]
        return part[: lengths.count(lengths[0])]
    count = evaluate(context, path.selector.count, {})
    if not is_integer(count) or count < 1:
        fail("ArgumentError", "InvalidArgumentValue", f"{count} paths")
    if not path.selector.groups:
        return part[:count]
    shortest = set(sorted(set(lengths))[:count])
    return [row for row, length in zip(part, lengths, strict=True) if length in shortest]
