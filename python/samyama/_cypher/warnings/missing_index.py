"""Warns if each row of a list or file searches for nodes by a property that has no index.

``LOAD CSV ... AS row MERGE (p:Person {id: row.id})`` scans all Person nodes for each row, so a file twice as long takes
four times as long. A MATCH is planned as a join if possible, but an index is still faster. The warning names the index
to create.
"""

from collections.abc import Iterator

from samyama._base import codes
from samyama._base.escaping import quoted_name
from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.tree import conjuncts, label_parts, walk
from samyama._cypher.warnings.nodes import Nodes

__all__ = ["check_indexes"]

TITLE = "Adding a schema index may speed up this query."
GQL_STATUS = "03N93"

#: Below this many nodes, an index makes no noticeable difference.
NODES_MIN = 1_000


def check_indexes(context: Context, nodes: Nodes) -> None:
    if not nodes.of(ast.Unwind) and not nodes.of(ast.LoadCsv):
        return
    for query in nodes.of(ast.SingleQuery):
        has_rows = False
        bound: set[str | None] = set()
        for clause in query.clauses:
            has_rows = has_rows or isinstance(clause, ast.Unwind | ast.LoadCsv)
            if not isinstance(clause, ast.Match | ast.Merge):
                continue
            paths = clause.paths if isinstance(clause, ast.Match) else [clause.path]
            where = conjuncts(clause.where) if isinstance(clause, ast.Match) else []
            for path in paths if has_rows else ():
                _check(context, path, where, bound)
            bound |= {node.variable for path in paths for node in path.nodes if node.variable}


def _check(
    context: Context, path: ast.PathPattern, where: list[ast.Expr], bound: set[str | None]
) -> None:
    """Warns about a path that begins with a search for a value from the row, without an index."""
    counts = context.catalog.labels
    searched: list[tuple[ast.NodePattern, str, str]] = []
    for node in path.nodes:
        keys = {key for key, value in _equalities(node, where) if _uses_variable(value)}
        names, _, _ = label_parts(node.labels)
        if node.variable in bound or _has_index(context, names, keys):
            # The search begins here, and reaches the other nodes from here.
            return
        label = min(names, key=lambda name: counts.get(name, 0), default="")
        if keys and counts.get(label, 0) >= NODES_MIN:
            searched.append((node, label, min(keys)))
    for node, label, key in searched:
        context.notify(
            node,
            codes.NO_APPLICABLE_INDEX,
            TITLE,
            f"Each row searches all nodes with the label `{label}` for this `{key}`. An index makes it faster: "
            f"CREATE INDEX FOR (n:{quoted_name(label)}) ON (n.{quoted_name(key)}).",
            "PERFORMANCE",
            GQL_STATUS,
            severity="INFORMATION",
        )


def _equalities(node: ast.NodePattern, where: list[ast.Expr]) -> Iterator[tuple[str, ast.Expr]]:
    """Returns the property keys that must equal a value, with these values."""
    if isinstance(node.properties, ast.MapLiteral):
        yield from zip(node.properties.keys, node.properties.values, strict=True)
    for condition in [*where, *conjuncts(node.where)]:
        if not isinstance(condition, ast.Comparison) or condition.operators != ["="]:
            continue
        left, right = condition.operands
        for side, value in ((left, right), (right, left)):
            if (
                isinstance(side, ast.Property)
                and isinstance(side.entity, ast.Variable)
                and side.entity.name == node.variable
            ):
                yield side.key, value


def _uses_variable(value: ast.Expr) -> bool:
    return any(isinstance(part, ast.Variable) for part in walk(value))


def _has_index(context: Context, labels: list[str], keys: set[str]) -> bool:
    """Returns whether an index can find the nodes by some of the keys."""
    return any(
        index.entity == "node" and index.label in labels and set(index.keys) <= keys
        for index in context.catalog.indexes
    )
