"""Selects the USING hints that the planner can follow, and adds a warning for each of the others."""

from collections.abc import Sequence

from samyama._base import codes
from samyama._cypher import ast
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.semantic.types import RELATIONSHIP

__all__ = ["usable_hints"]


def usable_hints(context: Context, names: Names, hints: Sequence[ast.Hint]) -> dict[int, ast.Hint]:
    """Returns the hints that can be followed, by the slot of their variable."""
    found: dict[int, ast.Hint] = {}
    for hint in hints:
        if hint.kind == "join":
            context.notify(
                hint,
                codes.JOIN_HINT_UNFULFILLABLE_WARNING,
                "The join hint was not followed.",
                "Join hints are ignored: the planner chooses the join order by cost.",
                "HINT",
                "01N30",
            )
            continue
        variable = hint.variables[0]
        is_relationship = context.analysis.types[variable] == RELATIONSHIP
        entity = "relationship" if is_relationship else "node"
        if hint.kind == "index" and not _exists(context, entity, hint):
            context.notify(
                hint,
                codes.HINTED_INDEX_NOT_FOUND,
                "The hinted index does not exist.",
                f"There is no index on {hint.name}({', '.join(hint.keys)}): the query runs without it.",
                "HINT",
                "01N31",
            )
            continue
        found[names[variable]] = hint
    return found


def _exists(context: Context, entity: str, hint: ast.Hint) -> bool:
    return any(
        index.entity == entity and index.label == hint.name and index.keys == hint.keys
        for index in context.catalog.indexes
    )
