"""CREATE, ALTER, RENAME and DROP USER. The procedures receive password hashes, never plaintext."""

import re
from typing import Any
from uuid import uuid4

from samyama._base import codes
from samyama._engine.admin.command import (
    INVALID,
    Mode,
    Operation,
    command,
    current_user,
    is_skipped,
    verb_of,
)
from samyama._engine.procedures import Context
from samyama._engine.procedures.context import StatusError

NO_SUCH_USER = (codes.ARGUMENT_ERROR, "42N09")
USER_EXISTS = (codes.ARGUMENT_ERROR, "42N12")

#: Finds the privileges that name a user, such as IMPERSONATE (ada).
_PRIVILEGES_ON_USER = (
    "MATCH (privilege:Privilege {segment: 'USER', pattern: $name})-[:OF_ROLE]->(role)"
)
_DELETE_DUPLICATES = f"""{_PRIVILEGES_ON_USER}
    WITH role, properties(privilege) AS content, collect(privilege) AS duplicates
    FOREACH (item IN tail(duplicates) | DETACH DELETE item)"""


def find_user(context: Context, name: str) -> dict[str, Any] | None:
    found = context.run(
        "MATCH (user:User {name: $name}) RETURN properties(user) AS user", name=name
    )
    return found[0]["user"] if found else None


def _update(context: Context, name: str, changes: dict[str, Any]) -> None:
    context.run("MERGE (user:User {name: $name}) SET user += $changes", name=name, changes=changes)


def _invalidate_sessions(user: dict[str, Any]) -> dict[str, int]:
    """Returns the update that ends a user's sessions, even on a member that sees the user only after reactivation."""
    return {"sessionEpoch": user.get("sessionEpoch", 0) + 1}


def _delete(context: Context, name: str, verb: str) -> None:
    if name == current_user(context):
        raise Operation(verb, "user", name).failed("Deleting yourself is not allowed.")
    context.run("MATCH (user:User {name: $name}) DETACH DELETE user", name=name)
    context.run(f"{_PRIVILEGES_ON_USER} DETACH DELETE privilege", name=name)


def _is_hash(text: str) -> bool:
    """Returns whether the engine will check passwords against this hash. It rejects expensive ones."""
    found = re.fullmatch(
        r"\$argon2id\$v=19\$m=(\d{1,9}),t=(\d{1,9}),p=\d+(\$[%-~]*){2}", text, re.ASCII
    )
    return found is not None and int(found[1]) <= 65_536 and int(found[2]) <= 10


def is_plain_name(name: str) -> bool:
    """Returns whether clients can log in with a name, and GRANT can name it."""
    return name not in ("", "*") and not re.search("[^!-~]|[,:]", name)


def _check_name(name: str) -> None:
    if not name:
        raise StatusError(INVALID, "The provided username is empty.")
    if not is_plain_name(name):
        advice = "Use ascii characters that are not ',', ':' or whitespaces."
        raise StatusError(INVALID, f"Username '{name}' contains illegal characters. {advice}")


@command("DefineUser", can_lock_out=True)
def define_user(
    context: Context,
    *,
    mode: Mode,
    name: str,
    removes_home_database: bool,
    password: str | None = None,
    must_change_password: bool | None = None,
    is_suspended: bool | None = None,
    home_database: str | None = None,
) -> int:
    operation, before = Operation(verb_of(mode), "user", name), find_user(context, name)
    if is_skipped(mode, exists=bool(before)):
        return 0
    if mode == "create" and before:
        raise operation.failed("User already exists.", USER_EXISTS)
    if mode == "alter" and not before:
        raise operation.failed("User does not exist.", NO_SUCH_USER)
    # A token can carry any user name, and a suspended user with that name locks it out.
    if operation.verb == "create" and (not is_suspended or name in ("", "*")):
        _check_name(name)
    if is_replaced := mode == "replace" and bool(before):
        _delete(context, name, "replace")
    if is_suspended and name == current_user(context):
        raise operation.failed("Changing your own activation status is not allowed.")
    if password is not None and not _is_hash(password):
        raise StatusError(
            INVALID,
            "An encrypted password must have the form $argon2id$v=19$m=...,t=...,p=...$salt$hash,"
            " with m up to 65536 and t up to 10."
            " Passwords that Neo4j has encrypted cannot be used.",
        )
    changes: dict[str, Any] = {"home": None} if removes_home_database else {}
    if operation.verb == "create":
        changes |= {"id": str(uuid4()), "passwordChangeRequired": True, "suspended": False}
    elif before and is_suspended:
        changes |= _invalidate_sessions(before)
    fields = {
        "password": password,
        "passwordChangeRequired": must_change_password,
        "suspended": is_suspended,
        "home": home_database and home_database.lower(),
    }
    _update(
        context, name, changes | {key: value for key, value in fields.items() if value is not None}
    )
    # Neo4j counts a replacement as a deletion and a creation.
    return 1 + is_replaced


@command("SetOwnPassword")
def set_own_password(context: Context, *, old_password: Any, password: Any) -> int:
    """``old_password`` is the stored hash that the session has checked, and None if the user gave a wrong password."""
    name = current_user(context) or ""
    failed = f"User '{name}' failed to alter their own password"
    if not (user := find_user(context, name)):
        reason = "Only a user who is logged in with a password can do this."
        raise StatusError((codes.ARGUMENT_ERROR, "51N2A"), f"{failed}: {reason}")
    if user["password"] != old_password:
        raise StatusError(
            (codes.ARGUMENT_ERROR, "42NFF"), f"{failed}: Invalid principal or credentials."
        )
    _update(context, name, {"password": password, "passwordChangeRequired": False})
    return 1


@command("DropUser", can_lock_out=True)
def drop_user(context: Context, *, name: str, if_exists: bool) -> int:
    if user := find_user(context, name):
        _delete(context, name, "delete")
    elif not if_exists:
        raise Operation("delete", "user", name).failed("User does not exist.", NO_SUCH_USER)
    return bool(user)


@command("RenameUser")
def rename_user(context: Context, *, name: str, to: str, if_exists: bool) -> int:
    operation = Operation("rename", "user", name, to)
    if not (user := find_user(context, name)):
        if if_exists:
            return 0
        raise operation.failed(f"The user '{name}' does not exist.", NO_SUCH_USER)
    if find_user(context, to):
        raise operation.failed(f"User '{to}' already exists.", USER_EXISTS)
    _check_name(to)
    _update(context, name, {"name": to} | _invalidate_sessions(user))
    context.run(f"{_PRIVILEGES_ON_USER} SET privilege.pattern = $to", name=name, to=to)
    context.run(_DELETE_DUPLICATES, name=to)
    return 1
