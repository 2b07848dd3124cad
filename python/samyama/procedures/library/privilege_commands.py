"""Writes privileges as the commands that make them, for SHOW PRIVILEGES AS COMMANDS."""

import re
from collections.abc import Iterator

from samyama.cypher.lexer import quoted_name
from samyama.cypher.privileges import PRIVILEGES
from samyama.procedures import Context, Map, Row, procedure

_PLAIN_NAME = r"\*|[A-Za-z_][A-Za-z0-9_]*"
_PLAIN_GLOB = r"[A-Za-z0-9_.*?]+"

#: EXECUTE has the same action for procedures and for functions.
_BY_ACTION = {(one.action, "FUNCTION" in one.takes): one for one in PRIVILEGES}


class PrivilegeCommand(Row):
    command: str


@procedure("samyama.privilegeCommands", mode="DBMS")
def commands(context: Context, privileges: list[Map], revoke: bool) -> Iterator[PrivilegeCommand]:
    """The commands that make or revoke these rows of SHOW PRIVILEGES.
    A row without a role gets the parameter `$role`.
    """
    found = set()
    for row in privileges:
        role = quoted_name(row["role"]) if "role" in row else "$role"
        found.add(
            f"REVOKE {_privilege(row)} FROM {role}" if revoke else f"{_privilege(row)} TO {role}"
        )
    yield from map(PrivilegeCommand, sorted(found))


def _name(name: str, plain: str = _PLAIN_NAME) -> str:
    return name if re.fullmatch(plain, name) else quoted_name(name)


def _privilege(row: Map) -> str:
    """Returns a command up to its role, for example ``GRANT READ {name} ON GRAPH * NODE Person``."""
    kind, _, name = row["segment"].removesuffix(")").partition("(")
    resource, _, part = row["resource"].removesuffix(")").partition("(")
    privilege = _BY_ACTION[row["action"], kind == "FUNCTION"]
    words = ["GRANT" if row["access"] == "GRANTED" else "DENY", privilege.words]
    if resource.endswith(("property", "properties")):
        words.append("{" + _name(part or "*") + "}")
    elif resource.endswith(("label", "labels")):
        words.append(_name(part or "*"))
    elif kind == "USER":
        words.append(f"({_name(name)})")
    elif kind in ("PROCEDURE", "FUNCTION", "SETTING"):
        words.append(_name(name, _PLAIN_GLOB))
    match privilege.on, row["graph"]:
        case "DBMS", _:
            words.append("ON DBMS")
        case "DATA", _:
            words.append("ON ALL DATA")
        case on, "HOME":
            words.append(f"ON HOME {on}")
        case on, graph:
            words += ["ON", on, _name(graph, r"\*")]
    if "entities" in privilege.takes:
        words += [kind, _name(name)]
    return " ".join(words)
