"""CREATE, RENAME and DROP ROLE, and GRANT, DENY and REVOKE of roles and privileges."""

import re
from itertools import product

from samyama._base import codes
from samyama._base.database_names import SYSTEM_DATABASE
from samyama._engine.admin.cluster import Cluster
from samyama._engine.admin.command import (
    INVALID,
    Mode,
    Operation,
    command,
    is_skipped,
)
from samyama._engine.admin.databases import NOT_FOUND
from samyama._engine.admin.users import NO_SUCH_USER, find_user
from samyama._engine.procedures import Context, Map
from samyama._engine.procedures.context import StatusError

#: Every user has this role, without a relationship to it.
PUBLIC = "PUBLIC"
NO_SUCH_ROLE = (codes.ARGUMENT_ERROR, "42N10")
ROLE_EXISTS = (codes.ARGUMENT_ERROR, "42N13")

_WITH_ACCESS = ("access", "database_actions")

_ASSIGN = """
    MATCH (user:User {name: $user}), (role:Role {name: $role}) WHERE NOT (user)-[:HAS_ROLE]->(role)
    CREATE (user)-[:HAS_ROLE]->(role) RETURN 1"""
_UNASSIGN = "MATCH (:User {name: $user})-[has:HAS_ROLE]->(:Role {name: $role}) DELETE has RETURN 1"
_GRANT = """
    MERGE (role:Role {name: $role}) WITH role
    UNWIND $privileges AS item WITH DISTINCT role, item
    CREATE (privilege:Privilege)-[:OF_ROLE]->(role) SET privilege = item RETURN 1"""
_REVOKE = """
    MATCH (privilege)-[:OF_ROLE]->(:Role {name: $role}) WHERE properties(privilege) IN $privileges
    DETACH DELETE privilege RETURN 1"""
#: A restore needs the former names, to give the DENYs of an old backup to the right roles.
_RENAME = """
    MATCH (role:Role {name: $name})
    SET role.name = $to, role.formerNames = [item IN coalesce(role.formerNames, []) WHERE item <> $name] + $name"""
_DROP = (
    "MATCH (role:Role {name: $role}) OPTIONAL MATCH (p)-[:OF_ROLE]->(role) DETACH DELETE p, role"
)


def _privileges(context: Context, role: str) -> list[Map] | None:
    """Returns None if there is no such role."""
    query = "MATCH (role:Role {name: $role}) RETURN [(p)-[:OF_ROLE]->(role) | properties(p)] AS privileges"
    return next((row["privileges"] for row in context.run(query, role=role)), None)


def _exists(context: Context, role: str) -> bool:
    return bool(context.run("MATCH (:Role {name: $role}) RETURN 1", role=role))


def _check_name(name: str) -> None:
    """Rejects the names that Neo4j rejects, so that commands are portable."""
    if not name:
        raise StatusError(INVALID, "The provided role name is empty.")
    if not re.fullmatch("[A-Za-z][A-Za-z0-9_]*", name):
        advice = "Use simple ascii characters, numbers and underscores, and begin with a character."
        raise StatusError(INVALID, f"Role name '{name}' contains illegal characters. {advice}")


def _operation(verb: str, name: str, to: str | None = None) -> Operation:
    if name == PUBLIC:
        raise Operation(verb, "role", name).failed(f"'{name}' is a reserved role.")
    return Operation(verb, "role", name, to)


@command("DefineRole", can_lock_out=True)
def define_role(context: Context, *, mode: Mode, name: str, copy_of: str | None = None) -> int:
    operation, exists = _operation("create", name), _exists(context, name)
    _check_name(name)
    if is_skipped(mode, exists=exists):
        return 0
    if mode == "create" and exists:
        raise operation.failed("Role already exists.", ROLE_EXISTS)
    if (privileges := [] if copy_of is None else _privileges(context, copy_of)) is None:
        raise StatusError(
            NO_SUCH_ROLE, f"Failed to create a role as copy of '{copy_of}': Role does not exist."
        )
    if exists:
        context.run(_DROP, role=name)
    context.run(_GRANT, role=name, privileges=privileges)
    # Neo4j counts a replacement as a deletion and a creation.
    return 1 + exists


@command("DropRole", can_lock_out=True)
def drop_role(context: Context, *, name: str, if_exists: bool) -> int:
    operation, exists = _operation("delete", name), _exists(context, name)
    if not exists and not if_exists:
        raise operation.failed("Role does not exist.", NO_SUCH_ROLE)
    context.run(_DROP, role=name)
    return exists


