"""The worker's entry point. It imports the operator's modules and runs each call on its own thread.

Its argument is a socket descriptor, over which it receives its settings, reports what the modules declare, and then
receives one socket per call.
"""

import faulthandler
import gc
import hashlib
import importlib
import importlib.util
import os
import signal
import socket
import sys
import threading
import traceback
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from types import ModuleType
from typing import Any

import msgspec

from samyama._engine.procedures.context import ProcedureError
from samyama._engine.procedures.host import Rows, describe_error, send_rows
from samyama._engine.procedures.requests import Fail, OutOfMemory, Request, Send
from samyama._engine.procedures.user_code import UserCode, check_declaration, checked_rows
from samyama._engine.workers.channel import RETURNED, Channel
from samyama._engine.workers.process import connect_to_node, data_bytes, limit_memory

__all__: list[str] = []

#: Workers run at a lower priority than the node's threads.
NICENESS = 10
#: Reference cycles are collected after a call if the worker has grown by this fraction of its memory limit.
GARBAGE_FRACTION_MAX = 1 / 64


class _CallEnded(BaseException):
    """Unwinds a procedure whose statement needs no more rows. ``except Exception`` does not catch it."""


class _CallCleanup:
    """Cleans up state leaked by a call, which could fail a later session's statement."""

    def __init__(self, memory_bytes_max: int) -> None:
        self._growth_bytes_max = memory_bytes_max * GARBAGE_FRACTION_MAX
        self._baseline_bytes = data_bytes()

    def remove(self) -> None:
        signal.setitimer(signal.ITIMER_REAL, 0)
        size_bytes = data_bytes()
        self._baseline_bytes = min(self._baseline_bytes, size_bytes)
        if size_bytes - self._baseline_bytes > self._growth_bytes_max:
            gc.collect()
            self._baseline_bytes = data_bytes()


def main() -> None:
    control = connect_to_node()
    modules, memory_bytes_max = Channel(control).receive()
    faulthandler.enable()
    os.nice(NICENESS)
    limit_memory(memory_bytes_max)
    try:
        by_name, code_hash = _load(modules)
    except BaseException as error:
        traceback.print_exc()
        Channel(control).send(describe_error(error))
        return
    declared = [msgspec.msgpack.encode(code.declaration) for code in by_name.values()]
    # A collection then need not visit the objects of the imports.
    gc.freeze()
    cleanup = _CallCleanup(memory_bytes_max)
    Channel(control).send((code_hash, declared))
    while descriptors := socket.recv_fds(control, 1, 1)[1]:
        end = socket.socket(fileno=descriptors[0])
        end.set_inheritable(False)
        try:
            threading.Thread(target=_serve, args=(end, by_name, cleanup), daemon=True).start()
        except RuntimeError:
            _reject(end)


def _load(modules: Sequence[str]) -> tuple[dict[str, UserCode], str]:
    """Returns what the modules declare, and the hash of their sources."""
    by_name: dict[str, UserCode] = {}
    digests = []
    for number, name_or_path in enumerate(modules):
        module = _import(name_or_path, number)
        found = [code for code in vars(module).values() if isinstance(code, UserCode)]
        if not found:
            raise ProcedureError(f"{name_or_path} has no samyama.procedure and no samyama.function")
        for code in found:
            check_declaration(code)
            if by_name.setdefault(code.declaration.name, code) is not code:
                raise ProcedureError(f"`{code.declaration.name}` is declared twice")
        folders = getattr(module, "__path__", ())
        sources = [path for folder in folders for path in Path(folder).rglob("*.py")]
        for source in sources or [Path(str(module.__file__))]:
            digests.append(hashlib.sha256(source.read_bytes()).digest())
    return by_name, hashlib.sha256(b"".join(sorted(digests))).hexdigest()


def _import(name_or_path: str, number: int) -> ModuleType:
    """Imports a module by its name, or from a path that ends in ``.py``."""
    if not name_or_path.endswith(".py"):
        return importlib.import_module(name_or_path)
    # The name must not shadow an installed module.
    name = f"{Path(name_or_path).stem}#{number}"
    module = sys.modules[name] = ModuleType(name)
    module.__file__ = name_or_path
    exec(
        compile(Path(name_or_path).read_bytes(), name_or_path, "exec", dont_inherit=True),
        vars(module),
    )
    return module


def _serve(end: socket.socket, by_name: Mapping[str, UserCode], cleanup: _CallCleanup) -> None:
    """Runs one call, and notifies the node when the code has returned."""
    channel, process = Channel(end), os.getpid()

    def send(message: Request[Any]) -> None:
        if os.getpid() != process:
            # The code has forked. Only the parent replies.
            os._exit(0)
        channel.send(message)

    def request(message: Request[Any]) -> Any:
        try:
            send(message)
            return channel.receive()
        except ConnectionError:
            raise _CallEnded from None

    with end, suppress(ConnectionError):
        with suppress(ConnectionError):
            try:
                name, values, database_uuid = channel.receive()
            except MemoryError:
                _reject(end)
                return
            with closing(checked_rows(by_name[name], request, values, database_uuid)) as rows:
                send(_last_request(rows, request))
        cleanup.remove()
        end.sendall(RETURNED)


def _reject(end: socket.socket) -> None:
    """Fails a call whose arguments or thread stack would exceed the memory limit."""
    with end, suppress(ConnectionError):
        Channel(end).send(OutOfMemory())
        # The node reads the reply only after it has sent all arguments.
        while end.recv(1 << 16):
            pass


def _last_request(rows: Rows, request: Send) -> Request[None]:
    try:
        return send_rows(rows, request)
    except _CallEnded:
        return Fail("the call has ended")
    except MemoryError:
        return OutOfMemory()
    except BaseException as error:
        if not isinstance(error, ProcedureError):
            traceback.print_exc()
        return Fail(describe_error(error))


if __name__ == "__main__":
    # The node may end while its worker starts.
    with suppress(ConnectionError):
        main()
    # The modules may have started threads that never end.
    os._exit(0)
