"""A node in this process. All handles of one directory share it, so that a notebook cell can run twice."""

import os
import threading
import weakref
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from samyama import _core
from samyama._base.directory import is_data_directory, scratch_directory
from samyama._client.embedded.read_only import copy_database
from samyama._client.embedded.settings import Options
from samyama._engine.node import start_node
from samyama._engine.procedures import host
from samyama._engine.procedures.user_code import InProcess, ThreadState
from samyama._engine.procedures.user_procedures import UserProcedures

__all__ = ["Endpoints", "Engine", "acquire"]


class Endpoints(NamedTuple):
    """Where an embedded database is served.

    Attributes:
        uri: The Bolt URI, for drivers.
        console_url: The address of the web console.

    Examples:
        >>> db.serve().uri.startswith("bolt://127.0.0.1:")
        True
    """

    uri: str
    console_url: str


class Engine:
    """It stops when its last handle is closed, or when no handle and no session refers to it."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.handles: weakref.WeakSet[object] = weakref.WeakSet()
        self.thread_state = ThreadState()
        self.registered: weakref.WeakSet[InProcess] = weakref.WeakSet()
        self._is_stopped = True
        self._process = os.getpid()
        self._ports: list[int] = []
        # Import eagerly: the interpreter cannot exit while the engine is importing Python modules.
        host.library()
        _core.reserve_standard_streams()
        with ExitStack() as stack:
            directory = options.path
            if options.path and options.read_only:
                copy_database(options.path, directory := stack.enter_context(scratch_directory()))
            settings = options.settings_for(directory)
            self.procedures = UserProcedures(settings)
            stack.callback(self.procedures.close)
            self.node = start_node(
                settings, self.procedures.definitions, read_only=options.read_only
            )
            self._resources = stack.pop_all()
        self._is_stopped = False

    def __del__(self) -> None:
        # The node's own destructor would compact the files while holding the GIL.
        if not self._is_stopped and self._process == os.getpid():
            self.release(self)

    def is_running(self) -> bool:
        try:
            return not (self._is_stopped or self.node.wait(0))
        except OSError, RuntimeError, ValueError:
            return False

    def serve(self, bolt_port: int, http_port: int) -> Endpoints:
        with _lock:
            self._ports = self._ports or self.node.listen(bolt_port, http_port)
        bolt, http = self._ports
        if bolt_port not in (0, bolt) or http_port not in (0, http):
            raise ValueError(f"the database is already served on the ports {bolt} and {http}")
        tls = self.options.settings.tls
        is_encrypted = tls.certificate_file and tls.clients == "required"
        schemes = ("bolt+s", "https") if is_encrypted else ("bolt", "http")
        return Endpoints(
            f"{schemes[0]}://127.0.0.1:{bolt}", f"{schemes[1]}://127.0.0.1:{http}/console/"
        )

    def share(self, options: Options, handle: object) -> bool:
        """Add a handle, unless the engine has stopped. Raises: ValueError: the options differ."""
        with _lock:
            if not self.is_running():
                return False
            has_log_level = options.log_level in ("off", self.options.log_level)
            if options.settings != self.options.settings or not has_log_level:
                raise ValueError(
                    f"{options.path} is already open with other settings: close it first"
                )
            self.handles.add(handle)
            return True

    def release(self, handle: object) -> None:
        with _lock:
            self.handles.discard(handle)
            if self.handles:
                return
            self._is_stopped = True
        self.node.stop(False)
        with _lock:
            for id, node in list(_nodes.items()):
                if node is self.node:
                    del _nodes[id]
        self._resources.close()
        for registered in list(self.registered):
            registered.close()


#: Reentrant, because a signal handler may close a database.
_lock = threading.RLock()
_writers: weakref.WeakValueDictionary[tuple[int, int], Engine] = weakref.WeakValueDictionary()
#: The garbage collector removes an engine from ``_writers`` before its node has stopped.
_nodes: dict[tuple[int, int], _core.Node] = {}
#: Recovery can take minutes, so each directory has its own lock for opening.
_opening: weakref.WeakValueDictionary[Path, threading.RLock] = weakref.WeakValueDictionary()


def _reset_in_child() -> None:
    global _lock
    _lock = threading.RLock()
    _writers.clear()
    _nodes.clear()
    _opening.clear()


os.register_at_fork(after_in_child=_reset_in_child)


def acquire(options: Options, handle: object) -> Engine:
    """Return the engine that has this directory open for writing, or start one."""
    if options.path is None or options.read_only:
        (private := Engine(options)).handles.add(handle)
        return private
    with _lock:
        opening = _opening.setdefault(options.path.resolve(), threading.RLock())
    with opening:
        if options.path.exists():
            id = _file_id(options.path)
            # An emptied directory is a new database.
            engine = _writers.get(id) if is_data_directory(options.path) else None
            if engine and engine.share(options, handle):
                return engine
            if node := _nodes.get(id):
                # This also waits for another thread that is stopping it.
                node.stop(False)
        (engine := Engine(options)).handles.add(handle)
        id = _file_id(options.path)
        with _lock:
            _writers[id], _nodes[id] = engine, engine.node
        return engine


def _file_id(path: Path) -> tuple[int, int]:
    status = path.stat()
    return status.st_dev, status.st_ino
