"""Statements and probes for the tests of the memory ledger."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import pytest

from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection, BoltFailure

MIB = 1 << 20
TIMEOUT_S = 60
#: A busy machine needs longer than the default to replicate these large writes.
SLOW_COMMITS = {"commit_timeout_ms": TIMEOUT_S * 1_000}
#: Adds about 10 MB.
GROW = "UNWIND range(1, 10000) AS i CREATE (:Filler {i: i, text: $text + rand()})"
TEXT_INDEX = "CREATE TEXT INDEX texts FOR (n:Text) ON n.text"
#: Adds about 10 MB, almost all of it to that index.
GROW_INDEX = (
    "UNWIND range(1, 7000) AS i CREATE (:Text {text: randomUUID() + randomUUID() + randomUUID()})"
)
#: Adds about 12 MB, but only 1 MB to the log.
GROW_LONG_TEXTS = """UNWIND range(1, 1000) AS i
    CREATE (:Text {text: reduce(text = '', _ IN range(1, 27) | text + randomUUID())})"""
THREE_INDEXES = [f"CREATE TEXT INDEX FOR (n:{label}) ON n.text" for label in "ABC"]

#: Where a database loads from. Replaying the log is slow, so only the long suite does it.
from_snapshot_and_log = pytest.mark.parametrize(
    "log_bytes",
    [pytest.param(MIB, id="snapshot"), pytest.param(1_024 * MIB, id="log", marks=pytest.mark.long)],
)


def run(node: Node, query: str, database: str = "neo4j") -> list[list[Any]]:
    with BoltConnection(node.bolt) as connection:
        return connection.run(query, {"text": "x" * 1_000}, db=database).rows


def succeeds(node: Node, query: str, database: str = "neo4j") -> bool:
    with suppress(BoltFailure):
        run(node, query, database)
        return True
    return False


def consumers(node: Node) -> dict[tuple[str, ...], int]:
    rows = run(node, "CALL samyama.memory()", "system")
    return {tuple(filter(None, names)): size_bytes for *names, size_bytes in rows}


def is_rejected_for_memory(node: Node) -> bool:
    try:
        run(node, "RETURN 1")
    except BoltFailure as failure:
        return "does not fit in memory" in failure.message
    return False


@contextmanager
def stalled_backup(node: Node) -> Iterator[None]:
    with urlopen(Request(f"http://{node.http}/backup/neo4j/1", b"", {"X-Samyama-Request": "1"})):
        yield


def set_limit(cluster: Cluster, node: Node, limit_bytes: int) -> None:
    cluster.settings["limits"] = SLOW_COMMITS | {"memory_bytes_max": limit_bytes}
    cluster.write_config(node)


def peak_bytes(node: Node) -> int:
    status = Path(f"/proc/{node.pid}/status").read_text()
    return 1_024 * int(status.partition("VmHWM:")[2].split()[0])
