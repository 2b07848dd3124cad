"""``python -m tests.cluster.security.client_ports KIND SECONDS ADDRESS...``: attacks the client ports.

Prints the number of connections that the attacker opened.
"""

import contextlib
import os
import random
import socket
import sys
import time
from collections.abc import Callable

from tests.cluster.security.peer_client import send_all_and_wait
from tests.cluster.sockets.attacks import HELLO, MAGIC, message

__all__ = ["ATTACKS"]

#: The handshake asks for version 5.8 of the protocol.
HANDSHAKE = MAGIC + bytes((0, 0, 8, 5)) + bytes(12)


def _noise(source: random.Random, prefixes: tuple[bytes, ...]) -> bytes:
    return source.choice(prefixes) + source.randbytes(500)


def _bolt(source: random.Random) -> bytes:
    return _noise(source, (b"", MAGIC, HANDSHAKE, HANDSHAKE + HELLO))


def _http(source: random.Random) -> bytes:
    return _noise(
        source, (b"", b"GET /metrics HTTP/1.1\r\n", b"POST /members HTTP/1.1\r\nHost: a\r\n\r\n")
    )


def _password(source: random.Random) -> bytes:
    login = {
        "scheme": "basic",
        "principal": f"user{source.randrange(10**6)}",
        "credentials": "guessed",
    }
    return HANDSHAKE + HELLO + message(0x6A, login)


#: What is sent over each new connection, by attack type.
ATTACKS: dict[str, Callable[[random.Random], bytes]] = {
    "bolt": _bolt,
    "http": _http,
    "passwords": _password,
}


def main(kind: str, seconds: float, addresses: list[str]) -> int:
    source, end, count = random.Random(1), time.monotonic() + seconds, 0
    while time.monotonic() < end:
        host, _, port = addresses[count % len(addresses)].rpartition(":")
        # The server may close the connection at any time.
        with (
            contextlib.suppress(OSError),
            socket.create_connection((host, int(port)), 10) as connection,
        ):
            send_all_and_wait(connection, ATTACKS[kind](source))
        count += 1
    return count


if __name__ == "__main__":
    os.nice(19)
    print(main(sys.argv[1], float(sys.argv[2]), sys.argv[3:]))
