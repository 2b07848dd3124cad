"""Reads a server's roles. The source's commands are untrusted, so they are parsed and regenerated, never run."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import asdict, dataclass

from samyama._cypher import CypherError, ast
from samyama._cypher.parser import parse
from samyama._cypher.privileges import PRIVILEGES
from samyama._engine.admin.show_accounts import privilege_command
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.visibility import show_if_supported

__all__ = ["ALL", "HOME", "Privilege", "Roles", "parse_commands", "read_roles"]

ALL, HOME = "*", "HOME"
_ON = {privilege.action: privilege.on for privilege in PRIVILEGES}
_IMMUTABLE = re.compile(r"^(GRANT|DENY) IMMUTABLE ")


@dataclass(frozen=True)
class Privilege:
    """Mirrors ``ast.PrivilegeRow``, with names in place of expressions."""

    denied: bool
    action: str
    resource: str
    part: str
    graph: str
    segment: str
    pattern: str

    @property
    def on(self) -> str:
        """``GRAPH`` or ``DATABASE``; or ``DBMS`` or ``DATA``, which apply to the whole server."""
        return _ON[self.action]

    @property
    def is_global(self) -> bool:
        return self.on in ("DBMS", "DATA")

    @property
    def command(self) -> str:
        """The command up to ``TO``."""
        return privilege_command(asdict(self))


@dataclass(frozen=True)
class Roles:
    """The roles of a server."""

    privileges: dict[str, set[Privilege]]
    #: The commands for privileges that Samyama does not have.
    unsupported: list[str]
    has_immutable: bool = False


def read_roles(endpoint: Endpoint) -> Roles | None:
    """Return None if the server has no roles."""
    if (names := show_if_supported(endpoint.read_system, "SHOW ROLES")) is None:
        return None
    rows = endpoint.read_system("SHOW PRIVILEGES AS COMMANDS")
    return parse_commands([row["role"] for row in names], [row["command"] for row in rows])


def parse_commands(names: list[str], commands: list[str]) -> Roles:
    """Return the roles with these names, and with the privileges of SHOW PRIVILEGES AS COMMANDS."""
    privileges = defaultdict[str, set[Privilege]](set, {name: set() for name in names})
    unsupported = []
    for command in commands:
        try:
            parsed = list(_parse_command(_IMMUTABLE.sub(r"\1 ", command)))
        except CypherError, ValueError:
            unsupported.append(command)
            continue
        for role, privilege in parsed:
            privileges[role].add(privilege)
    return Roles(dict(privileges), unsupported, any(map(_IMMUTABLE.match, commands)))


def _parse_command(command: str) -> Iterator[tuple[str, Privilege]]:
    body = parse(command).body
    if not isinstance(body, ast.ChangePrivileges) or body.change not in ("grant", "deny"):
        raise ValueError("expected GRANT or DENY")
    for row in body.rows:
        graph = row.graph if row.database is None else _name(row.database).lower()
        pattern = row.pattern if row.user is None else _name(row.user)
        fields = (row.action, row.resource, row.part, graph, row.segment, pattern)
        for role in body.roles:
            yield _name(role), Privilege(body.change == "deny", *fields)


def _name(expression: ast.Expr) -> str:
    if not isinstance(expression, ast.Literal):
        raise ValueError("expected a literal name")
    return str(expression.value)
