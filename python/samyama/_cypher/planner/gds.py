"""Finds the calls that use the projections of GDS, which are state outside the graph."""

import re

from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.tree import walk

__all__ = ["calls_gds", "has_drop", "is_drop", "uses_projections"]

_DROP = re.compile(r"gds\.graph\.(\w+\.)?drop", re.IGNORECASE)
_FUNCTIONS = ("gds.graph.", "gds.util.nodeproperty")


def is_drop(procedure: str) -> bool:
    """Returns whether a procedure drops a projection or a part of one. Only then can rows share a name."""
    return _DROP.fullmatch(procedure) is not None


def has_drop(tree: ast.Node) -> bool:
    return any(isinstance(node, ast.ProcedureCall) and is_drop(node.name) for node in walk(tree))


def calls_gds(tree: ast.Node) -> bool:
    """Returns whether a part of a statement has such a call."""
    return any(
        _uses_catalog(node.name, is_function=isinstance(node, ast.Call))
        for node in walk(tree)
        if isinstance(node, ast.ProcedureCall | ast.Call)
    )


def uses_projections(context: Context) -> bool:
    """Returns the same for what was planned so far, without a walk."""
    return any(
        _uses_catalog(name, is_function=action == "execute_function")
        for action, name in context.requires
    )


def _uses_catalog(name: str, *, is_function: bool) -> bool:
    return name.lower().startswith(_FUNCTIONS if is_function else "gds.")
