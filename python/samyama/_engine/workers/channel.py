"""Sends Python values over a socket between a node and its worker.

A message consists of a part count, the part sizes, a pickle, and its out-of-band buffers. Both ends run the same
program and nothing is persisted, so the format is unversioned.
"""

import io
import pickle
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from typing import Any

__all__ = ["POLL_INTERVAL_S", "RETURNED", "Channel"]

#: A worker's final bytes on a call's socket. EOF without them means that the process is dying.
RETURNED = b"the code has returned"
#: How long a read or write waits before it calls ``check`` again.
POLL_INTERVAL_S = 0.02
_SIZE = struct.Struct("<Q")
#: The modules whose classes a message may contain. Unpickling any other would import it into the node.
_MODULES = (
    "datetime",
    "uuid",
    "samyama.types",
    "samyama._base.nanoseconds",
    "samyama._engine.procedures.requests",
    "zoneinfo",
)


class _Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        # ZoneInfo is pickled as a call of one of its methods.
        if module not in _MODULES and (module, name) != ("builtins", "getattr"):
            raise pickle.UnpicklingError(f"{module}.{name} is not a Cypher value")
        return super().find_class(module, name)


class Channel:
    """One end of a socket.

    ``check`` is called while the channel waits, and ends the wait by raising an exception. Without it, the channel
    blocks indefinitely. Both methods raise ConnectionError if the other end is closed.
    """

    def __init__(self, end: socket.socket, check: Callable[[], None] | None = None) -> None:
        end.settimeout(None if check is None else POLL_INTERVAL_S)
        self._end, self._check = end, check or (lambda: None)

    def send(self, message: object) -> None:
        buffers: list[pickle.PickleBuffer] = []
        pickled = pickle.dumps(message, 5, buffer_callback=buffers.append)
        views = [buffer.raw() for buffer in buffers]
        sizes = [1 + len(views), len(pickled), *map(len, views)]
        for view in (memoryview(b"".join([*map(_SIZE.pack, sizes), pickled])), *views):
            self._transfer(self._end.send, view)

    def receive(self, admit: Callable[[int], None] = lambda _: None) -> Any:
        """``admit`` gets the size of the message in bytes before it is read, and may raise an exception."""
        (count,) = _SIZE.unpack(self._read(_SIZE.size))
        sizes = [size for (size,) in _SIZE.iter_unpack(self._read(count * _SIZE.size))]
        admit(sum(sizes))
        pickled, *buffers = map(self._read, sizes)
        return _Unpickler(io.BytesIO(pickled), buffers=buffers).load()

    def _read(self, size_bytes: int) -> bytearray:
        data = bytearray(size_bytes)
        self._transfer(self._end.recv_into, memoryview(data))
        return data

    def _transfer(self, move: Callable[[memoryview], int], rest: memoryview) -> None:
        while rest:
            self._check()
            with suppress(TimeoutError):
                if not (moved := move(rest)):
                    raise ConnectionResetError
                rest = rest[moved:]
