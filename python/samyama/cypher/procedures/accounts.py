"""The queries behind SHOW of users, roles and privileges.

``procedures.shown`` describes how the commands use them. The rows come from procedures of the engine.
"""

from __future__ import annotations

from collections.abc import Mapping

__all__ = ["VIEWS"]

_USER_COLUMNS = "user, roles, passwordChangeRequired, suspended, home"
_ROW_COLUMNS = "access, action, resource, graph, segment, role"


def _users(only_current: str) -> str:
    return f"""
CALL samyama.show.users({only_current}) YIELD {_USER_COLUMNS}
RETURN {_USER_COLUMNS} ORDER BY user
"""


_USERS_WITH_AUTH = f"""
CALL samyama.show.users(false) YIELD {_USER_COLUMNS}
WITH *, passwordChangeRequired IS NOT NULL AS hasPassword
RETURN {_USER_COLUMNS}, CASE WHEN hasPassword THEN 'native' END AS provider,
  CASE WHEN hasPassword THEN {{password: '***', changeRequired: passwordChangeRequired}} ELSE {{}} END AS auth
ORDER BY user
"""

_ROLES = """
CALL samyama.show.roles() YIELD role, members
WITH * WHERE size(members) > 0 OR NOT 'POPULATED' IN kinds
RETURN role, false AS immutable ORDER BY role
"""

_ROLES_WITH_USERS = """
CALL samyama.show.roles() YIELD role, members
WITH * WHERE size(members) > 0 OR NOT 'POPULATED' IN kinds
UNWIND CASE WHEN size(members) > 0 THEN members ELSE [null] END AS member
RETURN role, member, false AS immutable ORDER BY role, member
"""

_OF_ROLES = f"""
CALL samyama.show.privileges() YIELD {_ROW_COLUMNS}
WITH * WHERE size(names) = 0 OR role IN names
"""


def _of_users(only_current: str) -> str:
    """Returns the beginning of a query that has one row for each privilege of each user."""
    return f"""
CALL samyama.show.users({only_current}) YIELD user, roles
WITH * WHERE size(names) = 0 OR user IN names
CALL samyama.show.privileges() YIELD {_ROW_COLUMNS}
WITH * WHERE role IN roles
"""


def _rows(source: str, more: str = "") -> str:
    return f"{source} RETURN {_ROW_COLUMNS}, false AS immutable{more} ORDER BY role{more}, segment, action, resource, graph, access"


def _commands(source: str, role: str = "") -> str:
    return f"""{source}
WITH kinds, collect({{access: access, action: action, resource: resource, graph: graph, segment: segment{role}}}) AS privileges
CALL samyama.privilegeCommands(privileges, 'REVOKE' IN kinds) YIELD command
RETURN command, false AS immutable
"""


_NAMED_ROLE = ", role: role"
_PRIVILEGE_COLUMNS = "access action resource graph segment role immutable"

#: For each thing to show: all columns, how many are shown without YIELD, and the query.
VIEWS: Mapping[str, tuple[str, int, str]] = {
    "USER": (_USER_COLUMNS.replace(",", ""), 5, _users("false")),
    "CURRENT USER": (_USER_COLUMNS.replace(",", ""), 5, _users("true")),
    "USER WITH AUTH": (f"{_USER_COLUMNS} provider auth".replace(",", ""), 7, _USERS_WITH_AUTH),
    "ROLE": ("role immutable", 1, _ROLES),
    "ROLE WITH USER": ("role member immutable", 2, _ROLES_WITH_USERS),
    "PRIVILEGE": (_PRIVILEGE_COLUMNS, 7, _rows(_OF_ROLES)),
    "ROLE PRIVILEGE": (_PRIVILEGE_COLUMNS, 7, _rows(_OF_ROLES)),
    "USER PRIVILEGE": (f"{_PRIVILEGE_COLUMNS} user", 8, _rows(_of_users("false"), ", user")),
    "OWN PRIVILEGE": (f"{_PRIVILEGE_COLUMNS} user", 8, _rows(_of_users("true"), ", user")),
    "PRIVILEGE COMMAND": ("command immutable", 1, _commands(_OF_ROLES, _NAMED_ROLE)),
    "ROLE PRIVILEGE COMMAND": ("command immutable", 1, _commands(_OF_ROLES, _NAMED_ROLE)),
    "USER PRIVILEGE COMMAND": ("command immutable", 1, _commands(_of_users("false"))),
    "OWN PRIVILEGE COMMAND": ("command immutable", 1, _commands(_of_users("true"))),
}
