"""Finds the parameters of a statement."""

from __future__ import annotations

from samyama.cypher import CypherError, ast
from samyama.cypher.parser import parse
from samyama.cypher.tree import walk

__all__ = ["parameter_names"]


def parameter_names(text: str) -> set[str]:
    """Return the names of the parameters. Raises: ValueError: the text is not a statement.

    >>> parameter_names("RETURN $a, '$b'")
    {'a'}
    """
    try:
        return {node.name for node in walk(parse(text)) if isinstance(node, ast.Parameter)}
    except CypherError as error:
        raise ValueError(str(error)) from None
