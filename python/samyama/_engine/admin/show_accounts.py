"""The rows of SHOW for users, roles and privileges. :mod:`samyama._cypher.procedures.show` explains the arguments."""

import re
from collections import Counter
from collections.abc import Iterator

from samyama._base.escaping import quoted_name
from samyama._cypher.privileges import PRIVILEGES
from samyama._engine.admin.command import nodes
from samyama._engine.admin.roles import PUBLIC
from samyama._engine.procedures import Context, Map, Row, procedure

#: EXECUTE has the same action for procedures and for functions.
_BY_ACTION = {
    (privilege.action, "FUNCTION" in privilege.argument_kinds): privilege
    for privilege in PRIVILEGES
}
_ALL_PARTS = {"property": "all_properties", "label": "all_labels"}
#: The memory per SHOW PRIVILEGES row during sorting, excluding names.
_ROW_BYTES = 256


def _users(context: Context, kinds: list[str]) -> list[Map]:
    """Returns all users by name, or only the caller. PUBLIC is the last of their roles."""
    found = context.call("engine.currentUser") if "CURRENT" in kinds else nodes(context, "User")
    found.sort(key=lambda user: user["name"])
    return [user | {"roles": [*sorted({*user["roles"]} - {PUBLIC}), PUBLIC]} for user in found]


class UserRow(Row):
    user: str
    roles: list[str]
    password_change_required: bool | None
    suspended: bool
    home: str | None
    provider: str
    auth: Map


@procedure("show.users", is_internal=True)
def users(context: Context, names: list[str], kinds: list[str]) -> Iterator[UserRow]:
    for user in _users(context, kinds):
        must_change, is_suspended = user["passwordChangeRequired"], user.get("suspended", False)
        auth = {"password": "***", "changeRequired": must_change}
        yield UserRow(
            user["name"], user["roles"], must_change, is_suspended, user.get("home"), "native", auth
        )


class RoleRow(Row):
    role: str
    member: str | None
    immutable: bool = False


@procedure("show.roles", is_internal=True)
def roles(context: Context, names: list[str], kinds: list[str]) -> Iterator[RoleRow]:
    members: dict[str, list[str]] = {role["name"]: [] for role in nodes(context, "Role")}
    for user in _users(context, []):
        for role in user["roles"]:
            members.setdefault(role, []).append(user["name"])
    for role, role_members in sorted(members.items()):
        if role_members and "USER" in kinds:
            yield from (RoleRow(role, member) for member in role_members)
        elif role_members or "POPULATED" not in kinds:
            yield RoleRow(role, None)


def _selected_privileges(
    context: Context, names: list[str], kinds: list[str]
) -> Iterator[tuple[Map, str, str | None]]:
    """Yields each selected privilege with its role and, for SHOW USER PRIVILEGES, its user."""
    holders = _users(context, kinds) if "USER" in kinds else []
    holders = [user for user in holders if not names or user["name"] in names]
    for caller in _users(context, ["CURRENT"]) if "USER" in kinds else []:
        if caller["name"] in names and caller["hasToken"]:
            # The graph lacks the roles that come from a token, and perhaps the user.
            holders = [caller, *(user for user in holders if user["name"] != caller["name"])]
    stored = nodes(context, "Privilege")
    members = Counter(role for user in holders for role in user["roles"])
    context.allocate(
        sum(
            members[privilege["roles"][0]]
            * (_ROW_BYTES + 4 * len(privilege["part"] + privilege["pattern"]))
            for privilege in stored
        )
    )
    for privilege in stored:
        (role,) = privilege["roles"]
        yield from ((privilege, role, user["name"]) for user in holders if role in user["roles"])
        if "USER" not in kinds and (not names or role in names):
            yield privilege, role, None


class PrivilegeRow(Row):
    access: str
    action: str
    resource: str
    graph: str
    segment: str
    role: str
    immutable: bool
    user: str | None


@procedure("show.privileges", is_internal=True)
def privileges(context: Context, names: list[str], kinds: list[str]) -> Iterator[PrivilegeRow]:
    found = []
    for privilege, role, user in _selected_privileges(context, names, kinds):
        kind, part, segment = str(privilege["resource"]), privilege["part"], privilege["segment"]
        resource = _ALL_PARTS.get(kind, kind) if part == "*" else f"{kind}({part})"
        segment += "" if segment == "database" else f"({privilege['pattern']})"
        access = "DENIED" if privilege["denied"] else "GRANTED"
        found.append(
            (role, user, segment, privilege["action"], resource, privilege["graph"], access)
        )
    for role, user, segment, action, resource, graph, access in sorted(found):
        yield PrivilegeRow(access, action, resource, graph, segment, role, False, user)


class PrivilegeCommand(Row):
    command: str
    immutable: bool = False


@procedure("show.privilegeCommands", is_internal=True)
def commands(context: Context, names: list[str], kinds: list[str]) -> Iterator[PrivilegeCommand]:
    form = "REVOKE {} FROM {}" if "REVOKE" in kinds else "{} TO {}"
    found = {
        form.format(privilege_command(privilege), "$role" if user else quoted_name(role))
        for privilege, role, user in _selected_privileges(context, names, kinds)
    }
    yield from map(PrivilegeCommand, sorted(found))


def _name(name: str, plain: str = r"\*|[A-Za-z_][A-Za-z0-9_]*") -> str:
    return name if re.fullmatch(plain, name) else quoted_name(name)


def privilege_command(row: Map) -> str:
    """Returns a command up to its role, for example ``GRANT READ {name} ON GRAPH * NODE Person``."""
    segment, pattern = row["segment"], row["pattern"]
    privilege = _BY_ACTION[row["action"], segment == "FUNCTION"]
    words = ["DENY" if row["denied"] else "GRANT", privilege.words]
    if row["resource"] == "property":
        words.append("{" + _name(row["part"]) + "}")
    elif row["resource"] == "label":
        words.append(_name(row["part"]))
    elif segment == "USER":
        words.append(f"({_name(pattern)})")
    elif segment in ("PROCEDURE", "FUNCTION", "SETTING"):
        words.append(_name(pattern, r"[A-Za-z0-9_.*?]+"))
    match privilege.on, row["graph"]:
        case "DBMS", _:
            words.append("ON DBMS")
        case "DATA", _:
            words.append("ON ALL DATA")
        case on, "HOME":
            words.append(f"ON HOME {on}")
        case on, graph:
            words += ["ON", on, _name(graph, r"\*")]
    if "entities" in privilege.argument_kinds:
        words += [segment, _name(pattern)]
    return " ".join(words)
