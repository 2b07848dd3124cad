"""A malicious client for the peer protocol (``docs/format/peer_frames.md``).

As a program, it attacks a node for a few seconds at low priority, because a real attacker would not share the nodes'
CPUs.
"""

import contextlib
import hashlib
import hmac
import os
import random
import resource
import socket
import ssl
import struct
import sys
import time
from dataclasses import dataclass

import msgspec

from samyama._ops.inspect import crc32c

__all__ = [
    "HIGHEST_TERM",
    "NOISY_CONNECTIONS_MIN",
    "PeerClient",
    "Rejected",
    "Target",
    "read_index",
    "send_all_and_wait",
    "vote",
]

HIGHEST_TERM = 2**64 - 1
MAGIC = b"SAMYPEER"
TIMEOUT_S = 5.0
PROTOCOL_WITH_PROOF = 18
CHALLENGE = 3
#: The minimum number of connections that send random bytes to each node.
NOISY_CONNECTIONS_MIN = 50


class Rejected(ConnectionError):
    """The node rejected the hello or closed the connection."""


class Target(msgspec.Struct, frozen=True):
    """A node and its publicly discoverable identity."""

    peer: str
    id: int
    cluster_id: str

    def connect(self) -> socket.socket:
        host, port = self.peer.rsplit(":", 1)
        return socket.create_connection((host, int(port)), TIMEOUT_S)


def seal(version: int, content: bytes) -> bytes:
    body = MAGIC + struct.pack("<H", version) + content
    return body + struct.pack("<I", crc32c(body))


def log_id(term: int, node: int, index: int) -> bytes:
    return struct.pack("<BQQQ", 1, term, node, index)


def vote(term: int, node: int, *, is_pre_vote: bool = False) -> bytes:
    """A vote request that claims the longest log."""
    last = log_id(min(term, 2**62), node, 2**62)
    transfer = b"\x01" if is_pre_vote else struct.pack("<BQQ", 1, 1, 1)
    return struct.pack("<BQQB", 3 if is_pre_vote else 2, term, node, 0) + last + transfer


def append(term: int, node: int) -> bytes:
    """The first entry of a log, from a node that claims to lead."""
    entry = struct.pack("<QQQBI", term, node, 0, 0, 0)
    return struct.pack("<BQQBBBI", 1, term, node, 1, 0, 0, 1) + entry + b"\0"


def snapshot(term: int, node: int) -> bytes:
    name = b"snap-1"
    return (
        struct.pack("<BQQBI", 5, term, node, 1, len(name))
        + name
        + struct.pack("<QQI", 0, 4, 4)
        + b"evil"
    )


def read_index() -> bytes:
    return b"\x06"


