"""Plans the target's schema and roles, and finds incompatibilities, before anything is copied.

Every statement for the target is first tried in an empty in-memory database.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from samyama._base import codes
from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.escaping import quoted_name
from samyama._client.database import Database
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import Finding, note, problem
from samyama._transfer.migrate.privileges import read_roles
from samyama._transfer.migrate.roles import RolePlan, plan_roles, read_scope
from samyama._transfer.migrate.schema import Definition, read_schema, try_schema
from samyama.errors import ClientError

__all__ = ["MigrationConfig", "Plan", "make_plan", "trial_database"]


@dataclass(frozen=True)
class MigrationConfig:
    """What to copy. ``skipped`` names indexes and constraints."""

    skipped: tuple[str, ...] = ()
    skips_roles: bool = False
    role_prefix: str = ""


@dataclass(frozen=True)
class Plan:
    """Everything to create in the target besides the graph."""

    schema: list[Definition]
    roles: RolePlan
    findings: list[Finding]


@contextmanager
def trial_database() -> Iterator[Endpoint]:
    with Database(None) as database:
        yield Endpoint("the trial database", database)


def make_plan(
    source: Endpoint, server: Endpoint | None, database: str | None, config: MigrationConfig
) -> Plan:
    """Plan a migration into ``database`` (default: the source's name) on ``server`` (default: a new one).

    Raises: CannotMigrate.
    """
    name = source.require_complete_view()
    database = database or name
    with trial_database() as trial:
        schema, findings = try_schema(read_schema(source), config.skipped, trial)
        roles = RolePlan(findings=[note("roles", "skipped (--skip-roles)")])
        if not config.skips_roles:
            roles = _plan_roles(source, server or trial, (name, database), config.role_prefix)
        findings += roles.findings
        if roles.roles:
            # A privilege can only name a database that exists.
            trial.write([f"CREATE DATABASE {quoted_name(database)} IF NOT EXISTS"], in_system=True)
            findings += filter(None, (_try_role(roles, role, trial) for role in roles.roles))
    listed = source.read_system("SHOW DATABASES")
    if others := sorted({row["name"] for row in listed} - {name, SYSTEM_DATABASE}):
        findings.append(note("other databases", f"not copied: {', '.join(others)}"))
    if aliases := sorted(
        {alias for row in listed if row["name"] == name for alias in row["aliases"]}
    ):
        findings.append(note("aliases", f"not copied: {', '.join(aliases)}"))
    findings.append(note("users", "not copied, because passwords cannot be read"))
    findings.append(note("ids", "`id()` and `elementId()` will return different values"))
    return Plan(schema, roles, findings)


def _plan_roles(
    source: Endpoint, server: Endpoint, names: tuple[str, str], prefix: str
) -> RolePlan:
    try:
        if (roles := read_roles(source)) is None:
            found = problem("--role-prefix", "the source has no roles") if prefix else None
            return RolePlan(findings=[found or note("roles", "the source has none")])
        existing = read_roles(server)
        assert existing is not None, "Samyama has roles"
        return plan_roles(roles, existing, read_scope(source, server, *names), prefix)
    except ClientError as error:
        if error.code != codes.FORBIDDEN:
            raise
        advice = (
            "Both users need SHOW ROLE, SHOW USER and SHOW PRIVILEGE, unless you use --skip-roles"
        )
        return RolePlan(findings=[problem("roles", f"{error.message} {advice}")])


def _try_role(roles: RolePlan, role: str, trial: Endpoint) -> Finding | None:
    try:
        # The trial has all built-in roles, which the target may lack.
        drop_role = f"DROP ROLE {quoted_name(role)} IF EXISTS"
        trial.write([drop_role, *roles.statements(role)], in_system=True)
    except ClientError as error:
        advice = "Change it in the source, or migrate without roles (--skip-roles)"
        return problem(f"role {quoted_name(role)}", f"{error.message} {advice}")
    return None
