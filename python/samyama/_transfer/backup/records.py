"""Checks that a line of a backup is data of the right form.

A backup may come from anybody, and an administrator restores it. Its checksum only shows that it is undamaged. So the
text of an index or a constraint is parsed here, and is never run unless it defines one and does nothing else.
"""

from __future__ import annotations

from typing import Any

import msgspec

from samyama._cypher import CypherError, ast
from samyama._cypher.parser import parse
from samyama._cypher.tree import walk

__all__ = ["check_record"]


class _Node(msgspec.Struct, forbid_unknown_fields=True):
    id: int = msgspec.field(name="n")
    labels: list[str] = msgspec.field(name="l")
    properties: dict[str, Any] = msgspec.field(name="p")


class _Relationship(msgspec.Struct, forbid_unknown_fields=True):
    id: int = msgspec.field(name="r")
    type: str = msgspec.field(name="t")
    start: int = msgspec.field(name="s")
    end: int = msgspec.field(name="e")
    properties: dict[str, Any] = msgspec.field(name="p")


_DEFINITIONS = {"index": ast.CreateIndex, "constraint": ast.CreateConstraint}
#: What the options of an index consist of. ``Unary`` is the sign of a number.
_CONSTANTS = (ast.Literal, ast.ListLiteral, ast.MapLiteral, ast.Unary)


def check_record(record: dict[str, Any]) -> None:
    """Raises: ValueError: it is not a node, a relationship, or the definition of one index or constraint."""
    if "n" in record or "r" in record:
        msgspec.convert(record, _Node if "n" in record else _Relationship)
        return
    match list(record.items()):
        case [(kind, str(text))] if kind in _DEFINITIONS:
            if not _defines(text, _DEFINITIONS[kind]):
                raise ValueError(f"`{text[:200]}` is not the definition of one {kind}")
        case _:
            raise ValueError("no node, relationship, index or constraint")


def _defines(text: str, kind: type[ast.CreateSchema]) -> bool:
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
