"""A WebSocket client that can also send invalid frames."""

import os
import ssl
import struct
from collections.abc import Mapping
from contextlib import suppress

from samyama.testing.bolt import BoltConnection, ConnectionLost

__all__ = [
    "BINARY",
    "CLOSE",
    "CONTINUATION",
    "PING",
    "PONG",
    "TEXT",
    "WebConnection",
    "frame",
    "request",
]

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
ORIGIN = "http://localhost:3000"


def request(host: str, origin: str | None = ORIGIN, **headers: str) -> bytes:
    """The HTTP request with which a page at ``origin`` opens a WebSocket."""
    lines = {
        "Host": host,
        "Upgrade": "websocket",
        "Connection": "keep-alive, Upgrade",
        "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
        "Sec-WebSocket-Version": "13",
        "Origin": origin,
        **headers,
    }
    text = "".join(f"{name}: {value}\r\n" for name, value in lines.items() if value is not None)
    return f"GET / HTTP/1.1\r\n{text}\r\n".encode()


def frame(
    code: int, content: bytes = b"", *, is_last: bool = True, length: int | None = None
) -> bytes:
    """Encode a client frame. ``length`` may exceed the actual payload."""
    length = len(content) if length is None else length
    header = bytes((code | (0x80 if is_last else 0),))
    if length < 126:
        header += bytes((0x80 | length,))
    elif length < 1 << 16:
        header += bytes((0x80 | 126,)) + struct.pack(">H", length)
    else:
        header += bytes((0x80 | 127,)) + struct.pack(">Q", length)
    mask = os.urandom(4)
    pad = (mask * (len(content) // 4 + 1))[: len(content)]
    masked = int.from_bytes(content) ^ int.from_bytes(pad)
    return header + mask + masked.to_bytes(len(content))


class WebConnection(BoltConnection):
    """A Bolt connection over WebSocket.

    Raises: ConnectionLost: the page may not connect; the message is the server's response.
    """

    def __init__(
        self,
        address: str,
        *,
        origin: str | None = ORIGIN,
        host: str | None = None,
        timeout_s: float = 20.0,
        login: bool = True,
        auth: Mapping[str, str] | None = None,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        super().__init__(address, timeout_s=timeout_s, login=False)
        if tls:
            self._socket = tls.wrap_socket(self._socket, server_hostname=address.partition(":")[0])
        #: Unread input, and the server's close status.
        self._frames = bytearray()
        self.close_code, self.close_reason = 0, ""
        self._socket.sendall(request(host or address, origin))
        while b"\r\n\r\n" not in self._frames:
            self._read_more()
        header, _, rest = bytes(self._frames).partition(b"\r\n\r\n")
        if not header.startswith(b"HTTP/1.1 101"):
            self.close()
            raise ConnectionLost((header + rest).decode(), in_flight=False)
        self._frames = bytearray(rest)
        if login:
            self._handshake((5, 8))
            self._authenticate(auth or {"scheme": "none"})

    def send_raw(self, data: bytes) -> None:
        self.send_frames(frame(BINARY, data))

    def send_frames(self, data: bytes) -> None:
        super().send_raw(data)

    def receive_raw(self, size: int) -> bytes:
        while len(self._incoming) < size:
            code, content = self.receive_frame()
            assert code in (BINARY, PONG), f"frame {code}"
            if code == BINARY:
                self._incoming += content
        data = bytes(self._incoming[:size])
        del self._incoming[:size]
        return data

    def wait_for_close(self) -> None:
        """Read until the server closes. Then ``close_code`` and ``close_reason`` are known."""
        with suppress(ConnectionLost):
            while True:
                self.receive_frame()

    def receive_frame(self) -> tuple[int, bytes]:
        """Return the next frame. Raises: ConnectionLost: the server sent a close frame."""
        while (parsed := self._next_frame()) is None:
            self._read_more()
        code, content = parsed
        if code == CLOSE:
            self.close_code, self.close_reason = int.from_bytes(content[:2]), content[2:].decode()
            raise self._lost(f"closed by the server: {self.close_code} {self.close_reason}")
        return code, content

    def _next_frame(self) -> tuple[int, bytes] | None:
        if len(self._frames) < 2:
            return None
        code, length = self._frames[0] & 0x0F, self._frames[1]
        assert length < 0x80, "a server does not mask"
        extra = {126: 2, 127: 8}.get(length, 0)
        start = 2 + extra
        if extra:
            length = int.from_bytes(self._frames[2:start])
        if len(self._frames) < start + length:
            return None
        content = bytes(self._frames[start : start + length])
        del self._frames[: start + length]
        return code, content

    def _read_more(self) -> None:
        try:
            chunk = self._socket.recv(65536)
        except OSError as error:
            raise self._lost(str(error)) from None
        if not chunk:
            raise self._lost("closed by the server")
        self._frames += chunk
