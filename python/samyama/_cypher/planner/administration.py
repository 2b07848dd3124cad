"""Plans administration commands as calls of the procedures in ``samyama._engine.admin``."""

import dataclasses
from typing import Any

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.privileges import COMMANDS

__all__ = ["plan_administration"]


def plan_administration(context: Context, command: ast.Command) -> p.Operator:
    """Returns the operator of the command, and records the checks and actions that the session must perform."""
    for words in _command_keys(command):
        context.require(*COMMANDS[words])
    lowering, fields = Lowering(context, {}, Patterns), _fields(command)
    passwords = {key: fields[key] for key in ("old_password", "password") if key in fields}
    names_database = isinstance(command, ast.DefineDatabase | ast.DropDatabase | ast.RunDatabase)
    context.administration = p.Administration(
        password=lowering.optional(passwords.get("password")),
        is_encrypted=fields.pop("is_encrypted", False),
        old_password=lowering.optional(passwords.get("old_password")),
        secrets=[
            (password.start, password.end)
            for password in passwords.values()
            if isinstance(password, ast.Literal)
        ],
        database=lowering.lower(fields["name"]) if names_database else None,
        wait_seconds=lowering.optional(fields.pop("wait_seconds", None)),
        is_seeded="seed" in fields or "copy_of" in fields,
        sets_topology="primaries" in fields and fields["mode"].startswith("alter"),
    )
    # DropAccount of the kind `user` calls admin.DropUser.
    name = type(command).__name__.replace("Account", fields.pop("kind", "").title())
    values = [
        p.Parameter(f"\0{key}") if key in passwords else _lower_field(lowering, value)
        for key, value in fields.items()
    ]
    return p.ProcedureCall(
        input=p.Argument(),
        name=f"admin.{name}",
        arguments=[p.MapLiteral(list(fields), values)],
        yield_columns=["number"],
        yield_slots=[context.new_slot()],
    )


def _command_keys(command: ast.Command) -> list[str]:
    """Returns the command's keys in the table of required privileges."""
    match command:
        case ast.DefineUser(mode="alter" | "alter_existing"):
            changes = {
                "SET PASSWORD": command.password or command.must_change_password is not None,
                "SET STATUS": command.is_suspended is not None,
                "SET HOME DATABASE": command.home_database or command.removes_home_database,
            }
            return [words for words, is_present in changes.items() if is_present]
        case ast.DefineUser() | ast.DefineRole():
            kind = "USER" if isinstance(command, ast.DefineUser) else "ROLE"
            return [f"CREATE {'OR REPLACE ' * (command.mode == 'replace')}{kind}"]
        case ast.SetOwnPassword():
            return ["ALTER CURRENT USER"]
        case ast.DropAccount():
            return [f"DROP {command.kind.upper()}"]
        case ast.RenameAccount():
            return [f"RENAME {command.kind.upper()}"]
        case ast.AssignRoles():
            return ["REVOKE ROLE" if command.revoke else "GRANT ROLE"]
        case ast.ChangePrivileges():
            return [command.change.split("_")[0].upper()]
        case ast.DefineDatabase(mode="alter" | "alter_existing"):
            changes = {
                "SET ACCESS": command.is_read_only is not None,
                "SET TOPOLOGY": command.primaries is not None,
                "SET OPTION": any(
                    (command.capture_mode, command.default_isolation, command.default_language)
                ),
            }
            return [words for words, is_present in changes.items() if is_present]
        case ast.DefineDatabase():
            kind = f"{'COMPOSITE ' * command.is_composite}DATABASE"
            return [f"CREATE {'OR REPLACE ' * (command.mode == 'replace')}{kind}"]
        case ast.DropDatabase():
            return [f"DROP {'COMPOSITE ' * command.is_composite}DATABASE"]
        case ast.RunDatabase():
            return [f"{'STOP' if command.is_stopped else 'START'} DATABASE"]
        case ast.DefineAlias(mode="alter" | "alter_existing"):
            return ["ALTER ALIAS"]
        case ast.DefineAlias():
            return [f"CREATE {'OR REPLACE ' * (command.mode == 'replace')}ALIAS"]
        case ast.DropAlias():
            return ["DROP ALIAS"]
        case _:
            raise AssertionError(f"not an administrative command: {command}")


def _fields(node: ast.Node) -> dict[str, Any]:
    """Returns the fields that are not None, without the position."""
    names = (field.name for field in dataclasses.fields(node) if field.name not in ("start", "end"))
    return {name: value for name in names if (value := getattr(node, name)) is not None}


def _lower_field(lowering: Lowering, value: Any) -> p.Expression:
    match value:
        case ast.Expr():
            return lowering.lower(value)
        case ast.Node():
            fields = _fields(value)
            return p.MapLiteral(
                list(fields), [_lower_field(lowering, item) for item in fields.values()]
            )
        case list():
            return p.ListLiteral([_lower_field(lowering, item) for item in value])
    return p.Literal(value)
