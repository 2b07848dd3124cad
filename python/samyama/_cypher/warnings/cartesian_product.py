"""Warns about a MATCH whose parts are not joined.

Every row of one part is then combined with every row of the others. Two parts are joined if they have a common
variable, if WHERE has an equality between them, or if a property or an inline WHERE of one uses the other. They also
count as joined if both use previously bound variables.
"""

from samyama._base import codes
from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.semantic.scope import display_name
from samyama._cypher.tree import conjuncts, variable_names, walk
from samyama._cypher.warnings.nodes import Nodes

__all__ = ["check_products"]

TITLE = "This query builds a cartesian product between disconnected patterns."
GQL_STATUS = "03N90"


def check_products(context: Context, nodes: Nodes) -> None:
    if all(len(clause.paths) < 2 for clause in nodes.of(ast.Match)):
        return
    seen: set[str] = set()
    for node in walk(nodes.query):
        if isinstance(node, ast.Match) and len(node.paths) > 1:
            _check(context, node, seen)
        seen |= _own_variables(node)


def _check(context: Context, clause: ast.Match, seen: set[str]) -> None:
    """Warns if the paths of a MATCH are disconnected. ``seen`` holds the previously bound variables."""
    parts: list[set[str]] = []
    for number, path in enumerate(clause.paths):
        names = _variables(path) or {f"\0{number}"}
        # All previously bound variables join the paths that use them.
        parts = _merge_parts(parts, names | {"\0before"} if names & seen else names)
    for condition in conjuncts(clause.where):
        if isinstance(condition, ast.Comparison) and set(condition.operators) == {"="}:
            parts = _merge_parts(parts, _variables(condition), only_known=True)
    if len(parts) < 2:
        return
    representatives = _representatives(clause, parts)
    listed = ", ".join(f"`{display_name(name)}`" for name in representatives if name)
    where = f", of {listed}," if listed else ""
    context.notify(
        clause,
        codes.CARTESIAN_PRODUCT,
        TITLE,
        f"The patterns of this MATCH form {len(parts)} parts{where} that are disconnected: each row of one is "
        "combined with each row of the others. If that is not intended, join them by a relationship, a shared variable "
        "or an equality in WHERE.",
        "PERFORMANCE",
        GQL_STATUS,
        severity="INFORMATION",
    )


def _merge_parts(
    parts: list[set[str]], names: set[str], *, only_known: bool = False
) -> list[set[str]]:
    """Merges the parts that share one of the names into one part.

    ``only_known`` means that the names do not form a part of their own.
    """
    touched = [part for part in parts if part & names]
    if only_known and len(touched) < 2:
        return parts
    rest = [part for part in parts if not part & names]
    return [*rest, set(names).union(*touched)]


def _variables(node: ast.Node) -> set[str]:
    """Returns every variable in a node, including those in conditions."""
    return {name for inner in walk(node) for name in _own_variables(inner)}


def _own_variables(node: ast.Node) -> set[str]:
    """Returns the variables that the node itself introduces or uses."""
    match node:
        case ast.Unwind() | ast.LoadCsv():
            return {node.variable}
        case ast.Projection():
            return {item.name for item in node.items}
        case ast.ProcedureCall():
            return {variable for _, variable in node.yields or []}
        case _:
            return set(variable_names(node))


def _representatives(clause: ast.Match, parts: list[set[str]]) -> list[str]:
    """Returns a representative variable for each part, or an empty string."""
    part_of = {name: number for number, part in enumerate(parts) for name in part}
    representatives: dict[int, str] = {}
    for path in clause.paths:
        for node in walk(path):
            if isinstance(node, ast.NodePattern) and node.variable in part_of:
                representatives.setdefault(part_of[node.variable], node.variable)
    return sorted(representatives.get(number, "") for number in range(len(parts)))
