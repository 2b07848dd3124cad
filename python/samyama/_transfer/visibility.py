"""Checks that a user can read a whole database. Hidden data raises no error: queries simply omit it."""

from collections.abc import Callable
from typing import Any

from samyama._base import codes
from samyama._client.session import Session, Transaction
from samyama.errors import ClientError, Rejected

__all__ = [
    "PartialView",
    "is_samyama",
    "privileges_cover_graph",
    "has_full_visibility",
    "show_if_supported",
]

#: Runs an administration command, and returns its rows.
_Show = Callable[[str], list[dict[str, Any]]]
_READING = ("traverse", "read", "match", "graph_actions")


class PartialView(Rejected):
    """A copy would be incomplete."""

    @classmethod
    def of(cls, database: str) -> PartialView:
        return cls(
            f"the user's privileges hide part of {database}, or did so during this operation. It requires"
            " read access to the whole graph: MATCH {*} on all elements, and no DENY of TRAVERSE, READ or MATCH"
        )


def has_full_visibility(runner: Session | Transaction) -> bool:
    """Covers all statements of the transaction so far, so it also detects a DENY that has been revoked again."""
    return bool(runner.run("CALL samyama.seesEverything()").value()[0])


def is_samyama(session: Session) -> bool:
    """Return False if the server is Neo4j."""
    try:
        session.run("EXPLAIN CALL samyama.seesEverything()").consume()
    except ClientError as error:
        if error.code == codes.PROCEDURE_NOT_FOUND:
            return False
        raise
    return True


def show_if_supported(show: _Show, command: str) -> list[dict[str, Any]] | None:
    """Return the rows of a command about roles or privileges, or None if the server has no roles."""
    try:
        return show(command)
    except ClientError as error:
        if error.code == codes.UNSUPPORTED_ADMINISTRATION_COMMAND:
            return None
        raise


def privileges_cover_graph(show: _Show, name: str) -> bool:
    """Like :func:`has_full_visibility` for the database ``name``, using only commands that Neo4j has too."""
    if not show("SHOW CURRENT USER"):
        return True  # Authentication is off.
    if (rows := show_if_supported(show, "SHOW USER PRIVILEGES")) is None:
        return True
    is_home = any(row["name"] == name for row in show("SHOW HOME DATABASE"))
    graphs = ("*", name, "HOME") if is_home else ("*", name)
    rows = [row for row in rows if row["graph"] in graphs and row["action"] in _READING]
    if any(row["access"] != "GRANTED" for row in rows):
        return False
    for segment in ("NODE(*)", "RELATIONSHIP(*)"):
        matching = [row for row in rows if row["segment"] == segment]
        traverses = any(row["action"] != "read" for row in matching)
        reads = any(
            row["resource"] == "all_properties" or row["action"] == "graph_actions"
            for row in matching
        )
        if not (traverses and reads):
            return False
    return True
