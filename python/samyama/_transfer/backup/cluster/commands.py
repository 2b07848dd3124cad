"""Computes the administration commands that restore the catalog of a backup.

A restore uses ordinary commands, so that privileges, checks and the audit log apply to it as to any other change.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import Any

from samyama._base.escaping import quoted_name
from samyama._engine.admin.bootstrap import BUILT_IN_ROLES
from samyama._engine.admin.cluster import DatabaseNode
from samyama._engine.admin.databases import ALIAS_PROPERTY
from samyama._engine.admin.show_accounts import privilege_command
from samyama._engine.admin.users import is_plain_name
from samyama._transfer.backup.cluster.catalog import Catalog

__all__ = [
    "language_clause",
    "Command",
    "access_revocations",
    "catalog_commands",
    "denials",
    "expected_privileges",
    "has_built_in_roles",
    "nested_composites",
    "replacement_commands",
    "without",
]

#: A statement and its parameters.
Command = tuple[str, dict[str, Any]]


def without(catalog: Catalog, names: Collection[str]) -> Catalog:
    """Return the catalog as it would be after these databases were dropped with their aliases."""
    return replace(
        catalog,
        databases={
            name: database for name, database in catalog.databases.items() if name not in names
        },
        aliases=[alias for alias in catalog.aliases if alias["database"] not in names],
        privileges=[
            privilege for privilege in catalog.privileges if privilege["graph"] not in names
        ],
    )


def _role_privileges(privileges: Iterable[dict[str, Any]]) -> set[tuple[str, str]]:
    """Return each privilege as its command up to ``TO``, and its role."""
    return {(privilege_command(privilege), privilege["roles"][0]) for privilege in privileges}


def _grants(privileges: set[tuple[str, str]]) -> list[str]:
    return [f"{command} TO {quoted_name(role)}" for command, role in sorted(privileges)]


def replacement_commands(catalog: Catalog, name: str, create: Command) -> Iterator[Command]:
    """Yield the commands of a transaction that recreates a database with the same aliases and privileges."""
    yield "DROP DATABASE $name CASCADE ALIASES", {"name": name}
    yield create
    yield from _aliases(alias for alias in catalog.aliases if alias["database"] == name)
    privileges = (privilege for privilege in catalog.privileges if privilege["graph"] == name)
    for grant in _grants(_role_privileges(privileges)):
        yield grant, {}


def _built_in() -> list[dict[str, Any]]:
    return [
        {**privilege, "roles": [role]}
        for role, role_privileges in BUILT_IN_ROLES.items()
        for privilege in role_privileges
    ]


def _built_in_access() -> set[tuple[str, str]]:
    """Return the privileges that let non-administrators access the databases of a new cluster."""
    return _role_privileges(
        privilege
        for privilege in _built_in()
        if privilege["action"] == "access" and privilege["roles"] != ["admin"]
    )


def has_built_in_roles(catalog: Catalog) -> bool:
    """Return whether the roles are a new cluster's defaults, before or after :func:`access_revocations`."""
    is_unchanged = _role_privileges(catalog.privileges) | _built_in_access() == _role_privileges(
        _built_in()
    )
    return is_unchanged and catalog.roles.keys() == BUILT_IN_ROLES.keys()


def access_revocations() -> list[Command]:
    """Return the commands that keep all but administrators out of a new cluster, until it has the DENYs of the backup.

    A client with an OIDC token needs no user, so it can have a built-in role from the start.
    """
    return _revocations(_built_in_access())


def _revocations(privileges: set[tuple[str, str]]) -> list[Command]:
    return [
        (f"REVOKE {command} FROM {quoted_name(role)}", {}) for command, role in sorted(privileges)
    ]


def denials(
    saved: list[Catalog], current: Catalog, source: str, copy: str
) -> tuple[list[str], list[str]]:
    """Return the statements that deny on ``copy`` what is denied on ``source``, now or in the backup.

    A DENY of the backup goes to every role that has its name, or had it before a RENAME. The second list has
    the statements for which there is no such role. If ``source`` is a home database, the copy also gets the DENYs on
    ``HOME``, as with the option ``copyOf``, unless it has the same name and they still apply to it.
    """
    applied, skipped = set(), set()
    for catalog in (current, *saved):
        is_covered = copy == source and _home_denials_still_apply(catalog, current, source)
        graphs = {source, "HOME"} if source in catalog.homes and not is_covered else {source}
        denied = [
            privilege | {"graph": copy}
            for privilege in catalog.privileges
            if privilege["denied"] and privilege["graph"] in graphs
        ]
        for command, role in _role_privileges(denied):
            names = [
                name
                for name, former in current.roles.items()
                if name == role or (catalog is not current and role in former)
            ]
            applied |= {(command, name) for name in names}
            if not names:
                skipped.add((command, role))
    return _grants(applied), _grants(skipped)


def _home_denials_still_apply(saved: Catalog, current: Catalog, name: str) -> bool:
    """Return whether the DENYs on ``HOME`` still exist, and the database ``name`` is still the home of its users."""
    before, now = (
        _role_privileges(
            privilege
            for privilege in catalog.privileges
            if privilege["denied"] and privilege["graph"] == "HOME"
        )
        for catalog in (saved, current)
    )
    # A user who is missing may have been renamed.
    return before <= now and all(
        user_name in current.users and current.home_of(current.users[user_name]) == name
        for user_name, user in saved.users.items()
        if saved.home_of(user) == name
    )