@dataclass
class PeerClient:
    """One connection to the peer port of ``target``, posing as node ``id``."""

    target: Target
    id: int
    #: The incarnation that the target reports, which it does only after the hello.
    reported_incarnation: int = 0
    #: The incarnation that the hello expects of the target; 0 stands for any.
    expected: int = 0

    def __post_init__(self) -> None:
        self.socket = self.target.connect()

    def __enter__(self) -> PeerClient:
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def read(self, size: int) -> bytes:
        """Read exactly this many bytes. Raises: Rejected: the connection closed first."""
        data = b""
        while len(data) < size:
            try:
                chunk = self.socket.recv(size - len(data))
            except ConnectionError as error:
                raise Rejected(str(error)) from error
            if not chunk:
                raise Rejected(f"closed after {data!r}")
            data += chunk
        return data

    def _introduction(self, incarnation: int, channel: int) -> bytes:
        cluster = bytes.fromhex(self.target.cluster_id.replace("-", ""))
        return cluster + struct.pack(
            "<QQQQBBB?", self.id, self.target.id, incarnation, self.expected, channel, 1, 1, True
        )

    def _read_response(self, header: bytes) -> bytes:
        verdict, self.reported_incarnation, length = struct.unpack("<BQH", header + self.read(10))
        text = self.read(length)
        if verdict != 0:
            raise Rejected(text.decode())
        return text

    def hello_without_proof(self, incarnation: int = 1, channel: int = 0) -> None:
        """Send the hello of protocol version 2. Raises: Rejected: with the node's reason."""
        introduction = self._introduction(incarnation, channel)
        self.socket.sendall(seal(2, introduction[:40] + introduction[48:]))
        self._read_response(self.read(1))

    def hello(self, secret: bytes | None, incarnation: int = 1, channel: int = 0) -> None:
        """Send the current hello, with a proof of the secret if one is given. Raises: Rejected."""
        version, nonce = PROTOCOL_WITH_PROOF, os.urandom(32)
        self.socket.sendall(seal(version, nonce + bytes([secret is not None]) + bytes(8)))
        challenge = self.read(34)
        assert challenge[0] == CHALLENGE
        introduction = self._introduction(incarnation, channel)
        text = b"samyama peer proof" + struct.pack("<HBB", version, 1, challenge[1]) + nonce
        text += challenge[2:] + struct.pack("<I", len(introduction)) + introduction
        key = secret if secret is not None and challenge[1] else b""
        self.socket.sendall(introduction + hmac.new(key, text, hashlib.sha256).digest())
        header = self.read(1)
        if header == b"\x04":
            raise Rejected("no valid proof")
        self._read_response(header)
        self.read(32)

    def request(self, request: bytes) -> bytes:
        """Send a request, and return the response. Raises: Rejected: the connection was closed instead."""
        header = struct.pack("<IBBHQ", 0, 1, 1, 0, 1) + request
        self.socket.sendall(struct.pack("<II", len(header) + 4, crc32c(header)) + header)
        (length,) = struct.unpack("<I", self.read(4))
        return self.read(length)[20:]


def hold_connections(targets: list[Target], count: int, seconds: float) -> int:
    """Open idle connections and hold them. Returns how many the nodes closed."""
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    end, connections = time.monotonic() + seconds, []
    with contextlib.ExitStack() as stack:
        for number in range(count):
            connections.append(stack.enter_context(targets[number % len(targets)].connect()))
        # The last one was opened just now, and may stay open for a second.
        time.sleep(max(1.3, end - time.monotonic()))
        closed = 0
        for connection in connections:
            connection.setblocking(False)
            try:
                closed += connection.recv(1) == b""
            except ConnectionResetError:
                closed += 1
            except BlockingIOError:
                pass
        return closed


def send_all_and_wait(connection: socket.socket, sent: bytes) -> None:
    """Send these bytes, and read until the node closes the connection."""
    connection.sendall(sent)
    connection.shutdown(socket.SHUT_WR)
    while connection.recv(1000):
        pass


def tls_client_hello() -> bytes:
    """Return the first message of a TLS handshake. The response costs the node a signature."""
    sent = ssl.MemoryBIO()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent).do_handshake()
    return sent.read()


def send_noise(target: Target, seconds: float, seed: int, *, use_tls: bool) -> int:
    """Send random bytes, sometimes after a valid hello or TLS prefix.

    Returns: the number of connections.
    """
    source, end, count = random.Random(seed), time.monotonic() + seconds, 0
    handshake = tls_client_hello()
    while count < NOISY_CONNECTIONS_MIN or time.monotonic() < end:
        prefix = seal(PROTOCOL_WITH_PROOF, source.randbytes(32) + bytes(9))
        prefix = handshake if use_tls else prefix[: source.choice((0, 8, 54, 55))]
        # The node may close the connection at any time.
        with target.connect() as connection, contextlib.suppress(OSError):
            send_all_and_wait(connection, prefix + source.randbytes(500))
        count += 1
    return count


if __name__ == "__main__":
    os.nice(19)
    kind, seconds_text, document = sys.argv[1:]
    targets = msgspec.json.decode(document, type=list[Target])
    if kind == "connections":
        print(hold_connections(targets, 5_000, float(seconds_text)))
    else:
        share_s = float(seconds_text) / len(targets)
        use_tls = kind == "handshakes"
        sent = (
            send_noise(target, share_s, seed, use_tls=use_tls)
            for seed, target in enumerate(targets)
        )
        print(sum(sent))
