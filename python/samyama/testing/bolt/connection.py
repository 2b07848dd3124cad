"""A single Bolt connection, without pool, routing or retries, for tests that examine a server.

A driver makes many decisions for its user: where to connect, what to retry, how long to wait. This client makes none.
It sends one request after another and waits for each response. Its two errors distinguish the cases that matter to a
test: the server rejected the request (:class:`BoltFailure`), or the connection was lost and the outcome may be
unknown (:class:`ConnectionLost`).
"""

import array
import fcntl
import math
import socket
import struct
import termios
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from samyama.testing.bolt.packstream import Structure, pack, unpack

__all__ = ["BoltConnection", "BoltFailure", "ConnectionLost", "Reply"]

MAGIC = b"\x60\x60\xb0\x17"
HELLO, LOGON, LOGOFF, GOODBYE, RESET = 0x01, 0x6A, 0x6B, 0x02, 0x0F
RUN, PULL, DISCARD = 0x10, 0x3F, 0x2F
BEGIN, COMMIT, ROLLBACK, ROUTE = 0x11, 0x12, 0x13, 0x66
SUCCESS, RECORD, IGNORED, FAILURE = 0x70, 0x71, 0x7E, 0x7F
CHUNK_BYTES_MAX = 0xFFFF


class BoltFailure(Exception):
    """The server replied with FAILURE.

    Args:
        metadata: The content of the message.
    """

    def __init__(self, metadata: dict[str, Any]) -> None:
        #: The metadata of the message. From Bolt 5.7 on: ``neo4j_code``, ``gql_status``,
        #: ``message``, ``description``, ``diagnostic_record``.
        self.metadata = metadata
        self.code = str(metadata.get("neo4j_code") or metadata.get("code") or "")
        self.message = str(metadata.get("message", ""))
        super().__init__(f"{self.code}: {self.message}")


class ConnectionLost(Exception):
    """The connection was refused, reset, closed, or silent for too long.

    Args:
        reason: A description of the cause.
        in_flight: True if a request was sent without a response, so that its outcome is unknown.
    """

    def __init__(self, reason: str, *, in_flight: bool) -> None:
        super().__init__(reason)
        self.in_flight = in_flight


@dataclass(slots=True)
class Reply:
    """The complete result of a statement.

    Attributes:
        fields: The names of the columns.
        rows: One list for each row, with one value for each column.
        summary: The metadata of the last SUCCESS.

    Examples:
        >>> with BoltConnection(cluster.leader().bolt) as connection:
        ...     reply = connection.run("UNWIND [1, 2] AS x RETURN x")
        >>> reply.fields, reply.rows
        (['x'], [[1], [2]])
    """

    fields: list[str]
    rows: list[list[Any]]
    summary: dict[str, Any]

    @property
    def value(self) -> Any:
        """The first value of the only row."""
        assert len(self.rows) == 1, f"expected one row, got {len(self.rows)}"
        return self.rows[0][0]

    @property
    def bookmark(self) -> str | None:
        """The bookmark after an auto-commit statement. It is None inside a transaction."""
        return self.summary.get("bookmark")

    @property
    def record(self) -> dict[str, Any]:
        """Samyama-specific result metadata: ``_samyama_index``, ``_samyama_term``, and so on."""
        for status in self.summary.get("statuses", []):
            if status["gql_status"][:2] in ("00", "02"):
                return dict(status.get("diagnostic_record", {}))
        return {}


