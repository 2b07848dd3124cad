"""Compiles long and slow queries in worker processes (``docs/architecture/resource_limits.md``).

Run as a program, this module is the worker.

The planner (``crates/session/src/compile/planner.rs``) decides how many compilations run at a time, for how long, and
with how much memory.
"""

import gc
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from samyama import __version__
from samyama._base import codes
from samyama._cypher import CypherError, compile
from samyama._engine.workers.channel import Channel
from samyama._engine.workers.process import (
    WorkerProcess,
    connect_to_node,
    data_bytes,
    limit_memory,
    worker_environment,
)

__all__ = ["CompilerPool"]

IDLE_TIMEOUT_S = 60.0
#: A worker that retains more than this after a compilation is replaced, because that memory is not accounted for.
RETAINED_BYTES_MAX = 8 << 20
#: The limit also covers the copies that both processes make to transfer a plan.
PLAN_COPIES = 6
#: The same as for the planner's threads.
STACK_BYTES = 64 << 20
#: The engine truncates a message before this length anyway.
MESSAGE_CHARACTERS_MAX = 32 << 10
#: The exit code of a worker that has reached its memory limit. It may be unable to send a message then.
OUT_OF_MEMORY = 12
_FIELDS = ("code", "gql_status", "error_type", "phase", "detail", "offset", "line", "column")


class _CompileFailed(Exception):
    """Has the attributes that the engine reads from a :class:`CypherError`."""

    def __init__(self, message: str, **fields: object) -> None:
        super().__init__(message)
        vars(self).update(fields, message=message)


def _unavailable(reason: str) -> _CompileFailed:
    message = f"The query was not compiled: {reason}."
    return _CompileFailed(message, code=codes.NO_THREADS_AVAILABLE, gql_status="51N73")


class CompilerPool:
    """The compiler workers of one node. They start on demand, and end with the node.

    ``on_start`` gets the process id of each new worker.
    """

    def __init__(self, on_start: Callable[[int], None]) -> None:
        self._on_start = on_start
        self._lock = threading.Lock()
        #: The idle workers, each with the time of its last use, oldest first.
        self._idle: list[tuple[float, WorkerProcess]] = []

    def compile(
        self, arguments: tuple[Any, ...], memory_bytes_max: int, is_cancelled: Callable[[], bool]
    ) -> bytes | None:
        """Calls :func:`samyama._cypher.compile`. Returns None if that needs more than ``memory_bytes_max``."""

        def check() -> None:
            if is_cancelled():
                raise _unavailable("it was cancelled")

        worker, is_reusable = self._acquire(), False
        try:
            channel = Channel(worker.control, check)
            channel.send((__version__, memory_bytes_max, arguments))
            reply: tuple[bytes | dict[str, Any], bool] = channel.receive()
            outcome, is_reusable = reply
        except ConnectionError:
            if (status := worker.exit_status()) == f"exit code {OUT_OF_MEMORY}":
                return None
            raise _unavailable(f"its worker process ended with {status}") from None
        finally:
            if is_reusable:
                with self._lock:
                    self._idle.append((time.monotonic(), worker))
            else:
                worker.kill()
        if isinstance(outcome, dict):
            raise _CompileFailed(**outcome)
        return outcome

    def end_idle_workers(self) -> None:
        """Frees the memory of the workers that have been idle for ``IDLE_TIMEOUT_S``."""
        with self._lock:
            while self._idle and time.monotonic() - self._idle[0][0] > IDLE_TIMEOUT_S:
                self._idle.pop(0)[1].kill()

    def _acquire(self) -> WorkerProcess:
        with self._lock:
            while self._idle:
                _, worker = self._idle.pop()
                if worker.is_alive:
                    return worker
                worker.kill()
        try:
            worker = WorkerProcess(__name__, worker_environment())
        except OSError as error:
            raise _unavailable(f"no worker process could be started ({error})") from None
        self._on_start(worker.pid)
        return worker


def _outcome(
    node_version: str, memory_bytes_max: int, arguments: tuple[Any, ...]
) -> bytes | dict[str, Any]:
    """Returns the plan, or the attributes of the error."""
    if node_version != __version__:
        return vars(_unavailable("another version of Samyama was installed. Restart the node"))
    limit_memory(memory_bytes_max)
    try:
        plan = compile(*arguments)
        if PLAN_COPIES * len(plan) > memory_bytes_max:
            raise MemoryError
        return plan
    except CypherError as error:
        message, fields = error.message, {name: getattr(error, name) for name in _FIELDS}
    except MemoryError:
        raise
    except Exception as error:
        message, fields = f"{type(error).__name__}: {error}", {}
    return {"message": message[:MESSAGE_CHARACTERS_MAX], **fields}


def _serve(channel: Channel) -> None:
    initial_bytes = data_bytes()
    try:
        with suppress(ConnectionError):
            while True:
                outcome = _outcome(*channel.receive())
                gc.collect()
                channel.send((outcome, data_bytes() - initial_bytes <= RETAINED_BYTES_MAX))
                # The node has reserved the memory of the next request.
                limit_memory(sys.maxsize)
    except MemoryError:
        os._exit(OUT_OF_MEMORY)


if __name__ == "__main__":
    # Collections during a compilation would visit its large syntax tree repeatedly.
    gc.disable()
    gc.freeze()
    threading.stack_size(STACK_BYTES)
    threading.Thread(target=_serve, args=(Channel(connect_to_node()),)).start()
