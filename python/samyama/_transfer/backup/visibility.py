"""Finds out from the commands of Neo4j whether a user may read a whole database.

What a user may not see does not exist for them, so no query would notice that it is missing.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from samyama.errors import ClientError

__all__ = ["sees_everything", "shown_accounts"]

#: Runs an administration command, and returns its rows.
_Show = Callable[[str], list[dict[str, Any]]]
#: The answer of Neo4j Community, which has no roles.
_UNSUPPORTED = "Neo.ClientError.Statement.UnsupportedAdministrationCommand"
_READING = ("traverse", "read", "match", "graph_actions")


def shown_accounts(show: _Show, command: str) -> list[dict[str, Any]] | None:
    """Return the rows of a command about roles or privileges, or None if the server has no roles."""
    try:
        return show(command)
    except ClientError as error:
        if error.code == _UNSUPPORTED:
            return None
        raise


def sees_everything(show: _Show, name: str) -> bool:
    """Return whether the user may read all nodes, relationships and properties of the database ``name``."""
    if not show("SHOW CURRENT USER"):
        return True  # Authentication is off.
    if (rows := shown_accounts(show, "SHOW USER PRIVILEGES")) is None:
        return True
    is_home = any(row["name"] == name for row in show("SHOW HOME DATABASE"))
    graphs = ("*", name, "HOME") if is_home else ("*", name)
    rows = [row for row in rows if row["graph"] in graphs and row["action"] in _READING]
    if any(row["access"] != "GRANTED" for row in rows):
        return False
    for segment in ("NODE(*)", "RELATIONSHIP(*)"):
        own = [row for row in rows if row["segment"] == segment]
        traverses = any(row["action"] != "read" for row in own)
        reads = any(
            row["resource"] == "all_properties" or row["action"] == "graph_actions" for row in own
        )
        if not (traverses and reads):
            return False
    return True
