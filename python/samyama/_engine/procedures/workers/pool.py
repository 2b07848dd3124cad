"""Starts worker processes, and leases each to one session at a time.

All open calls of a session share its worker. So a statement never waits for a second one on the same node, nor do its
inner transactions or the subqueries of a composite query. Killing a worker affects no other client.
"""

import pickle
import socket
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

import msgspec

from samyama._base import codes
from samyama._cypher.procedures import Procedure
from samyama._engine.config.schema import Procedures
from samyama._engine.procedures.context import Context, ProcedureError, StatusError
from samyama._engine.procedures.host import Rows
from samyama._engine.procedures.requests import Fail, OutOfMemory, Request, Yield
from samyama._engine.procedures.user_code import serve
from samyama._engine.workers.channel import POLL_INTERVAL_S, RETURNED, Channel
from samyama._engine.workers.process import WorkerProcess, worker_environment

__all__ = ["InWorker", "WorkerPool"]

#: How long a statement waits for a worker while all are in use.
WAIT_S_MAX = 30.0
#: The timeout for importing the modules. The call timeout applies instead if it is longer.
START_S_MAX = 120.0
#: How long the ``finally`` clauses of a procedure may run when its statement needs no more rows, unless
#: ``procedures.timeout_ms`` is less.
CLEANUP_S_MAX = 10.0
#: A session starts no call while this many of its calls are being closed, because each of these still has a thread,
#: whose stack of usually 8 MiB counts towards ``procedures.worker_memory_bytes_max``.
CLOSING_CALLS_MAX = 16
#: A larger message counts towards the memory of its statement before the node reads it.
UNCOUNTED_BYTES_MAX = 256 << 10
#: A message is read, passed to the unpickler, and deserialized.
MESSAGE_COPIES = 3
_BUSY = (codes.NO_THREADS_AVAILABLE, "51N73")


class _Worker(WorkerProcess):
    """One process. It is usable after :meth:`load`."""

    def __init__(self, environment: dict[str, str]) -> None:
        super().__init__(f"{__package__}.process", environment)

    def load(self, settings: Procedures, check: Callable[[], None]) -> tuple[str, list[bytes]]:
        """Returns the hash of the code, and the encoded declarations."""
        limit_s = max(START_S_MAX, settings.timeout_ms / 1000)
        deadline = time.monotonic() + limit_s

        def check_time() -> None:
            check()
            if time.monotonic() > deadline:
                raise ProcedureError(f"importing the modules took more than {limit_s:g} s")

        channel = Channel(self.control, check_time)
        try:
            channel.send((settings.modules, settings.worker_memory_bytes_max))
            loaded: str | tuple[str, list[bytes]] = channel.receive()
        except ConnectionError:
            raise self.crash() from None
        if isinstance(loaded, str):
            raise ProcedureError(loaded)
        return loaded

    def crash(self) -> ProcedureError:
        """Returns the error for a process that has closed its socket."""
        return ProcedureError(
            f"its worker process exited with {self.exit_status()}; see the server log"
        )


@dataclass
class _Lease:
    """A session's slot in the pool."""

    worker: _Worker | None
    calls: list[Context] = field(default_factory=list)
    #: Held while a worker is started.
    lock: threading.Lock = field(default_factory=threading.Lock)

    def closing_calls(self) -> int:
        """Returns the number of calls whose statements have ended."""
        return sum(call.has_ended() for call in self.calls)


class WorkerPool:
    """The workers of one node. The first one starts immediately and reports what the modules declare.

    Raises: ValueError: a module cannot be imported, or a declaration is wrong.
    """

    def __init__(self, settings: Procedures) -> None:
        self.settings = settings
        self._changed = threading.Condition()
        self._leases: dict[int, _Lease] = {}
        self._is_closed = False
        self._environment = worker_environment()
        self._idle = [_Worker(self._environment)]
        try:
            self.code_hash, declared = self._idle[0].load(settings, lambda: None)
        except BaseException as error:
            self.close()
            raise ValueError(str(error)) if isinstance(error, ProcedureError) else error from None
        self.procedures = [
            InWorker(self, msgspec.msgpack.decode(declaration, type=Procedure))
            for declaration in declared
        ]

    def close(self) -> None:
        """Kills the idle workers. Busy ones are killed when their calls end."""
        with self._changed:
            self._is_closed, idle, self._idle = True, self._idle, []
        for worker in idle:
            worker.kill()

    @contextmanager
    def worker_of(self, context: Context) -> Iterator[_Worker]:
        """Yields the session's worker for one call."""
        lease = self._acquire(context)
        try:
            with lease.lock:
                if lease.worker is not None and not lease.worker.is_alive:
                    lease.worker.kill()
                    lease.worker = None
                worker = lease.worker = lease.worker or self._start(context)
            yield worker
        finally:
            self._release(context, lease)

    def is_worker_needed(self, session_id: int) -> bool:
        """Returns whether a statement still uses a call of the session. If not, new calls wait for the closing ones."""
        with self._changed:
            lease = self._leases[session_id]
            return lease.closing_calls() < len(lease.calls)

    def _acquire(self, context: Context) -> _Lease:
        deadline = time.monotonic() + WAIT_S_MAX
        with self._changed:
            while (lease := self._free_lease(context.session_id)) is None:
                context.check()
                if time.monotonic() > deadline:
                    reason = f"All {self.settings.workers_max} Python workers are in use (procedures.workers_max)."
                    raise StatusError(_BUSY, f"{reason} Consume open results, or try again.")
                self._changed.wait(10 * POLL_INTERVAL_S)
            lease.calls.append(context)
            return lease

    def _free_lease(self, session_id: int) -> _Lease | None:
        if lease := self._leases.get(session_id):
            # If all calls are being closed, one of them may be about to kill the worker.
            may_join = lease.closing_calls() < min(len(lease.calls), CLOSING_CALLS_MAX)
            return lease if may_join else None
        if len(self._leases) < self.settings.workers_max:
            lease = self._leases[session_id] = _Lease(self._idle.pop() if self._idle else None)
        return lease

    def _release(self, context: Context, lease: _Lease) -> None:
        with self._changed:
            lease.calls.remove(context)
            if not lease.calls:
                del self._leases[context.session_id]
                self._idle += [lease.worker] if lease.worker else []
            self._changed.notify_all()
        if self._is_closed:
            self.close()

    def _start(self, context: Context) -> _Worker:
        worker = _Worker(self._environment)
        try:
            if worker.load(self.settings, context.check)[0] != self.code_hash:
                raise ProcedureError(
                    "the files of procedures.modules have changed since the node started. Restart the node"
                )
        except BaseException:
            worker.kill()
            raise
        return worker


