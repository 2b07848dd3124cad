"""Computes the administration commands that bring back the catalog of a backup.

A restore uses ordinary commands, so that privileges, checks and the audit log apply to it as to any other change.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import Any

from samyama._escaping import quoted_name
from samyama.admin.bootstrap import BUILT_IN_ROLES
from samyama.admin.databases import ALIAS_PROPERTY
from samyama.admin.show_accounts import privilege_command
from samyama.backup.cluster.catalog import Catalog

__all__ = [
    "Command",
    "catalog_commands",
    "denials",
    "expected_privileges",
    "has_built_in_roles",
    "without",
]

#: A statement and its parameters.
Command = tuple[str, dict[str, Any]]


def without(catalog: Catalog, names: Collection[str]) -> Catalog:
    """Return the catalog as it would be after these databases were dropped with their aliases."""
    return replace(
        catalog,
        databases={name: one for name, one in catalog.databases.items() if name not in names},
        aliases=[alias for alias in catalog.aliases if alias["database"] not in names],
        privileges=[one for one in catalog.privileges if one["graph"] not in names],
    )


def _held(privileges: Iterable[dict[str, Any]]) -> set[tuple[str, str]]:
    """Return each privilege as its command up to ``TO``, and its role."""
    return {(privilege_command(one), one["roles"][0]) for one in privileges}


def _grants(held: set[tuple[str, str]]) -> list[str]:
    return [f"{command} TO {quoted_name(role)}" for command, role in sorted(held)]


def has_built_in_roles(catalog: Catalog) -> bool:
    """Return whether the roles and their privileges are those of a new cluster."""
    built_in = {
        (privilege_command(one), role) for role, own in BUILT_IN_ROLES.items() for one in own
    }
    return catalog.roles == BUILT_IN_ROLES.keys() and _held(catalog.privileges) == built_in


def denials(catalog: Catalog, source: str, copy: str, roles: set[str]) -> list[Command]:
    """Return the commands that deny on ``copy`` what the catalog denies to these roles on ``source``."""
    denied = [
        one | {"graph": copy}
        for one in catalog.privileges
        if one["denied"] and one["graph"] == source and one["roles"][0] in roles
    ]
    return [(grant, {}) for grant in _grants(_held(denied))]


def _kept_roles(saved: Catalog, present: Catalog) -> set[str]:
    """Return the roles that the backup lacks, and that a user who stays in the new cluster needs."""
    staying = (user for name, user in present.users.items() if name not in saved.users)
    return {role for user in staying for role in user["roles"]} - saved.roles


def _wanted(saved: Catalog, present: Catalog) -> set[tuple[str, str]]:
    kept = _kept_roles(saved, present)
    return _held(saved.privileges) | {one for one in _held(present.privileges) if one[1] in kept}


def expected_privileges(saved: Catalog, present: Catalog) -> set[str]:
    """Return the rows of SHOW PRIVILEGES AS COMMANDS after :func:`catalog_commands`."""
    return set(_grants(_wanted(saved, present)))


def catalog_commands(saved: Catalog, present: Catalog) -> Iterator[Command]:
    """Yield the commands of the one transaction that turns ``present`` into ``saved``.

    The standard databases must exist. Everything is granted before anything is revoked, because no command may
    remove the last administrator.
    """
    yield from _composites_and_aliases(saved)
    for role in sorted(saved.roles - present.roles):
        yield "CREATE ROLE $role", {"role": role}
    for name, user in saved.users.items():
        yield from _user(user, present.users.get(name))
    held, wanted = _held(present.privileges), _wanted(saved, present)
    # A DENY to a role of the first user is only safe once the other administrators have their privileges.
    for grant in sorted(_grants(wanted - held), key=lambda grant: grant.startswith("DENY")):
        yield grant, {}
    for command, role in sorted(held - wanted):
        yield f"REVOKE {command} FROM {quoted_name(role)}", {}
    for name in present.users.keys() & saved.users.keys():
        for role in set(present.users[name]["roles"]) - set(saved.users[name]["roles"]):
            yield "REVOKE ROLE $role FROM $user", {"role": role, "user": name}
    for role in sorted(present.roles - saved.roles - _kept_roles(saved, present)):
        yield "DROP ROLE $role", {"role": role}
    for name, database in saved.databases.items():
        if database.group is not None or database.read_only:
            yield (
                f"ALTER DATABASE $name SET ACCESS READ {'ONLY' if database.read_only else 'WRITE'}",
                {"name": name},
            )
        if database.stopped:
            yield "STOP DATABASE $name", {"name": name}


def _composites_and_aliases(saved: Catalog) -> Iterator[Command]:
    for name in sorted(saved.databases.keys() - saved.standard.keys()):
        yield "CREATE COMPOSITE DATABASE $name", {"name": name}
    for alias in saved.aliases:
        properties = {
            key.removeprefix(ALIAS_PROPERTY): value
            for key, value in alias.items()
            if key.startswith(ALIAS_PROPERTY)
        }
        parameters = {"name": alias["name"], "target": alias["database"], "properties": properties}
        yield "CREATE ALIAS $name FOR DATABASE $target PROPERTIES $properties", parameters


def _user(user: dict[str, Any], present: dict[str, Any] | None) -> Iterator[Command]:
    clauses = [
        "CREATE USER $name" if present is None else "ALTER USER $name REMOVE HOME DATABASE",
        f"SET ENCRYPTED PASSWORD $password CHANGE {'' if user['passwordChangeRequired'] else 'NOT '}REQUIRED",
        "SET STATUS SUSPENDED" if user.get("suspended") else "",
        "SET HOME DATABASE $home" if "home" in user else "",
    ]
    yield (
        " ".join(filter(None, clauses)),
        {key: user[key] for key in ("name", "password", "home") if key in user},
    )
    for role in user["roles"]:
        yield "GRANT ROLE $role TO $user", {"role": role, "user": user["name"]}
