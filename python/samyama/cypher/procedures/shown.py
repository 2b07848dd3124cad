"""The SHOW commands. Each is a call of an internal procedure, most of which are in :mod:`samyama.admin`."""

from __future__ import annotations

from dataclasses import dataclass

__all__ = ["KINDS", "OF_SYSTEM", "SHOWN", "Shown", "split_words"]

#: Words that can stand before the thing to show, with the types that each selects. An empty list
#: selects everything.
KINDS = {
    "RANGE": ["RANGE"],
    "TEXT": ["TEXT"],
    "POINT": ["POINT"],
    "LOOKUP": ["LOOKUP"],
    "FULLTEXT": ["FULLTEXT"],
    "VECTOR": ["VECTOR"],
    "UNIQUE": ["UNIQUE"],
    "UNIQUENESS": ["UNIQUE"],
    "KEY": ["KEY"],
    "NODE": ["NODE"],
    "RELATIONSHIP": ["RELATIONSHIP"],
    "REL": ["RELATIONSHIP"],
    "EXISTENCE": ["EXISTENCE"],
    "EXIST": ["EXISTENCE"],
    "TYPE": ["PROPERTY_TYPE"],
    "PROPERTY": [],
    "ALL": [],
    "BUILT": [],
    "IN": [],
    "USER": [],
    "DEFINED": [],
    "CURRENT": [],
    "DEFAULT": ["DEFAULT"],
    "HOME": ["HOME"],
    "BTREE": ["RANGE"],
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


_OF_USERS = ("show_privilege", "show_user")

#: The commands that show what the database ``system`` has.
OF_SYSTEM = {
    "DATABASE": Shown("databases", 13),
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

#: All commands by the thing they show, in the singular: INDEX for ``SHOW RANGE INDEXES``.
SHOWN = {
    "INDEX": Shown("indexes", 12, ("show_index",)),
    "CONSTRAINT": Shown("constraints", 8, ("show_constraint",)),
    "FUNCTION": Shown("functions", 3),
    "PROCEDURE": Shown("procedures", 4),
    "TRANSACTION": Shown("transactions", 10),
    "TERMINATED": Shown("terminate", 3),
    "SETTING": Shown("settings", 5),
    **OF_SYSTEM,
}


def split_words(what: str) -> tuple[list[str], str | None]:
    """Splits the words after SHOW into those before the thing to show, and the thing itself.

    The thing is the last word that names one. The words after it are ignored, as in
    ``SHOW FUNCTIONS EXECUTABLE BY ...``. It is None if no word names a thing.
    """
    words = what.split()
    for at in range(len(words) - 1, -1, -1):
        singular = {"INDEXES": "INDEX", "PRIVILEGES": "PRIVILEGE", "ALIASES": "ALIAS"}.get(
            words[at], words[at].removesuffix("S")
        )
        if singular in SHOWN:
            return words[:at], singular
    return words, None
