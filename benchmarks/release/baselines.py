"""Measures baseline operations without Samyama code, to calibrate for the machine's current speed.

The disk flush baseline is in ``disk.py``, and the plain array of neighbours in ``crates/graph/examples/load.rs``.
"""

import socket
import sqlite3
import statistics
import time
from collections.abc import Callable
from contextlib import closing

__all__ = ["BASELINES", "echo_us", "median_us", "sqlite_read_us"]

BASELINES = {
    "flush": "4 KiB made durable on this disk",
    "echo": "128-byte loopback round trip",
    "sqlite": "SQLite's point read from Python",
    "array": "3-hop count in a plain array of neighbours in Rust",
}
ROUNDS = 20_000
MESSAGE = bytes(128)


def median_us(operation: Callable[[int], object], rounds: int = ROUNDS) -> float:
    """Call ``operation`` with the number of each round, and return the median of its times."""
    durations = []
    for number in range(rounds):
        before = time.perf_counter()
        operation(number)
        durations.append(time.perf_counter() - before)
    return statistics.median(durations) * 1e6


def echo_us(rounds: int = ROUNDS) -> float:
    """Return the TCP round-trip time.

    One thread serves both ends, so that the time does not depend on where the scheduler puts two.
    """
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as client,
        listener.accept()[0] as server,
    ):
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def echo(_: int) -> None:
            client.sendall(MESSAGE)
            server.sendall(server.recv(len(MESSAGE), socket.MSG_WAITALL))
            client.recv(len(MESSAGE), socket.MSG_WAITALL)

        return median_us(echo, rounds)


def sqlite_read_us(rows: int, name: str, rounds: int = ROUNDS) -> float:
    """Return the time in which SQLite reads two columns of one of ``rows`` rows in memory, by an index."""
    with closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE u (id INTEGER, name TEXT, age INTEGER)")
        db.executemany(
            "INSERT INTO u VALUES (?, ?, ?)", ((id, name, id % 90) for id in range(rows))
        )
        db.execute("CREATE INDEX by_id ON u (id)")
        db.commit()
        read = "SELECT name, age FROM u WHERE id = ?"
        return median_us(lambda id: db.execute(read, (id % rows,)).fetchall(), rounds)
