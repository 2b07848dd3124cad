"""Indexes and constraints, as the statements that create them."""

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from samyama._cypher import CypherError, ast
from samyama._cypher.parser import parse
from samyama._cypher.tree import walk

__all__ = ["SchemaStatement", "show_schema"]

_KINDS = {"index": ast.CreateIndex, "constraint": ast.CreateConstraint}
#: The expressions allowed in index options. ``Unary`` is the sign of a number.
_CONSTANTS = (ast.Literal, ast.ListLiteral, ast.MapLiteral, ast.Unary)


class SchemaStatement(NamedTuple):
    """``kind`` is ``index`` or ``constraint``."""

    kind: str
    text: str

    @classmethod
    def parse(cls, record: dict[str, Any]) -> SchemaStatement:
        """Validate ``{kind: text}``. The text is untrusted, and will be run with an administrator's privileges.

        Raises: ValueError: it does anything other than create one index or constraint.
        """
        match list(record.items()):
            case [(kind, str(text))] if kind in _KINDS:
                if not _only_creates(text, _KINDS[kind]):
                    raise ValueError(f"`{text[:200]}` is not the definition of one {kind}")
                return cls(kind, text)
        raise ValueError(f"unexpected record with the keys {list(record)}")


def _only_creates(text: str, kind: type[ast.CreateSchema]) -> bool:
    try:
        statement = parse(text)
    except CypherError:
        return False
    body = statement.body
    return (
        isinstance(body, kind)
        and (statement.mode, statement.database) == ("run", None)
        and all(node is body or isinstance(node, _CONSTANTS) for node in walk(body))
    )


def show_schema(
    read: Callable[[str], list[dict[str, Any]]],
) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the kind and the SHOW row of each constraint, then of each index that was created explicitly."""
    for row in read("SHOW CONSTRAINTS YIELD * ORDER BY name"):
        yield "constraint", row
    for row in read("SHOW INDEXES YIELD * ORDER BY name"):
        if row["type"] != "LOOKUP" and row["owningConstraint"] is None:
            yield "index", row
