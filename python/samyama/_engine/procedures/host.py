"""Runs the calls of Python procedures for the engine (``crates/py/src/procedures.rs``).

Each call has a thread. It sends requests to the thread of its statement and waits for each reply, so only one of
the two runs at a time. The first reply has the arguments.
"""

import _thread
import importlib
import pkgutil
import traceback
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any, Protocol, cast

import msgspec

from samyama._base.shutdown import RUNNING_CALLS
from samyama._cypher.compile import do_nothing
from samyama._cypher.definitions import read_definitions
from samyama._cypher.procedures.signature import Mode, Procedure, parse_signature
from samyama._engine.procedures.context import Context, ProcedureError, StatusError
from samyama._engine.procedures.declaration import PythonProcedure
from samyama._engine.procedures.requests import Fail, Request, Send, Yield

__all__ = [
    "Call",
    "Entry",
    "Hosted",
    "Rows",
    "describe_error",
    "entry_of",
    "library",
    "queries",
    "send_rows",
]

#: Every procedure in a module of these packages is built in.
PACKAGES = ("samyama._engine.procedures.library", "samyama._engine.admin")
BATCH_ROWS = 128
MESSAGE_BYTES_MAX = 64 << 10

#: The rows of a call. None ends a batch early.
Rows = Iterator[tuple[object, ...] | None]


class Hosted(Protocol):
    """A procedure that runs in Python."""

    @property
    def declaration(self) -> Procedure: ...

    def rows(self, context: Context, values: Sequence[object]) -> Rows: ...

    @property
    def is_on_leader(self) -> bool:
        """Whether a follower relays each call to the leader. Nodes in the arguments are then ids."""

    @property
    def engine_arguments(self) -> tuple[str, ...]:
        """Arguments too large to convert to Python. They arrive as None, and native operations read them directly."""

    @property
    def is_interruptible(self) -> bool:
        """Whether an exception may be raised at any point of ``rows`` to end it. If not, it calls ``Context.check``."""


#: An encoded declaration, the function that starts a call for a session, ``is_on_leader`` and ``engine_arguments``.
Entry = tuple[bytes, Callable[[int, str, Callable[[], bool]], "Call"], bool, tuple[str, ...]]


def entry_of(procedure: Hosted) -> Entry:
    """Returns a procedure as the engine reads it."""
    encoded = msgspec.msgpack.encode(procedure.declaration)
    return encoded, partial(Call, procedure), procedure.is_on_leader, procedure.engine_arguments


@cache
def library() -> list[Entry]:
    """Returns the built-in procedures."""
    names = (
        module.name
        for package in PACKAGES
        for module in pkgutil.iter_modules(importlib.import_module(package).__path__, f"{package}.")
    )
    declared = [
        found
        for name in names
        for found in vars(importlib.import_module(name)).values()
        if isinstance(found, PythonProcedure) and found.function.__module__ == name
    ]
    algorithms = importlib.import_module("samyama._engine.gds.procedures").procedures()
    return [entry_of(hosted) for hosted in (*declared, *algorithms)]


@cache
def queries() -> bytes:
    """Returns the built-in procedures that are defined in Cypher, for the engine. Their arguments are parameters.

    They need no thread and no interpreter, so they suit per-row calls.
    """
    found = []
    for description, signature, mode, body in read_definitions(Path(__file__).parent / "library"):
        declaration = Procedure(
            *parse_signature(signature),
            description,
            cast(Mode, mode or "READ"),
            is_built_in_query=True,
        )
        found.append({"declaration": declaration, "query": body})
    return msgspec.msgpack.encode(found)


def send_rows(rows: Rows, send: Send) -> Yield:
    """Sends the rows in batches. Returns the request with the last one, which gets no reply."""
    batch = []
    for row in rows:
        if row is not None:
            batch.append(row)
        if batch and (row is None or len(batch) == BATCH_ROWS):
            send(Yield(batch, is_last=False))
            batch = []
    return Yield(batch, is_last=True)


def describe_error(error: BaseException) -> str:
    """Returns the message for a client. For an unexpected error, it names the line that raised it."""
    if isinstance(error, ProcedureError):
        return _printable(str(error))
    *_, (frame, line) = traceback.walk_tb(error.__traceback__)
    # A worker appends a number to the name of a module that it has loaded from a file.
    module = str(frame.f_globals.get("__name__")).partition("#")[0]
    return _printable(f"{type(error).__name__}: {error} ({module}, line {line})")


def _printable(message: str) -> str:
    return message.encode(errors="backslashreplace")[:MESSAGE_BYTES_MAX].decode(errors="ignore")


class _Interrupted(SystemExit):
    """Ends a procedure whose statement has ended.

    ``except Exception`` does not catch it, and its thread ends silently.
    """


class Call:
    """One call of a procedure. The thread of the statement calls the public methods."""

    def __init__(
        self,
        procedure: Hosted,
        session_id: int,
        database_uuid: str,
        is_cancelled: Callable[[], bool],
    ) -> None:
        self._is_interruptible = procedure.is_interruptible
        self._requests: SimpleQueue[Request[Any]] = SimpleQueue()
        self._replies: SimpleQueue[object] = SimpleQueue()
        self._is_closed = False
        #: Whether the function has a reply, and has not sent its next request yet.
        self._is_computing = False
        #: Keeps the thread alive while an exception is raised in it, because another thread may get its id afterwards.
        self._lock = _thread.allocate_lock()
        self._has_ended = False
        context = Context(
            self._send,
            self._check,
            lambda: self._is_closed or is_cancelled(),
            session_id,
            database_uuid,
        )
        # Workers import this module too, and do not load the engine.
        from samyama._core import interrupt_thread, prepare_thread

        # `threading.Thread` runs code of its own after the function, which an interrupt must not hit.
        thread = _thread.start_new_thread(self._run, (procedure, context, prepare_thread))
        self._interrupt = partial(interrupt_thread, thread)

    def reply(self, reply: object) -> None:
        self._is_computing = True
        self._replies.put(reply)

    def next_request(self, timeout_s: float) -> Request[Any] | None:
        try:
            request = self._requests.get(timeout=timeout_s)
        except Empty:
            return None
        self._is_computing = False
        return request

    def close(self) -> None:
        """Interrupts the function at its next Python instruction, without waiting."""
        if self._is_closed:
            return
        self._is_closed = True
        self._replies.put(None)
        with self._lock:
            if self._is_interruptible and self._is_computing and not self._has_ended:
                self._interrupt(_Interrupted)

    def _check(self) -> None:
        if self._is_closed:
            raise _Interrupted

    def _receive(self) -> Any:
        self._check()
        reply = self._replies.get()
        self._check()
        return reply

    def _send(self, request: Request[Any]) -> Any:
        self._requests.put(request)
        return self._receive()

    def _run(self, procedure: Hosted, context: Context, prepare_thread: Callable[[], None]) -> None:
        try:
            RUNNING_CALLS.add(self)
            prepare_thread()
            _, (arguments,) = self._receive()
            rows = procedure.rows(context, arguments)
            self._requests.put(send_rows(rows, self._send))
        except _Interrupted:
            pass  # Nobody waits for a reply. Keeping its frames would delay the cleanup of the generator.
        except StatusError as error:
            self._requests.put(Fail(str(error), error.status))
        except BaseException as error:
            self._requests.put(Fail(describe_error(error)))
        finally:
            try:
                with self._lock:
                    self._has_ended = True
                do_nothing()
            finally:
                RUNNING_CALLS.discard(self)
