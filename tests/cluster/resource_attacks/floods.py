"""Pipelines Bolt requests without waiting for their answers, which attacks the serving threads and the decoder."""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.cluster.resource_attacks.statements import Attack

from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import (
    BEGIN,
    DISCARD,
    PULL,
    RESET,
    ROLLBACK,
    ROUTE,
    RUN,
    chunked,
)
from samyama.testing.bolt.packstream import Structure, pack

__all__ = ["FLOODS", "flood"]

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


def flood(connection: BoltConnection, messages: _Messages, duration_s: float) -> None:
    """Repeat the requests, and discard the answers."""
    encoded = b"".join(chunked(pack(Structure(tag, fields))) for tag, *fields in messages)
    encoded *= 1 + _WRITE_BYTES_MIN // len(encoded)
    deadline = time.monotonic() + duration_s

    def repeat(action: Callable[[], object]) -> None:
        while time.monotonic() < deadline:
            action()

    with ThreadPoolExecutor(1) as reader:
        reader.submit(repeat, lambda: connection.receive_raw(1 << 12))
        repeat(lambda: connection.send_raw(encoded))
