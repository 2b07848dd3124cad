"""Checks the statements that users give to a reader or a writer."""

from __future__ import annotations

from samyama._cypher import CypherError, ast
from samyama._cypher.parser import parse
from samyama._cypher.tree import walk

__all__ = ["parameter_names", "refuse_use"]


def parameter_names(text: str) -> set[str]:
    """Return the names of the parameters. Raises: ValueError: the text is not a statement.

    >>> parameter_names("RETURN $a, '$b'")
    {'a'}
    """
    return {node.name for node in walk(_parsed(text)) if isinstance(node, ast.Parameter)}


def refuse_use(text: str) -> None:
    """Raise ValueError if the statement chooses a database.

    A reader's transaction number and a writer's first key say nothing of any database but the session's.
    """
    if any(isinstance(node, ast.Use) for node in walk(_parsed(text))):
        raise ValueError("the statement has USE; name the database in the options instead")


def _parsed(text: str) -> ast.Statement:
    try:
        return parse(text)
    except CypherError as error:
        raise ValueError(str(error)) from None
