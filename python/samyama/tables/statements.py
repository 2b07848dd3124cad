"""Validates the statements passed to a reader or a writer."""

from samyama._cypher import CypherError, ast
from samyama._cypher.parser import parse
from samyama._cypher.tree import walk

__all__ = ["check_statement"]


def check_statement(text: str, *, allows_use: bool = False) -> set[str]:
    """Return the names of a statement's parameters. Raises: ValueError: it is invalid.

    >>> check_statement("RETURN $a, '$b'")
    {'a'}
    """
    try:
        nodes = list(walk(parse(text)))
    except CypherError as error:
        raise ValueError(str(error)) from None
    # A reader's transaction number and a writer's sentinel key are valid only in the session's database.
    if not allows_use and any(isinstance(node, ast.Use) for node in nodes):
        raise ValueError("USE is not supported here; set the `database` option instead")
    return {node.name for node in nodes if isinstance(node, ast.Parameter)}