class _WorkerCall:
    """The message exchange with a worker for one call."""

    def __init__(self, pool: WorkerPool, worker: _Worker, context: Context) -> None:
        self._pool, self._worker, self._context = pool, worker, context
        #: The remaining compute time, excluding waits for queries and for the client.
        self._remaining_s = pool.settings.timeout_ms / 1000
        #: Set while the worker computes.
        self._deadline: float | None = None
        self._end, self._worker_socket = socket.socketpair()
        self._channel = Channel(self._end, self._check)

    def _check(self) -> None:
        self._context.check()
        if self._deadline is not None and time.monotonic() > self._deadline:
            limit = f"{self._pool.settings.timeout_ms} ms (procedures.timeout_ms)"
            raise ProcedureError(f"it ran for more than {limit}, and was stopped")

    def _admit(self, size_bytes: int) -> None:
        if size_bytes > UNCOUNTED_BYTES_MAX:
            self._context.allocate(MESSAGE_COPIES * size_bytes)

    def exchange(self, message: object) -> Request[Any]:
        """Sends a message, and returns the next request of the worker."""
        self._deadline = time.monotonic() + self._remaining_s
        try:
            if self._worker_socket.fileno() >= 0:
                with self._worker_socket:
                    socket.send_fds(self._worker.control, [b"c"], [self._worker_socket.fileno()])
            self._channel.send(message)
            request: Request[Any] = self._channel.receive(self._admit)
        except OSError:
            raise self._worker.crash() from None
        except pickle.UnpicklingError as error:
            raise ProcedureError(str(error)) from None
        if isinstance(request, OutOfMemory):
            limit = f"{self._pool.settings.worker_memory_bytes_max} bytes"
            raise ProcedureError(
                f"it needs more memory than {limit} (procedures.worker_memory_bytes_max)"
            )
        self._remaining_s, self._deadline = self._deadline - time.monotonic(), None
        return request

    def close(self) -> None:
        """Waits until the code has returned. Kills the worker if it does not, or if its state is in doubt."""
        has_failed = self._deadline is not None and not self._context.has_ended()
        with self._end, self._worker_socket, suppress(OSError):
            if not has_failed and self._wait_for_return():
                return
        self._worker.kill()

    def _wait_for_return(self) -> bool:
        """Waits for running code only if the session has other calls, which killing the worker would fail.

        For example, a client discards one of two open results, whose next rows are being prefetched.
        """
        cleanup_s = min(CLEANUP_S_MAX, self._pool.settings.timeout_ms / 1000)
        deadline, last_bytes = (self._deadline or time.monotonic()) + cleanup_s, b""
        self._end.shutdown(socket.SHUT_WR)
        while time.monotonic() < deadline and (
            self._deadline is None or self._pool.is_worker_needed(self._context.session_id)
        ):
            with suppress(TimeoutError):
                if not (data := self._end.recv(1 << 16)):
                    break
                last_bytes = (last_bytes + data)[-len(RETURNED) :]
        return last_bytes == RETURNED


@dataclass(frozen=True)
class InWorker:
    """A user-defined procedure or function in a worker. See ``samyama._engine.procedures.host.Hosted``."""

    pool: WorkerPool
    declaration: Procedure
    is_on_leader: bool = False
    engine_arguments: tuple[str, ...] = ()
    is_interruptible: bool = False

    def rows(self, context: Context, values: Sequence[object]) -> Rows:
        with self.pool.worker_of(context) as worker:
            call = _WorkerCall(self.pool, worker, context)
            try:
                message: object = (self.declaration.name, values, context.database_uuid)
                while True:
                    match call.exchange(message):
                        case Fail(message=error):
                            raise ProcedureError(error)
                        case Yield(rows=rows, is_last=True):
                            break
                        case Yield(rows=rows):
                            yield from (*rows, None)
                            message = None
                        case request:
                            message = serve(context, request)
            finally:
                call.close()
        # The worker is released before the client reads the last batch.
        yield from rows
