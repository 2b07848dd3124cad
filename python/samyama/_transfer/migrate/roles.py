"""Decides which roles the target gets, so that no role allows more than it did in the source.

- A privilege on the source's database, or on all databases, becomes one on the new database alone.
- A GRANT on the whole server is omitted, because the target has other databases and users. A DENY is kept.
- Every role also gets what PUBLIC has in the source. No existing role is changed, and nobody is given a role.
- A DENY that cannot be copied is a problem. It also limits the other roles of its users, so no role is safe without it.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from samyama._base.database_names import DEFAULT_DATABASE
from samyama._base.escaping import quoted_name
from samyama._engine.admin.bootstrap import BUILT_IN_ROLES
from samyama._engine.admin.roles import PUBLIC
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import Finding, note, problem
from samyama._transfer.migrate.privileges import ALL, HOME, Privilege, Roles

__all__ = ["RolePlan", "Scope", "plan_roles", "read_scope"]

_WITHOUT_ROLES = "migrate without roles (--skip-roles)"


@dataclass(frozen=True)
class Scope:
    """The name of the database on both sides, and for whom it is the home database."""

    source: str
    target: str
    #: These two refer to the users of the source.
    is_home_of_all: bool
    is_home_of_some: bool
    is_home_in_target: bool

    def covers(self, privilege: Privilege) -> bool:
        """Return whether a privilege of the source can apply to the database."""
        return privilege.graph in (ALL, self.source) or (
            privilege.graph == HOME and self.is_home_of_some
        )

    def is_certain(self, privilege: Privilege) -> bool:
        """Return false for a GRANT of the source that gives the database to only some of the role's users."""
        return privilege.denied or privilege.graph != HOME or self.is_home_of_all

    def applies_in_target(self, privilege: Privilege) -> bool:
        """Return whether a GRANT of the target may apply to the new database, or a DENY always does."""
        return privilege.graph == ALL or (
            privilege.graph == HOME and self.is_home_in_target and not privilege.denied
        )

    def translated(self, privilege: Privilege) -> Privilege | None:
        """Return the privilege for the target, or None if that might allow more."""
        if privilege.is_global:
            return privilege if privilege.denied else None
        names_a_user = privilege.segment == "USER" and privilege.pattern != ALL
        if not self.is_certain(privilege) or (names_a_user and not privilege.denied):
            return None
        return replace(privilege, graph=self.target)


@dataclass
class RolePlan:
    """The commands of each new role, up to ``TO``."""

    roles: dict[str, list[str]] = field(default_factory=dict)
    findings: list[Finding] = field(default_factory=list)

    def statements(self, role: str) -> list[str]:
        name = quoted_name(role)
        return [f"CREATE ROLE {name}", *(f"{command} TO {name}" for command in self.roles[role])]


def read_scope(source: Endpoint, target: Endpoint, name: str, target_name: str) -> Scope:
    matching = [row for row in source.read_system("SHOW DATABASES") if row["name"] == name]
    names: set[str | None] = {name, *(alias for row in matching for alias in row["aliases"])}
    names |= {None} if any(row["default"] for row in matching) else set()
    # A user of an identity provider is not listed, and has no home database of their own.
    homes = {None, *(row["home"] for row in source.read_system("SHOW USERS"))}
    is_home = [(home and home.lower()) in names for home in homes]
    target_homes = {row["home"] for row in target.read_system("SHOW USERS")} | {DEFAULT_DATABASE}
    return Scope(name, target_name, all(is_home), any(is_home), target_name in target_homes)


def plan_roles(source: Roles, target: Roles, scope: Scope, prefix: str) -> RolePlan:
    """Return the roles to be created, whose names begin with ``prefix``."""
    plan = RolePlan(findings=_check_unsupported(source))
    before = {
        role: set(filter(scope.covers, role_privileges))
        for role, role_privileges in source.privileges.items()
    }
    after = {
        role: set(filter(scope.applies_in_target, role_privileges))
        for role, role_privileges in target.privileges.items()
    }
    public_before, public_after = before.get(PUBLIC, set()), after.get(PUBLIC, set())
    plan.findings += _check_public(set(filter(scope.is_certain, public_before)), public_after)
    for role in sorted(before):
        name, effective = prefix + role, before[role] | public_before
        subject = f"role {quoted_name(name)}"
        if name not in after:
            translated = {privilege: scope.translated(privilege) for privilege in effective}
            plan.roles[name] = _commands(filter(None, translated.values()))
            lost = {
                privilege for privilege in effective if translated[privilege] is None
            } - public_after
        elif _can_substitute(
            role, name, set(filter(scope.is_certain, effective)), after[name] | public_after
        ):
            lost = before[role] - after[name] - public_after
        else:
            advice = f"Rename the copied roles (--role-prefix), or {_WITHOUT_ROLES}"
            plan.findings.append(
                problem(subject, f"a different role with this name exists in the target. {advice}")
            )
            continue
        if lost:
            plan.findings.append(note(subject, f"not copied: {'; '.join(_commands(lost))}"))
    plan.findings += _check_wildcard_roles(target)
    return plan


def _check_wildcard_roles(target: Roles) -> list[Finding]:
    """Name the roles of the target that can give access to the new graph without naming it."""
    findings = []
    for graph, effect in [
        (ALL, "apply to all databases, and so to the new one"),
        (HOME, "apply to the new database for each user whose home it becomes"),
    ]:
        roles = [
            role
            for role, role_privileges in sorted(target.privileges.items())
            if any(
                privilege.on == "GRAPH" and privilege.graph == graph and not privilege.denied
                for privilege in role_privileges
            )
        ]
        if roles:
            findings.append(
                note("roles", f"these roles of the target {effect}: {', '.join(roles)}")
            )
    return findings


def _commands(privileges: Iterable[Privilege]) -> list[str]:
    return sorted({privilege.command for privilege in privileges})


def _can_substitute(role: str, name: str, before: set[Privilege], after: set[Privilege]) -> bool:
    """Return whether a built-in role of the target allows no more than its counterpart in the source."""
    if role != name or role not in BUILT_IN_ROLES:
        return False
    gained = {privilege for privilege in after - before if not privilege.denied}
    return not gained and not any(privilege.denied for privilege in before - after)


def _check_public(before: set[Privilege], after: set[Privilege]) -> list[Finding]:
    """Every user of the target has its role PUBLIC, whichever other roles they get."""
    has_lost_denial = any(privilege.denied for privilege in before - after)
    gained = [
        privilege
        for privilege in after
        if not privilege.denied
        and (privilege not in before or (has_lost_denial and privilege.on == "GRAPH"))
    ]
    if not gained:
        return []
    message = f"it allows more in the target than in the source. Revoke this on a running target, or {_WITHOUT_ROLES}"
    return [problem(f"role {quoted_name(PUBLIC)}", f"{message}: {'; '.join(_commands(gained))}")]


def _check_unsupported(source: Roles) -> list[Finding]:
    findings = [
        note(command, "unsupported privilege; skipped")
        if command.startswith("GRANT ")
        else problem(
            command,
            "unsupported privilege; omitting it would widen access."
            f" Replace it in the source, or {_WITHOUT_ROLES}",
        )
        for command in source.unsupported
    ]
    if source.has_immutable:
        findings.append(note("roles", "IMMUTABLE privileges become ordinary ones"))
    return findings