def nested_composites(catalog: Catalog) -> list[dict[str, Any]]:
    """Return the aliases that make a composite database a constituent of another one.

    No query can use them, and CREATE ALIAS rejects them. They arise when a composite database is created later.
    """
    composites = catalog.databases.keys() - catalog.standard.keys()
    return [
        alias
        for alias in catalog.aliases
        if {alias["database"], alias["name"].partition(".")[0]} <= composites
    ]


def _retained_roles(saved: Catalog, current: Catalog) -> set[str]:
    """Return the roles that the backup lacks but a retained user needs."""
    remaining_users = (user for name, user in current.users.items() if name not in saved.users)
    return {role for user in remaining_users for role in user["roles"]} - saved.roles.keys()


def _desired_privileges(saved: Catalog, current: Catalog) -> set[tuple[str, str]]:
    retained_roles = _retained_roles(saved, current)
    return _role_privileges(saved.privileges) | {
        grant for grant in _role_privileges(current.privileges) if grant[1] in retained_roles
    }


def expected_privileges(saved: Catalog, current: Catalog) -> set[str]:
    """Return the rows of SHOW PRIVILEGES AS COMMANDS after :func:`catalog_commands`."""
    return set(_grants(_desired_privileges(saved, current)))


def catalog_commands(saved: Catalog, current: Catalog) -> Iterator[Command]:
    """Yield the commands of the one transaction that turns ``current`` into ``saved``.

    The standard databases must exist. Everything is granted before anything is revoked, because no command may
    remove the last administrator.
    """
    yield from _composites_and_aliases(saved)
    for role in sorted(saved.roles.keys() - current.roles.keys()):
        yield "CREATE ROLE $role", {"role": role}
    for name, user in saved.users.items():
        yield from _user(user, current.users.get(name))
    privileges, desired = _role_privileges(current.privileges), _desired_privileges(saved, current)
    # A DENY to a role of the first user is only safe once the other administrators have their privileges.
    for grant in sorted(_grants(desired - privileges), key=lambda grant: grant.startswith("DENY")):
        yield grant, {}
    yield from _revocations(privileges - desired)
    for name in current.users.keys() & saved.users.keys():
        for role in set(current.users[name]["roles"]) - set(saved.users[name]["roles"]):
            yield "REVOKE ROLE $role FROM $user", {"role": role, "user": name}
    for role in sorted(current.roles.keys() - saved.roles.keys() - _retained_roles(saved, current)):
        yield "DROP ROLE $role", {"role": role}
    for name, database in saved.databases.items():
        if database.group is not None or database.read_only:
            yield (
                f"ALTER DATABASE $name SET ACCESS READ {'ONLY' if database.read_only else 'WRITE'}",
                {"name": name},
            )
        if database.stopped:
            yield "STOP DATABASE $name", {"name": name}


def language_clause(database: DatabaseNode) -> str:
    return "DEFAULT LANGUAGE CYPHER 25" * (database.default_language == "CYPHER 25")


def _composites_and_aliases(saved: Catalog) -> Iterator[Command]:
    for name in sorted(saved.databases.keys() - saved.standard.keys()):
        yield (
            f"CREATE COMPOSITE DATABASE $name {language_clause(saved.databases[name])}",
            {"name": name},
        )
    nested = nested_composites(saved)
    yield from _aliases(alias for alias in saved.aliases if alias not in nested)


def _aliases(aliases: Iterable[dict[str, Any]]) -> Iterator[Command]:
    for alias in aliases:
        properties = {
            key.removeprefix(ALIAS_PROPERTY): value
            for key, value in alias.items()
            if key.startswith(ALIAS_PROPERTY)
        }
        parameters = {"name": alias["name"], "target": alias["database"], "properties": properties}
        yield "CREATE ALIAS $name FOR DATABASE $target PROPERTIES $properties", parameters


def _user(user: dict[str, Any], current: dict[str, Any] | None) -> Iterator[Command]:
    # Only a suspended user can be created with any name.
    is_activated_later = (
        current is None and not user.get("suspended") and not is_plain_name(user["name"])
    )
    clauses = [
        "CREATE USER $name" if current is None else "ALTER USER $name REMOVE HOME DATABASE",
        f"SET ENCRYPTED PASSWORD $password CHANGE {'' if user['passwordChangeRequired'] else 'NOT '}REQUIRED",
        "SET STATUS SUSPENDED" if user.get("suspended") or is_activated_later else "",
        "SET HOME DATABASE $home" if "home" in user else "",
    ]
    yield (
        " ".join(filter(None, clauses)),
        {key: user[key] for key in ("name", "password", "home") if key in user},
    )
    if is_activated_later:
        yield "ALTER USER $name SET STATUS ACTIVE", {"name": user["name"]}
    for role in user["roles"]:
        yield "GRANT ROLE $role TO $user", {"role": role, "user": user["name"]}
