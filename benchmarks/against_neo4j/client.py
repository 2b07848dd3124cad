"""A Bolt client with a few microseconds of overhead per request, so that timings reflect the server."""

import time
from typing import Any

from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import PULL, RECORD, RUN, SUCCESS, chunked
from samyama.testing.bolt.packstream import Structure, pack


def encode(text: str, parameters: dict[str, Any]) -> bytes:
    """Return RUN and PULL, which a driver also sends together."""
    messages = Structure(RUN, [text, parameters, {}]), Structure(PULL, [{"n": -1}])
    return b"".join(chunked(pack(message)) for message in messages)


class TimingConnection(BoltConnection):
    def seconds(self, request: bytes) -> float:
        """Send an encoded request, and return the time until the last byte of its response. Rows are not decoded.

        Raises: BoltFailure, ConnectionError.
        """
        data = bytearray()
        offset = tag = summaries = 0
        started = arrived = time.perf_counter()
        self._socket.sendall(request)
        while summaries < 2:
            chunk = self._socket.recv(65536)
            arrived = time.perf_counter()
            if not chunk:
                raise ConnectionError(f"{self.address} closed the connection")
            data += chunk
            while offset + 2 <= len(data):
                size = data[offset] << 8 | data[offset + 1]
                if offset + 2 + size > len(data):
                    break
                if size == 0:
                    summaries += tag == SUCCESS
                    tag = 0
                elif tag == 0:
                    tag = data[offset + 3]
                    if tag not in (SUCCESS, RECORD):
                        self._incoming += data[offset:]
                        self.summary()  # This decodes the failure and raises it.
                offset += 2 + size
        return arrived - started