@command("RenameRole")
def rename_role(context: Context, *, name: str, to: str, if_exists: bool) -> int:
    operation, exists = _operation("rename", name, to), _exists(context, name)
    _check_name(to)
    if not exists and not if_exists:
        raise operation.failed(f"The role '{name}' does not exist.", NO_SUCH_ROLE)
    if exists and _exists(context, to):
        raise operation.failed(f"Role '{to}' already exists.", ROLE_EXISTS)
    context.run(_RENAME, name=name, to=to)
    return exists


@command("AssignRoles", can_lock_out=True)
def assign_roles(context: Context, *, roles: list[str], users: list[str], revoke: bool) -> int:
    """Revoking a role that was not granted is a no-op."""
    changes = 0
    for user, role in product(users, roles):
        failed = f"Failed to grant role '{role}' to user '{user}'"
        if not revoke and not find_user(context, user):
            raise StatusError(NO_SUCH_USER, f"{failed}: User does not exist.")
        if not revoke and not _exists(context, role):
            raise StatusError(NO_SUCH_ROLE, f"{failed}: Role does not exist.")
        if role != PUBLIC:
            changes += len(context.run(_UNASSIGN if revoke else _ASSIGN, user=user, role=role))
    return changes


def _may_lock_out(fields: Map) -> bool:
    """Neither a GRANT nor a privilege on nodes or relationships can remove the right to manage users."""
    segments = {row["segment"] for row in fields["rows"]}
    return fields["change"] != "grant" and not segments <= {"NODE", "RELATIONSHIP"}


@command("ChangePrivileges", can_lock_out=_may_lock_out)
def change_privileges(
    context: Context, *, change: str, rows: list[dict[str, str]], roles: list[str]
) -> int:
    """Granting an existing privilege, or revoking a missing one, is a no-op."""
    kinds = (False, True) if change == "revoke" else (change.endswith("deny"),)
    cluster = Cluster(context)
    stored = [_to_properties(row, change, cluster) for row in rows]
    privileges = [{**row, "denied": is_denied} for row in stored for is_denied in kinds]
    changes = 0
    for role in roles:
        if change.startswith("revoke"):
            changes += len(context.run(_REVOKE, role=role, privileges=privileges))
        elif (before := _privileges(context, role)) is not None:
            existing = {frozenset(privilege.items()) for privilege in before}
            new = [
                privilege
                for privilege in privileges
                if frozenset(privilege.items()) not in existing
            ]
            changes += len(context.run(_GRANT, role=role, privileges=new))
        else:
            raise StatusError(
                NO_SUCH_ROLE,
                f"Failed to {change} the privilege to role '{role}': Role does not exist.",
            )
    return changes


def _check_database(name: str, row: dict[str, str], change: str, cluster: Cluster) -> None:
    """Rejects a privilege that would have no effect on its database."""
    failed = f"Failed to {change} the privilege on '{name}'"
    if name not in (*cluster.databases, SYSTEM_DATABASE):
        raise StatusError(NOT_FOUND, f"{failed}: Database does not exist.")
    is_access, is_for_transactions = row["action"] in _WITH_ACCESS, row["segment"] == "USER"
    if cluster.is_composite(name) and not (is_access or is_for_transactions):
        reason = "It is a composite database, which has no data. Name its constituents."
        raise StatusError(INVALID, f"{failed}: {reason}")
    if name == SYSTEM_DATABASE and is_access and change == "deny":
        raise StatusError(INVALID, f"{failed}: Every user has access to it. Suspend the user.")


def _to_properties(row: dict[str, str], change: str, cluster: Cluster) -> dict[str, str]:
    """Returns the properties for an ``ast.PrivilegeRow``. A parameter must not widen it to all databases or users."""
    if "*" in row.get("database", ""):
        raise StatusError(
            INVALID, "A parameter must name one database. Use a literal * for all databases."
        )
    if row.get("user") == "*":
        raise StatusError(
            INVALID, "A parameter must name one user. Use a literal (*) for all users."
        )
    # The audit log gets the row after this, so the row itself is changed.
    if "database" in row:
        row["graph"] = cluster.resolve(row.pop("database").lower())
        if not change.startswith("revoke"):
            _check_database(row["graph"], row, change, cluster)
    row["pattern"] = row.pop("user", row["pattern"])
    return row
