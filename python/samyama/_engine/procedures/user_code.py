"""Calls user-defined Python procedures and functions, in a worker or an embedded database."""

import importlib
import re
import threading
from collections.abc import Generator, Sequence
from functools import partial
from typing import Any, cast

from msgspec.structs import astuple

from samyama._base.shutdown import REGISTERED_CODE
from samyama._cypher.semantic.signatures import BY_NAME
from samyama._engine.procedures.context import Context, ProcedureContext, ProcedureError
from samyama._engine.procedures.declaration import PythonProcedure
from samyama._engine.procedures.functions import PythonFunction
from samyama._engine.procedures.host import Rows
from samyama._engine.procedures.requests import Columns, Commit, ReadProjection, Request, Run, Send
from samyama._engine.procedures.values import ValueChecker

__all__ = ["InProcess", "ThreadState", "UserCode", "check_declaration", "checked_rows", "serve"]

UserCode = PythonProcedure | PythonFunction
#: A batch of rows ends early when it has this size.
BATCH_BYTES = 1 << 20


def check_declaration(code: object) -> None:
    """Raises: TypeError, ValueError: a user cannot define this."""
    if not isinstance(code, UserCode):
        raise TypeError(f"{code!r} needs the decorator samyama.procedure or samyama.function")
    declaration = code.declaration
    name = declaration.name
    if not re.fullmatch(r"[^\W\d]\w*(\.[^\W\d]\w*)+", name):
        raise ValueError(f"`{name}` must be a namespaced name, such as `shop.price`")
    if name.lower() in BY_NAME or name.lower().startswith("graph.by"):
        raise ValueError(f"there is already a function with the name `{name}`")
    if declaration.is_internal:
        raise ValueError(f"{name}: only a built-in procedure can be internal")
    if declaration.mode not in ("READ", "WRITE"):
        raise ValueError(f"{name}: the mode must be READ or WRITE")
    if declaration.commits and declaration.mode != "WRITE":
        raise ValueError(f"{name}: a procedure that commits needs the mode WRITE")


def checked_rows(
    code: UserCode,
    send: Send,
    values: Sequence[object],
    database_uuid: str,
) -> Generator[tuple[object, ...] | None]:
    """Calls the code. Its rows and the parameters of its queries are checked."""
    thread: int | None = threading.get_ident()

    def checked_send(request: Request[Any]) -> Any:
        # Replies arrive in request order, so a second thread could receive the first thread's replies.
        if threading.get_ident() != thread:
            raise ProcedureError(
                "a context can be used only during its call, and only on the thread of that call"
            )
        check = ValueChecker(database_uuid).convert
        query_or_name, *others = astuple(request)
        fields = [str(check(query_or_name, "STRING")), *map(check, others)]
        return send(type(request)(*fields))

    context = ProcedureContext(checked_send, commits=code.declaration.commits)
    types, size_bytes = [column.type for column in code.declaration.columns], 0
    try:
        for row in code.rows(context, values):
            checker = ValueChecker(database_uuid)
            yield tuple(map(checker.convert, row, types, strict=True))
            if (size_bytes := size_bytes + checker.size_bytes) > BATCH_BYTES:
                size_bytes = 0
                yield None
    finally:
        thread = None


def serve(context: Context, request: Request[Any]) -> Any:
    """Serves a :class:`ProcedureContext` request in the engine's process."""
    if isinstance(request, Run | Columns | Commit):
        return context.send(cast(Request[Any], request))
    if not isinstance(request, ReadProjection):
        raise ProcedureError(f"user code cannot send {type(request).__name__}")
    return importlib.import_module("samyama._engine.gds.buffers").projection_buffers(
        context, request
    )


class ThreadState(threading.local):
    """Per-thread state of an embedded database."""

    #: Whether the database has started this thread for a call of registered code. The thread ends with that call.
    is_in_call = False


class InProcess:
    """Code that a program has registered with its embedded database. See ``samyama._engine.procedures.host.Hosted``."""

    is_on_leader = False
    engine_arguments: tuple[str, ...] = ()
    is_interruptible = True

    def __init__(self, code: UserCode, thread_state: ThreadState) -> None:
        self.declaration = code.declaration
        self._code: UserCode | None = code
        self._thread_state = thread_state
        REGISTERED_CODE.add(self)

    def rows(self, context: Context, values: Sequence[object]) -> Rows:
        if (code := self._code) is None:
            raise ProcedureError("the database is closed")
        self._thread_state.is_in_call = True
        return checked_rows(code, partial(serve, context), values, context.database_uuid)

    def close(self) -> None:
        """Drops the code, so that the engine no longer keeps it and its variables from being collected."""
        self._code = None
