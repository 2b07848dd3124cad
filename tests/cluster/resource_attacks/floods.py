"""Pipelines Bolt requests without waiting for their responses, which attacks the serving threads and the decoder."""

import socket
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from tests.cluster.resource_attacks.statements import Attack
from tests.cluster.sockets.web_socket import BINARY, CONTINUATION, frame, request

from samyama.testing import Node
from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import (
    BEGIN,
    DISCARD,
    MAGIC,
    PULL,
    RESET,
    ROLLBACK,
    ROUTE,
    RUN,
    encode_messages,
)

__all__ = ["ANONYMOUS_FLOODS", "FLOODS", "flood", "flood_anonymously"]

_Messages = list[tuple[Any, ...]]
_DISCARD_ALL = (DISCARD, {"n": -1})
#: Unsorted, and slow to compare.
_LONG_KEYS = {f"{'k' * 200}{number * 7_919 % 10_000}": 1 for number in range(10_000)}
_WRITE_BYTES_MIN = 1 << 16

#: The requests that each kind of flood repeats.
FLOODS: dict[str, Callable[[Attack], _Messages]] = {
    "statement_flood": lambda attack: [
        (RUN, attack.query, attack.parameters, {"db": attack.database}),
        _DISCARD_ALL,
    ],
    "map_flood": lambda _: [(RUN, "RETURN 1", {"map": _LONG_KEYS}, {}), _DISCARD_ALL],
    "pull_flood": lambda _: [
        (RUN, "UNWIND range(0, 5000) AS i RETURN i", {}, {}),
        *[(PULL, {"n": 1})] * 5_000,
        _DISCARD_ALL,
    ],
    "transaction_flood": lambda _: [(BEGIN, {"mode": "r"}), (ROLLBACK,)],
    "route_flood": lambda _: [(ROUTE, {}, [], {"db": "neo4j"})],
    "reset_flood": lambda _: [(RESET,)],
}

_HANDSHAKE = MAGIC + b"\0\0\4\5" + bytes(12)
#: The port, the first write, and the bytes that are repeated after the server responds.
ANONYMOUS_FLOODS = {
    "noop_flood": ("bolt", _HANDSHAKE, b"\0\0"),
    "fragment_flood": (
        "bolt",
        request("localhost", None),
        frame(BINARY, is_last=False)
        + 5_000 * frame(CONTINUATION, is_last=False)
        + frame(CONTINUATION),
    ),
    "http_flood": ("http", b"", b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"),
    # A ClientHello in TLS records of one byte.
    "peer_flood": ("peer", b"", b"".join(b"\x16\3\1\0\1%c" % byte for byte in b"\1\0\xff\0")),
}


def flood_anonymously(node: Node, kind: str, duration_s: float) -> None:
    """Send without logging in, and reconnect whenever the node disconnects."""
    listener, preamble, repeated = ANONYMOUS_FLOODS[kind]
    host, port = getattr(node, listener).split(":")
    repeated *= 1 + _WRITE_BYTES_MIN // len(repeated)
    deadline = time.monotonic() + duration_s
    while (left_s := deadline - time.monotonic()) > 0:
        with suppress(OSError), socket.create_connection((host, port), left_s) as connection:
            # Otherwise the node has megabytes to read after the flood.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _WRITE_BYTES_MIN)
            if preamble:
                connection.sendall(preamble)
                connection.recv(1 << 12)
            while time.monotonic() < deadline:
                connection.sendall(repeated)


def flood(connection: BoltConnection, messages: _Messages, duration_s: float) -> None:
    """Repeat the requests, and discard the responses."""
    encoded = encode_messages(*messages)
    encoded *= 1 + _WRITE_BYTES_MIN // len(encoded)
    deadline = time.monotonic() + duration_s

    def repeat(action: Callable[[], object]) -> None:
        while time.monotonic() < deadline:
            action()

    with ThreadPoolExecutor(1) as reader:
        reader.submit(repeat, lambda: connection.receive_raw(1 << 12))
        repeat(lambda: connection.send_raw(encoded))
