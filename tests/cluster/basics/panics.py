"""A panic in each kind of thread: what the client is told, and when writes go on.

    python -m tests.cluster.basics.panics

injects each on one node and on three, and prints the outcomes and recovery times. A node that exits is restarted
immediately. ``make verify`` runs most of them (``test_panics.py``).
"""

from __future__ import annotations

import http.client
import re
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

import click
from tests.cluster.basics.numbers import Numbers

from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

__all__ = ["CASES", "SETTINGS", "Measured", "PanicCase", "Place"]

#: So that a few writes lead to a snapshot.
SETTINGS = {"raft": {"snapshot_log_entries": 40}}
ANSWERED = "its answer"
UNKNOWN_ERROR = "Neo.DatabaseError.General.UnknownError"
COMMIT_FAILED = "Neo.DatabaseError.Transaction.TransactionCommitFailed"


class Place(Numbers):
    """A cluster that lets panics be planted."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        #: Of the node in which the next one is planted.
        self.panics_before = 0

    def write(self, node: Node, query: str = "CREATE (:N {i: $i})") -> str:
        """A new number through ``node``: what its client is told."""
        number = next(self.numbers)
        try:
            with BoltConnection(node.bolt, timeout_s=30) as connection:
                connection.run(query, {"i": number})
        except BoltFailure as failure:
            if not is_unchanged(failure):
                self.unknown.add(number)
            return failure.code
        except (ConnectionLost, OSError):
            self.unknown.add(number)
            return "a connection that closes"
        self.acknowledged.add(number)
        return ANSWERED

    def run(self, node: Node, query: str, mode: str = "r") -> str:
        try:
            with BoltConnection(node.bolt, timeout_s=30) as connection:
                connection.run(query, mode=mode)
        except BoltFailure as failure:
            return failure.code
        except (ConnectionLost, OSError):
            return "a connection that closes"
        return ANSWERED

    def write_anywhere(self) -> bool:
        """One acknowledged write, through whichever node takes it; nodes that have ended are started."""
        for node in self.cluster:
            if not node.alive:
                assert node.exit_code == Exit.BUG, f"{node.exit_code}: {node.log_tail()}"
                if len(self.cluster.nodes) > 1:
                    continue
                node.start()
                node.wait_ready(60)
            if self.write(node) == ANSWERED:
                return True
        return False

    def check_all(self) -> None:
        """All nodes run, are equal, and hold what was acknowledged, and nothing that was refused."""
        self.cluster.start()
        self.cluster.wait_converged()
        self.check(self.cluster.nodes[:1])


def is_unchanged(failure: BoltFailure) -> bool:
    """Whether the client was told so; it is told where to look, too."""
    if failure.code != UNKNOWN_ERROR:
        return False
    assert re.search(r"It had no effect.* entry panic-[0-9a-f]+-\d+", str(failure)), failure
    return True


Strike = Callable[[Place, Node], str]


class PanicCase(NamedTuple):
    """``strike`` makes the armed node come by the place, and says what its client was told."""

    place: str
    kind: str
    ends: bool
    strike: Strike
    on_follower: bool = False
    told: str | None = None


class Measured(NamedTuple):
    told: str
    #: From the moment of the request that struck until the next write was acknowledged.
    ms: float


def _write(place: Place, node: Node) -> str:
    return place.write(node)


def _write_in_transaction(_: Place, node: Node) -> str:
    with BoltConnection(node.bolt, timeout_s=30) as connection:
        connection.begin()
        try:
            connection.run("CREATE (:N {i: -1})")
        except BoltFailure as failure:
            connection.reset()
            return failure.code
        connection.commit()
    return ANSWERED


def _long_write(place: Place, node: Node) -> str:
    return place.write(node, "UNWIND range(1, 1000000) AS x WITH sum(x) AS sum CREATE (:N {i: $i})")


def _new_text(place: Place, node: Node) -> str:
    return place.write(node, f"CREATE (:N {{i: $i, new{next(place.numbers)}: 1}})")


def _command(place: Place, node: Node) -> str:
    return place.run(node, "CREATE OR REPLACE ROLE struck", "w")


def _read(place: Place, node: Node) -> str:
    return place.run(node, "MATCH (n:N) RETURN count(n)")


def _long_read(place: Place, node: Node) -> str:
    return place.run(node, "UNWIND range(1, 1000000) AS x RETURN sum(x)")


def _page(_: Place, node: Node) -> str:
    code, _text = Admin(node.http).get("/status")
    return f"HTTP {code}"


def _wait(place: Place, node: Node) -> str:
    """Nobody asks for it: it comes by itself, or with the writes of others."""

    def struck() -> bool:
        if node.alive:
            place.write(node)
        return not node.alive or panics(node) > place.panics_before

    wait_until("the planted panic", struck, 30)
    return "nothing"


CASES = (
    PanicCase("write", "a write, where it is computed", False, _write, told=UNKNOWN_ERROR),
    PanicCase(
        "write",
        "a write of an explicit transaction",
        False,
        _write_in_transaction,
        told=UNKNOWN_ERROR,
    ),
    PanicCase("write_on_pool", "a long write", False, _long_write, told=UNKNOWN_ERROR),
    PanicCase("writer", "the writer, before it proposes", False, _write, told=ANSWERED),
    PanicCase(
        "writer_proposed", "the writer, after it has proposed", False, _write, told=COMMIT_FAILED
    ),
    PanicCase("read", "a short read", False, _read, told=UNKNOWN_ERROR),
    PanicCase("read_on_pool", "a long read", False, _long_read, told=UNKNOWN_ERROR),
    PanicCase("planner", "the planner", False, _new_text, told=UNKNOWN_ERROR),
    PanicCase("plan", "reading a plan", False, _new_text, told=UNKNOWN_ERROR),
    PanicCase("session", "a session", False, _read, told=UNKNOWN_ERROR),
    PanicCase("connection", "a connection", False, _read, told="a connection that closes"),
    PanicCase("http", "an HTTP request", False, _page, told="HTTP 500"),
    PanicCase("forward", "forwarding to the leader", False, _write, True, COMMIT_FAILED),
    PanicCase("peer_answer", "answering another member", False, _wait, True),
    PanicCase("peer_connection", "a connection to another member", False, _wait),
    PanicCase("snapshot_build", "building a snapshot", False, _wait),
    PanicCase("apply", "applying, on the leader", False, _write),
    PanicCase("apply", "applying, on a follower", False, _wait, True),
    PanicCase("apply", "applying to `system`", True, _command),
    PanicCase("log", "the log's writer", True, _write),
    PanicCase("watcher", "watching over consensus", True, _wait),
    PanicCase("consensus", "the core of consensus", True, _write),
    PanicCase("replication", "sending entries to a follower", True, _write),
)
#: They need another member.
NOT_ALONE = {"forward", "peer_answer", "peer_connection", "replication"}


def cases(size: int) -> list[PanicCase]:
    """Those that can happen in a cluster of this size."""
    return [c for c in CASES if size > 1 or (c.place not in NOT_ALONE and not c.on_follower)]


def plant(node: Node, place: str) -> int:
    """Have ``node`` panic once when it comes by ``place``; the HTTP status, 404 where that is not allowed."""
    host, port = node.http.rsplit(":", 1)
    connection = http.client.HTTPConnection(host, int(port), timeout=10)
    try:
        connection.request("POST", f"/failpoints/{place}", headers={"X-Samyama-Request": "1"})
        return connection.getresponse().status
    finally:
        connection.close()


def panics(node: Node) -> int:
    """Over all lives of the node. Read from its log: a page may be what panics."""
    return len(set(re.findall(r"(panic-[0-9a-f]+-\d+): thread .* panicked at", node.log_text())))


def measure(place: Place, case: PanicCase) -> Measured:
    """Plant one panic and see the cluster through it."""
    leader = place.cluster.leader()
    node = place.cluster.followers()[0] if case.on_follower else leader
    before = place.panics_before = panics(node)
    assert plant(node, case.place) == 200, case.place
    began = time.monotonic()
    told = case.strike(place, node)
    wait_until("a write", place.write_anywhere, 60, interval_s=0.001)
    took_ms = (time.monotonic() - began) * 1000
    if case.ends and len(place.cluster.nodes) > 1:
        wait_until("the node to end", lambda: not node.alive, 20)
        assert node.exit_code == Exit.BUG, f"{node.exit_code}: {node.log_tail()}"
    wait_until("the panic in the log", lambda: panics(node) > before)
    assert panics(node) == before + 1, f"{case.kind}: {node.log_tail()}"
    assert "injected by a test" in node.log_text()
    if not case.ends:
        assert node.alive, node.log_tail()
        assert node.metrics()["samyama_panics_total"] > 0
        if case.place == "apply":
            node.wait_ready(60)  # The copy is quarantined until it has been opened again.
        assert Admin(node.http).get("/health/ready")[0] == 200
    place.check_all()
    return Measured(told, took_ms)


def start(size: int) -> Cluster:
    """A cluster in which panics can be planted."""
    cluster = Cluster(size, settings=SETTINGS)
    for node in cluster:
        node.environment["SAMYAMA_FAILPOINTS"] = ""
    return cluster


@click.command(help=__doc__)
def main() -> None:
    measured: dict[tuple[str, int], Measured] = {}
    for size in (1, 3):
        with start(size) as cluster:
            place = Place(cluster)
            for case in cases(size):
                measured[case.kind, size] = measure(place, case)
                print(f"{size} {case.kind}: {measured[case.kind, size]}", file=sys.stderr)
    print("| a panic in | the node | its client is told | writes go on: 1 node | 3 nodes |")
    print("|---|---|---|---|---|")
    for case in CASES:
        one, three = (measured.get((case.kind, size)) for size in (1, 3))
        told = " or ".join(
            sorted({f"`{m.told}`" if "." in m.told else m.told for m in (one, three) if m})
        )
        times = " | ".join("" if m is None else f"{m.ms:.0f} ms" for m in (one, three))
        print(f"| {case.kind} | {'ends' if case.ends else 'goes on'} | {told} | {times} |")


if __name__ == "__main__":
    main()
