"""Shared support for admin commands: declaration, errors, and access to engine state."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from typing import Any, Literal, get_type_hints

import msgspec

from samyama._base import codes
from samyama._engine.procedures import Context, Map, Row, procedure
from samyama._engine.procedures.context import StatusError
from samyama._engine.procedures.declaration import PythonProcedure

#: How a command treats an existing or missing object. The two-word modes skip it instead of failing.
Mode = Literal["create", "create_missing", "replace", "alter", "alter_existing"]

INVALID = (codes.ARGUMENT_ERROR, "22N05")
WRONG_TYPE = (codes.TYPE_ERROR, "22N01")

_hints = cache(get_type_hints)


class Change(Row):
    """The engine reports the number of these rows as ``system-updates``."""

    number: int


def command(
    name: str, *, can_lock_out: bool | Callable[[Map], bool] = False
) -> Callable[[Callable[..., int]], PythonProcedure]:
    """Declares the implementation of the class ``name`` of :mod:`samyama._cypher.ast`.

    The function gets the fields of that class that are not None as keyword arguments, checked against its type hints,
    and returns the number of its changes. With ``can_lock_out``, it fails if it removes the last administrator. That
    check reads all of ``system``, so a predicate on the fields can decide whether it is needed.
    """

    def declare(function: Callable[..., int]) -> PythonProcedure:
        def run(context: Context, fields: Map) -> Iterator[Change]:
            arguments = {
                key: _check_field(key, value, _hints(function)[key])
                for key, value in fields.items()
            }
            is_checked = can_lock_out(fields) if callable(can_lock_out) else can_lock_out
            had_manager = is_checked and _has_manager(context)
            changes = function(context, **arguments)
            if had_manager and not _has_manager(context):
                raise StatusError(
                    INVALID,
                    "This would leave no active user who may manage users and roles."
                    " Grant these privileges to another user first.",
                )
            if changes:
                _record_change(context, name, arguments)
            yield from map(Change, range(changes))

        run.__module__ = function.__module__
        return procedure(f"admin.{name}", mode="WRITE", is_internal=True)(run)

    return declare


def _record_change(context: Context, name: str, arguments: dict[str, object]) -> None:
    """Records a command in the audit log. Commands that a tenant can repeat freely are not retained forever."""
    masked = dict.fromkeys(arguments.keys() & {"password", "old_password"}, "******")
    fields = msgspec.json.encode({"command": name} | arguments | masked, enc_hook=str)
    context.call(
        "engine.recordChange", fields.decode(), name not in ("SetOwnPassword", "RunDatabase")
    )


def _check_field(key: str, value: object, hint: object) -> object:
    if value is None and hint is not Any:
        raise StatusError(WRONG_TYPE, f"The value for `{key}` must not be null")
    try:
        return msgspec.convert(value, hint)
    except msgspec.ValidationError as error:
        raise StatusError(
            WRONG_TYPE, f"The value for `{key}` has the wrong type: {error}"
        ) from None


def _has_manager(context: Context) -> bool:
    return bool(context.call("engine.hasManager")[0]["value"])


@dataclass(frozen=True)
class Operation:
    """A command's action on one object. Errors use Neo4j's wording, because programs match on it."""

    verb: str
    kind: str
    name: str
    new_name: str | None = None

    def failed(self, reason: str, status: tuple[str, str] = INVALID) -> StatusError:
        to = "" if self.new_name is None else f" to '{self.new_name}'"
        return StatusError(
            status, f"Failed to {self.verb} the specified {self.kind} '{self.name}'{to}: {reason}"
        )


def verb_of(mode: Mode) -> str:
    return "alter" if mode.startswith("alter") else "create"


def is_skipped(mode: Mode, *, exists: bool) -> bool:
    """Returns whether IF EXISTS or IF NOT EXISTS leaves nothing to do."""
    return mode == ("create_missing" if exists else "alter_existing")


def nodes(context: Context, label: str) -> list[dict[str, Any]]:
    """Returns the properties of each ``system`` node with a label, including its ``roles``."""
    return [
        row["properties"] | {"roles": sorted(row["roles"])}
        for row in context.call("engine.systemNodes", label)
    ]


def current_user(context: Context) -> str | None:
    """Returns None if no login is required."""
    return next((user["name"] for user in context.call("engine.currentUser")), None)
