"""MERGE (openCypher 9, section 5.4; TCK clauses/merge): match the whole pattern, or create the whole pattern.

Row by row; each row sees what the rows before it did. Bound parts are reused, all matches become rows. A null property
cannot be matched, so it is an error.
"""

from tests.support.reference.context import Context, Env
from tests.support.reference.errors import fail
from tests.support.reference.expressions import evaluate
from tests.support.reference.matching import match_paths
from tests.support.reference.writes import create, set_items

from samyama._cypher import ast

__all__ = ["merge"]


def merge(context: Context, clause: ast.Merge, env: Env) -> list[Env]:
    _reject_nulls(context, clause.path, env)
    matches = match_paths(context, [clause.path], None, env)
    if matches:
        for row in matches:
            for action in clause.on_match:
                set_items(context, action.items, row)
        return matches
    row = create(context, [clause.path], env)
    for action in clause.on_create:
        set_items(context, action.items, row)
    return [row]


def _reject_nulls(context: Context, path: ast.PathPattern, env: Env) -> None:
    for node in path.nodes:
        if node.variable is not None and node.variable in env and env[node.variable] is None:
            fail("SemanticError", "InvalidArgumentValue", f"`{node.variable}` is null")
    for part in (*path.nodes, *path.relationships):
        if isinstance(part, ast.Quantified) or not isinstance(part.properties, ast.MapLiteral):
            continue
        for key, value in zip(part.properties.keys, part.properties.values, strict=True):
            if evaluate(context, value, env) is None:
                fail("SemanticError", "MergeReadOwnWrites", f"{key} is null")
