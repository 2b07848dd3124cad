"""Clients that read a large result slowly and then disconnect in various ways."""

import os
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from samyama.testing import Node
from samyama.testing.bolt import BoltConnection

__all__ = ["BEGIN", "PULL", "RUN", "DISCONNECTS", "cpu_s", "memory_bytes", "start_reading"]

RUN, PULL, BEGIN = 0x10, 0x3F, 0x11

#: A client subprocess that sends a query, reads slowly, and reports its progress.
READ_SLOWLY = """
import sys, time
from samyama.testing.bolt import BoltConnection
connection = BoltConnection(sys.argv[1])
connection.send((0x10, sys.argv[2], {}, {}), (0x3F, {"n": -1}))
for _ in range(100):
    connection.receive()
print("reading", flush=True)
while True:
    connection.receive()
    time.sleep(0.001)
"""


def start_reading(
    address: str, *requests: tuple[object, ...], messages: int = 200
) -> BoltConnection:
    """Send a query and slowly read the first responses."""
    connection = BoltConnection(address)
    connection.send(*requests)
    for _ in range(messages):
        connection.receive()
        time.sleep(0.001)
    return connection


def _pull_all(address: str, query: str) -> BoltConnection:
    return start_reading(address, (RUN, query, {}, {}), (PULL, {"n": -1}))


def _close(address: str, query: str) -> None:
    _pull_all(address, query).close()


def _abort(address: str, query: str) -> None:
    """Reset the TCP connection, as the OS does when a process exits with unread data."""
    connection = _pull_all(address, query)
    no_linger = struct.pack("ii", 1, 0)
    connection._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, no_linger)
    connection.close()


def _finish_sending(address: str, query: str) -> BoltConnection:
    connection = _pull_all(address, query)
    connection.finish_sending()
    return connection


def _reset(address: str, query: str) -> BoltConnection:
    """Abandon the result but keep the connection, as a driver does."""
    connection = _pull_all(address, query)
    connection.reset()
    assert connection.run("RETURN 1").value == 1
    return connection


def _kill(address: str, query: str) -> None:
    command = [sys.executable, "-c", READ_SLOWLY, address, query]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"reading\n"
        process.kill()


#: Each reads for a while, abandons the result, and returns any connection that must stay open.
DISCONNECTS: dict[str, Callable[[str, str], BoltConnection | None]] = {
    "closed": _close,
    "broken": _abort,
    "closed for sending": _finish_sending,
    "RESET": _reset,
    "killed": _kill,
}


def cpu_s(node: Node) -> float:
    """Return the CPU time of the node's process, which does not depend on other load."""
    fields = Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_bytes(node: Node) -> int:
    """Return the resident memory of the node's process."""
    return int(Path(f"/proc/{node.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
