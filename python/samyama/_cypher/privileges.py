"""The table of all privileges, and the table of what each kind of statement requires.

The names of the actions are those that SHOW PRIVILEGES shows in its column ``action``, as in Neo4j. Some actions
contain others: ``write`` contains ``create_element``. The hierarchy is defined in
``crates/graph/src/security/actions.rs``, because the engine checks privileges.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

__all__ = [
    "COMMANDS",
    "EXTENSION_PREFIXES",
    "PRIVILEGES",
    "Privilege",
    "find",
]

#: One privilege per line: its target, the action, its keywords in SHOW PRIVILEGES AS COMMANDS, its argument kinds
#: (``properties``, ``labels``, ``entities``, ``users``, ``PROCEDURE``, ``FUNCTION`` or ``SETTING``), and optionally a
#: regular expression for its accepted spellings.
_TABLE = """
GRAPH | traverse | TRAVERSE | entities
GRAPH | read | READ | properties entities
GRAPH | match | MATCH | properties entities
GRAPH | merge | MERGE | properties entities
GRAPH | create_element | CREATE | entities
GRAPH | delete_element | DELETE | entities
GRAPH | set_label | SET LABEL | labels | SET LABELS?
GRAPH | remove_label | REMOVE LABEL | labels | REMOVE LABELS?
GRAPH | set_property | SET PROPERTY | properties entities | SET PROPERT(Y|IES)
GRAPH | write | WRITE
GRAPH | graph_actions | ALL GRAPH PRIVILEGES | | ALL( (GRAPH )?PRIVILEGES)?
DATABASE | access | ACCESS
DATABASE | start_database | START
DATABASE | stop_database | STOP
DATABASE | create_index | CREATE INDEX | | CREATE INDEX(ES)?
DATABASE | drop_index | DROP INDEX | | DROP INDEX(ES)?
DATABASE | show_index | SHOW INDEX | | SHOW INDEX(ES)?
DATABASE | index | INDEX MANAGEMENT | | INDEX(ES)?( MANAGEMENT)?
DATABASE | create_constraint | CREATE CONSTRAINT | | CREATE CONSTRAINTS?
DATABASE | drop_constraint | DROP CONSTRAINT | | DROP CONSTRAINTS?
DATABASE | show_constraint | SHOW CONSTRAINT | | SHOW CONSTRAINTS?
DATABASE | constraint | CONSTRAINT MANAGEMENT | | CONSTRAINTS?( MANAGEMENT)?
DATABASE | create_label | CREATE NEW NODE LABEL | | CREATE NEW( NODE)? LABELS?
DATABASE | create_reltype | CREATE NEW RELATIONSHIP TYPE | | CREATE NEW( RELATIONSHIP)? TYPES?
DATABASE | create_propertykey | CREATE NEW PROPERTY NAME | | CREATE NEW( PROPERTY)? NAMES?
DATABASE | token | NAME MANAGEMENT | | NAME( MANAGEMENT)?
DATABASE | show_transaction | SHOW TRANSACTION | users | SHOW TRANSACTIONS?
DATABASE | terminate_transaction | TERMINATE TRANSACTION | users | TERMINATE TRANSACTIONS?
DATABASE | transaction_management | TRANSACTION MANAGEMENT | users | TRANSACTIONS?( MANAGEMENT)?
DATABASE | database_actions | ALL DATABASE PRIVILEGES | | ALL( (DATABASE )?PRIVILEGES)?
DBMS | create_role | CREATE ROLE
DBMS | rename_role | RENAME ROLE
DBMS | drop_role | DROP ROLE
DBMS | assign_role | ASSIGN ROLE
DBMS | remove_role | REMOVE ROLE
DBMS | show_role | SHOW ROLE
DBMS | role_management | ROLE MANAGEMENT
DBMS | create_user | CREATE USER
DBMS | rename_user | RENAME USER
DBMS | alter_user | ALTER USER
DBMS | set_passwords | SET PASSWORD | | SET PASSWORDS?
DBMS | set_auth | SET AUTH
DBMS | set_user_home_database | SET USER HOME DATABASE
DBMS | set_user_status | SET USER STATUS
DBMS | drop_user | DROP USER
DBMS | show_user | SHOW USER
DBMS | user_management | USER MANAGEMENT
DBMS | impersonate | IMPERSONATE | users
DBMS | create_database | CREATE DATABASE
DBMS | drop_database | DROP DATABASE
DBMS | alter_database | ALTER DATABASE
DBMS | set_database_access | SET DATABASE ACCESS
DBMS | create_composite_database | CREATE COMPOSITE DATABASE
DBMS | drop_composite_database | DROP COMPOSITE DATABASE
DBMS | composite_database_management | COMPOSITE DATABASE MANAGEMENT
DBMS | database_management | DATABASE MANAGEMENT
DBMS | create_alias | CREATE ALIAS
DBMS | drop_alias | DROP ALIAS
DBMS | alter_alias | ALTER ALIAS
DBMS | show_alias | SHOW ALIAS
DBMS | alias_management | ALIAS MANAGEMENT
DBMS | server_management | SERVER MANAGEMENT
DBMS | backup | BACKUP
DBMS | show_server | SHOW SERVERS | | SHOW SERVERS?
DBMS | show_privilege | SHOW PRIVILEGE
DBMS | assign_privilege | ASSIGN PRIVILEGE
DBMS | remove_privilege | REMOVE PRIVILEGE
DBMS | privilege_management | PRIVILEGE MANAGEMENT
DBMS | execute | EXECUTE PROCEDURE | PROCEDURE | EXECUTE PROCEDURES?
DBMS | execute_boosted | EXECUTE BOOSTED PROCEDURE | PROCEDURE | EXECUTE BOOSTED PROCEDURES?
DBMS | execute_admin | EXECUTE ADMIN PROCEDURES | | EXECUTE ADMIN(ISTRATOR)? PROCEDURES
DBMS | execute | EXECUTE FUNCTION | FUNCTION | EXECUTE( USER( DEFINED)?)? FUNCTIONS?
DBMS | execute_boosted | EXECUTE BOOSTED FUNCTION | FUNCTION | EXECUTE BOOSTED( USER( DEFINED)?)? FUNCTIONS?
DBMS | show_setting | SHOW SETTING | SETTING | SHOW SETTINGS?
DBMS | dbms_actions | ALL DBMS PRIVILEGES | | ALL( (DBMS )?PRIVILEGES)?
DATA | load | LOAD
"""


@dataclass(frozen=True, slots=True)
class Privilege:
    """One kind of privilege."""

    #: ``GRAPH``, ``DATABASE``, ``DBMS`` or ``DATA``.
    on: str
    action: str
    #: Its keywords in SHOW PRIVILEGES AS COMMANDS.
    words: str
    #: The arguments that follow the keywords.
    argument_kinds: frozenset[str]
    pattern: re.Pattern[str]


def _read(line: str) -> Privilege:
    # The bars of the pattern have no spaces around them.
    cells = [cell.strip() for cell in line.split(" | ", 4)]
    on, action, words, argument_kind, pattern = [*cells, "", ""][:5]
    compiled = re.compile(rf"(?:{pattern or words})(?!\S)")
    return Privilege(on, action, words, frozenset(argument_kind.split()), compiled)


PRIVILEGES = tuple(_read(line) for line in _TABLE.strip().replace("| |", "|  |").splitlines())


def find(words: str) -> tuple[int, list[Privilege]]:
    """Finds the privileges that an uppercase string begins with.

    Returns the number of words matched, and all candidates: ``ALL`` can be a graph, database or DBMS privilege. The
    longest match wins: ``CREATE USER`` is not ``CREATE``.
    """
    found = [(privilege.pattern.match(words), privilege) for privilege in PRIVILEGES]
    ends = {privilege: match.end() for match, privilege in found if match}
    longest = max(ends.values(), default=0)
    return len(words[:longest].split()), [
        privilege for privilege, end in ends.items() if end == longest > 0
    ]


#: The actions that each command requires, keyed by its leading keywords. ALTER USER is listed per clause.
COMMANDS: Mapping[str, tuple[str, ...]] = {
    "CREATE INDEX": ("create_index",),
    "DROP INDEX": ("drop_index",),
    "CREATE CONSTRAINT": ("create_constraint",),
    "DROP CONSTRAINT": ("drop_constraint",),
    "CREATE USER": ("create_user",),
    "CREATE OR REPLACE USER": ("create_user", "drop_user"),
    "SET PASSWORD": ("set_passwords",),
    "SET STATUS": ("set_user_status",),
    "SET HOME DATABASE": ("set_user_home_database",),
    "DROP USER": ("drop_user",),
    "RENAME USER": ("rename_user",),
    "ALTER CURRENT USER": (),
    "CREATE ROLE": ("create_role",),
    "CREATE OR REPLACE ROLE": ("create_role", "drop_role"),
    "DROP ROLE": ("drop_role",),
    "RENAME ROLE": ("rename_role",),
    "GRANT ROLE": ("assign_role",),
    "REVOKE ROLE": ("remove_role",),
    "GRANT": ("assign_privilege",),
    "DENY": ("assign_privilege",),
    "REVOKE": ("remove_privilege",),
    "CREATE DATABASE": ("create_database",),
    "CREATE OR REPLACE DATABASE": ("create_database", "drop_database"),
    "CREATE COMPOSITE DATABASE": ("create_composite_database",),
    "CREATE OR REPLACE COMPOSITE DATABASE": (
        "create_composite_database",
        "drop_composite_database",
    ),
    "SET ACCESS": ("set_database_access",),
    "SET TOPOLOGY": ("alter_database",),
    "SET OPTION": ("alter_database",),
    "DROP DATABASE": ("drop_database",),
    "DROP COMPOSITE DATABASE": ("drop_composite_database",),
    "START DATABASE": ("start_database",),
    "STOP DATABASE": ("stop_database",),
    "CREATE ALIAS": ("create_alias",),
    "CREATE OR REPLACE ALIAS": ("create_alias", "drop_alias"),
    "ALTER ALIAS": ("alter_alias",),
    "DROP ALIAS": ("drop_alias",),
    "LOAD CSV": ("load",),
}

#: Functions with these prefixes require ``execute_function``. The rest are part of the language and need no privilege.
EXTENSION_PREFIXES = ("apoc.", "gds.")