class BoltConnection:
    """Connects to a server, negotiates the version, and logs in.

    Args:
        address: host:port.
        timeout_s: The read timeout, in seconds. After that the connection counts as lost.
        version: The only version that is offered to the server.
        login: False connects the socket and does nothing else.
        auth: What LOGON sends, such as ``{"scheme": "basic", "principal": .., "credentials": ..}``.
        source: The local IP address to connect from. If empty, the OS chooses.

    Raises:
        ConnectionLost: No server responds, or it does not support the version.
        BoltFailure: The server rejects the credentials.

    Examples:
        >>> connection = BoltConnection(cluster.leader().bolt)
        >>> connection.begin(mode="r")
        >>> connection.run("RETURN $x + 1", {"x": 1}).value
        2
        >>> bookmark = connection.commit()
        >>> connection.begin(mode="r", bookmarks=[bookmark])
        >>> connection.rollback()
        >>> connection.reset()

        A test can also send single messages or bytes. The tag 0x0F is RESET, and 0x70 is SUCCESS.

        >>> connection.send((0x0F,), (0x0F,))
        >>> connection.summary(), hex(connection.receive().tag)
        ({}, '0x70')
        >>> connection.send_raw(chunked(pack(Structure(0x0F))))
        >>> connection.receive_raw(7).hex(" "), connection.waiting_bytes()
        ('00 03 b1 70 a0 00 00', 0)
        >>> connection.finish_sending()
        >>> connection.close()
    """

    def __init__(
        self,
        address: str,
        *,
        timeout_s: float = 300.0,
        version: tuple[int, int] = (5, 8),
        login: bool = True,
        auth: Mapping[str, str] | None = None,
        source: str = "",
    ) -> None:
        host, _, port = address.rpartition(":")
        self.address = address
        #: Requests in flight. If the connection is lost, their outcome is unknown.
        self._pending = 0
        try:
            self._socket = socket.create_connection(
                (host, int(port)), timeout_s, (source, 0) if source else None
            )
        except OSError as error:
            raise ConnectionLost(f"{address}: {error}", in_flight=False) from None
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._incoming = bytearray()
        try:
            if login:
                self._handshake(version)
                self._authenticate(auth or {"scheme": "none"})
        except ConnectionLost as error:
            self._socket.close()
            raise ConnectionLost(str(error), in_flight=False) from None
        except BaseException:
            self._socket.close()
            raise

    def __enter__(self) -> BoltConnection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection without GOODBYE, as if the client had crashed."""
        self._socket.close()

    def abort(self) -> None:
        """Abort the connection from another thread. A thread waiting for a response gets ConnectionLost.

        Examples:
            >>> with BoltConnection(cluster.leader().bolt) as connection:
            ...     connection.abort()
            ...     connection.receive()
            Traceback (most recent call last):
            samyama.testing.bolt.connection.ConnectionLost: ...
        """
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def finish_sending(self) -> None:
        """Half-close the connection. The server sees EOF and can still respond."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_WR)

    def waiting_bytes(self) -> int:
        """Return the number of bytes that have arrived and were not read."""
        waiting = array.array("i", [0])
        fcntl.ioctl(self._socket.fileno(), termios.FIONREAD, waiting)
        return waiting[0] + len(self._incoming)

    # --------------------------------------------------------------------------------------------- requests

    def run(self, query: str, parameters: dict[str, Any] | None = None, **extra: Any) -> Reply:
        """Send RUN and a PULL of all rows together.

        Args:
            query: The Cypher statement.
            parameters: Its parameters by name.
            **extra: Protocol options, such as ``mode="r"``, ``tx_timeout=500`` (milliseconds) or
                ``bookmarks=[...]``. Inside a transaction there must be none.

        Returns:
            The complete result.

        Raises:
            BoltFailure: The server replied with FAILURE. The connection was reset, unless the server closed it.
            ConnectionLost: The connection broke or timed out.
        """
        self.send((RUN, query, parameters or {}, extra), (PULL, {"n": -1}))
        fields = list(self.summary()["fields"])
        rows: list[list[Any]] = []
        summary = self.summary(rows)
        return Reply(fields, rows, summary)

    def begin(self, **extra: Any) -> None:
        """Send BEGIN.

        Args:
            **extra: Protocol options, as in :meth:`run`.

        Raises:
            BoltFailure: The server replied with FAILURE. The connection was reset, unless the server closed it.
            ConnectionLost: The connection broke or timed out.
        """
        self.send((BEGIN, extra))
        self.summary()

    def commit(self) -> str | None:
        """Send COMMIT. After an error, :func:`samyama.testing.classify_error` says whether the outcome is known.

        Returns:
            The bookmark, if the server sent one.

        Raises:
            BoltFailure: The server replied with FAILURE. The connection was reset, unless the server closed it.
            ConnectionLost: The connection broke or timed out.
        """
        self.send((COMMIT,))
        return self.summary().get("bookmark")

    def rollback(self) -> None:
        """Send ROLLBACK.

        Raises:
            BoltFailure: The server replied with FAILURE. The connection was reset, unless the server closed it.
            ConnectionLost: The connection broke or timed out.
        """
        self.send((ROLLBACK,))
        self.summary()

    def reset(self) -> None:
        """Send RESET, which aborts any work in progress.

        Raises:
            ConnectionLost: The connection broke or timed out.
        """
        self.send((RESET,))
        while (message := self.receive()).tag != SUCCESS:
            assert message.tag in (IGNORED, FAILURE, RECORD), f"{message} in response to RESET"
        self._pending = 0

    # ---------------------------------------------------------------------------------------------- messages

    def send(self, *messages: tuple[Any, ...]) -> None:
        """Send messages in a single write.

        Args:
            *messages: Each is a tuple of the tag and the fields.

        Raises:
            ConnectionLost: The connection broke or timed out.
        """
        self._pending += len(messages)
        self.send_raw(encode_messages(*messages))

    def send_raw(self, data: bytes) -> None:
        """Send arbitrary bytes.

        Args:
            data: The bytes, which are sent without framing.

        Raises:
            ConnectionLost: The connection broke or timed out.
        """
        try:
            self._socket.sendall(data)
        except OSError as error:
            raise self._lost(str(error)) from None

    def summary(self, rows: list[list[Any]] | None = None) -> dict[str, Any]:
        """Read up to the next SUCCESS.

        Args:
            rows: The list to which records are appended. None means that no records are expected.

        Returns:
            The metadata of the SUCCESS.

        Raises:
            BoltFailure: The server replied with FAILURE. The connection was reset, unless the server closed it.
            ConnectionLost: The connection broke or timed out.
        """
        while True:
            message = self.receive()
            if message.tag == RECORD:
                assert rows is not None, "unexpected RECORD message"
                rows.append(message.fields[0])
            elif message.tag == SUCCESS:
                self._pending -= 1
                return dict(message.fields[0])
            else:
                metadata = dict(message.fields[0]) if message.fields else {"message": "ignored"}
                # The server closes the connection after a failed login.
                with suppress(ConnectionLost):
                    self.reset()
                raise BoltFailure(metadata)

    def receive(self) -> Structure:
        """Return the next message; NOOPs are skipped, and do not extend the timeout.

        Raises:
            ConnectionLost: The connection broke or timed out.
        """
        body, started_s = bytearray(), time.monotonic()
        while True:
            size = struct.unpack(">H", self.receive_raw(2))[0]
            if size:
                body += self.receive_raw(size)
            elif body:
                message = unpack(body)
                assert isinstance(message, Structure), f"expected a message, got {message!r}"
                return message
            elif time.monotonic() - started_s > (self._socket.gettimeout() or math.inf):
                raise self._lost("timed out")

    def receive_raw(self, size: int) -> bytes:
        """Return exactly ``size`` bytes.

        Args:
            size: The number of bytes to wait for.

        Raises:
            ConnectionLost: The connection broke or timed out.
        """
        try:
            while len(self._incoming) < size:
                piece = self._socket.recv(65536)
                if not piece:
                    raise self._lost("closed by the server")
                self._incoming += piece
        except OSError as error:
            raise self._lost(str(error)) from None
        data = bytes(self._incoming[:size])
        del self._incoming[:size]
        return data

    def _lost(self, reason: str) -> ConnectionLost:
        return ConnectionLost(f"{self.address}: {reason}", in_flight=self._pending > 0)

    # --------------------------------------------------------------------------------------------- handshake

    def _handshake(self, version: tuple[int, int]) -> None:
        major, minor = version
        self.send_raw(MAGIC + bytes((0, 0, minor, major)) + bytes(12))
        response = self.receive_raw(4)
        if response != bytes((0, 0, minor, major)):
            raise ConnectionLost(
                f"{self.address}: does not support Bolt {major}.{minor}", in_flight=False
            )

    def _authenticate(self, auth: Mapping[str, str]) -> None:
        agent = {"product": "samyama-testing", "platform": "", "language": "Python"}
        self.send((HELLO, {"user_agent": "samyama-testing/1", "bolt_agent": agent}))
        self.summary()
        self.send((LOGON, dict(auth)))
        self.summary()


def encode_messages(*messages: tuple[Any, ...]) -> bytes:
    """Return messages in wire format.

    Args:
        *messages: Each is a tuple of the tag and the fields.
    """
    return b"".join(chunked(pack(Structure(tag, fields))) for tag, *fields in messages)


def chunked(message: bytes) -> bytes:
    """Return a message split into Bolt chunks, with its end marker.

    Args:
        message: One encoded message, of any length.

    Examples:
        >>> chunked(b"ab").hex(" ")
        '00 02 61 62 00 00'
    """
    out = bytearray()
    for start in range(0, len(message), CHUNK_BYTES_MAX):
        piece = message[start : start + CHUNK_BYTES_MAX]
        out += struct.pack(">H", len(piece)) + piece
    return bytes(out + b"\0\0")
