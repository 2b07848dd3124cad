"""The SHOW commands. Each is a call of an internal procedure, most of which are in :mod:`samyama._engine.admin`."""

from __future__ import annotations

from dataclasses import dataclass

__all__ = ["KINDS", "OF_SYSTEM", "SHOWN", "Shown", "show_target"]

#: Maps SHOW modifiers to the kinds that they select, where the two differ.
KINDS = {
    "UNIQUENESS": ["UNIQUE"],
    "REL": ["RELATIONSHIP"],
    "EXIST": ["EXISTENCE"],
    "TYPE": ["PROPERTY_TYPE"],
    "BTREE": ["RANGE"],
    "PROPERTY": [],
    "ALL": [],
}


@dataclass(frozen=True, slots=True)
class Shown:
    """What a SHOW command shows."""

    #: The procedure ``show.<source>`` makes the rows, from the ``names`` after the command and the ``kinds`` that its
    #: other words select. The compiler itself knows the rows of ``functions`` and ``procedures``.
    source: str
    #: The number of columns without YIELD.
    default: int
    #: The actions for which the user needs privileges. Those for transactions and settings are checked for each row.
    requires: tuple[str, ...] = ()
    #: The kinds that the procedure always gets.
    kinds: tuple[str, ...] = ()
    #: The columns of the procedure that this command does not have.
    without: tuple[str, ...] = ()
    #: A regular expression for the words that can precede the object type.
    words: str = ""
    #: Whether names can follow the object type.
    takes_names: bool = False


_OF_USERS = ("show_privilege", "show_user")

#: The commands that read the ``system`` database.
OF_SYSTEM = {
    "DATABASE": Shown("databases", 13, words="DEFAULT|HOME", takes_names=True),
    "ALIAS": Shown("aliases", 6, ("show_alias",)),
    "SERVER": Shown("servers", 5, ("show_server",)),
    "USER": Shown("users", 5, ("show_user",), without=("provider", "auth")),
    "CURRENT USER": Shown("users", 5, kinds=("CURRENT",), without=("provider", "auth")),
    "USER WITH AUTH": Shown("users", 7, ("show_user",)),
    "ROLE": Shown("roles", 1, ("show_role",), without=("member",)),
    "ROLE WITH USER": Shown("roles", 2, ("show_role", "show_user"), ("USER",)),
    "PRIVILEGE": Shown("privileges", 7, ("show_privilege",), without=("user",)),
    "ROLE PRIVILEGE": Shown("privileges", 7, ("show_privilege",), without=("user",)),
    "USER PRIVILEGE": Shown("privileges", 8, _OF_USERS, ("USER",)),
    "OWN PRIVILEGE": Shown("privileges", 8, kinds=("USER", "CURRENT")),
    "PRIVILEGE COMMAND": Shown("privilegeCommands", 1, ("show_privilege",)),
    "ROLE PRIVILEGE COMMAND": Shown("privilegeCommands", 1, ("show_privilege",)),
    "USER PRIVILEGE COMMAND": Shown("privilegeCommands", 1, _OF_USERS, ("USER",)),
    "OWN PRIVILEGE COMMAND": Shown("privilegeCommands", 1, kinds=("USER", "CURRENT")),
}

#: All commands by the target they show, in the singular: INDEX for ``SHOW RANGE INDEXES``.
SHOWN = {
    "INDEX": Shown(
        "indexes", 12, ("show_index",), words="ALL|RANGE|TEXT|POINT|LOOKUP|FULLTEXT|VECTOR|BTREE"
    ),
    "CONSTRAINT": Shown(
        "constraints",
        8,
        ("show_constraint",),
        words="ALL|((NODE|REL|RELATIONSHIP) )?(KEY|PROPERTY TYPE|(PROPERTY )?(UNIQUE|UNIQUENESS|EXIST|EXISTENCE))",
    ),
    "FUNCTION": Shown("functions", 3, words="ALL|BUILT IN|USER DEFINED"),
    "PROCEDURE": Shown("procedures", 4),
    "TRANSACTION": Shown("transactions", 10, takes_names=True),
    "TERMINATED": Shown("terminate", 3),
    "SETTING": Shown("settings", 5, takes_names=True),
    **OF_SYSTEM,
}


def show_target(word: str) -> str | None:
    """Returns the key in ``SHOWN`` for a word after SHOW, unless the word only selects rows.

    >>> show_target("INDEXES"), show_target("RANGE")
    ('INDEX', None)
    """
    singular = "INDEX" if word == "INDEXES" else word.removesuffix("S")
    return singular if singular in SHOWN and singular not in ("USER", "TERMINATED") else None
