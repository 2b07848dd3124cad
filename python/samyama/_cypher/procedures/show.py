"""The SHOW commands. Each is a call of an internal procedure, most of which are in :mod:`samyama._engine.admin`."""

from dataclasses import dataclass

__all__ = ["KINDS", "SYSTEM_COMMANDS", "SHOW_COMMANDS", "ShowCommand", "show_target"]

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
class ShowCommand:
    """The definition of a SHOW command."""

    #: The procedure ``show.<source>`` produces the rows, given the command's ``names`` and the ``kinds`` that its
    #: modifiers select. The compiler itself supplies ``functions`` and ``procedures``.
    source: str
    #: The number of columns without YIELD.
    default: int
    #: The required privileges. Transactions and settings are checked per row.
    requires: tuple[str, ...] = ()
    #: The kinds that are always passed to the procedure.
    kinds: tuple[str, ...] = ()
    #: The procedure's columns that this command omits.
    without: tuple[str, ...] = ()
    #: A regular expression for the words that can precede the object type.
    words: str = ""
    #: Whether names can follow the object type.
    takes_names: bool = False


_USER_PRIVILEGE_ACTIONS = ("show_privilege", "show_user")

#: The commands that read the ``system`` database.
SYSTEM_COMMANDS = {
    "DATABASE": ShowCommand("databases", 13, words="DEFAULT|HOME", takes_names=True),
    "ALIAS": ShowCommand("aliases", 6, ("show_alias",)),
    "SERVER": ShowCommand("servers", 5, ("show_server",)),
    "USER": ShowCommand("users", 5, ("show_user",), without=("provider", "auth")),
    "CURRENT USER": ShowCommand("users", 5, kinds=("CURRENT",), without=("provider", "auth")),
    "USER WITH AUTH": ShowCommand("users", 7, ("show_user",)),
    "ROLE": ShowCommand("roles", 1, ("show_role",), without=("member",)),
    "ROLE WITH USER": ShowCommand("roles", 2, ("show_role", "show_user"), ("USER",)),
    "PRIVILEGE": ShowCommand("privileges", 7, ("show_privilege",), without=("user",)),
    "ROLE PRIVILEGE": ShowCommand("privileges", 7, ("show_privilege",), without=("user",)),
    "USER PRIVILEGE": ShowCommand("privileges", 8, _USER_PRIVILEGE_ACTIONS, ("USER",)),
    "OWN PRIVILEGE": ShowCommand("privileges", 8, kinds=("USER", "CURRENT")),
    "PRIVILEGE COMMAND": ShowCommand("privilegeCommands", 1, ("show_privilege",)),
    "ROLE PRIVILEGE COMMAND": ShowCommand("privilegeCommands", 1, ("show_privilege",)),
    "USER PRIVILEGE COMMAND": ShowCommand(
        "privilegeCommands", 1, _USER_PRIVILEGE_ACTIONS, ("USER",)
    ),
    "OWN PRIVILEGE COMMAND": ShowCommand("privilegeCommands", 1, kinds=("USER", "CURRENT")),
}

#: All commands by the target they show, in the singular: INDEX for ``SHOW RANGE INDEXES``.
SHOW_COMMANDS = {
    "INDEX": ShowCommand(
        "indexes", 12, ("show_index",), words="ALL|RANGE|TEXT|POINT|LOOKUP|FULLTEXT|VECTOR|BTREE"
    ),
    "CONSTRAINT": ShowCommand(
        "constraints",
        8,
        ("show_constraint",),
        words="ALL|((NODE|REL|RELATIONSHIP) )?(KEY|PROPERTY TYPE|(PROPERTY )?(UNIQUE|UNIQUENESS|EXIST|EXISTENCE))",
    ),
    "FUNCTION": ShowCommand("functions", 3, words="ALL|BUILT IN|USER DEFINED"),
    "PROCEDURE": ShowCommand("procedures", 4),
    "TRANSACTION": ShowCommand("transactions", 10, takes_names=True),
    "TERMINATED": ShowCommand("terminate", 3),
    "SETTING": ShowCommand("settings", 5, takes_names=True),
    **SYSTEM_COMMANDS,
}


def show_target(word: str) -> str | None:
    """Returns the key in ``SHOW_COMMANDS`` for a word after SHOW, unless the word is a modifier.

    >>> show_target("INDEXES"), show_target("RANGE")
    ('INDEX', None)
    """
    singular = "INDEX" if word == "INDEXES" else word.removesuffix("S")
    return (
        singular if singular in SHOW_COMMANDS and singular not in ("USER", "TERMINATED") else None
    )
