"""Injects a panic into each kind of thread, and measures the client's outcome and the recovery time.

    python -m tests.cluster.basics.panics

injects each on one node and on three, and prints the outcomes and recovery times. A node that exits is restarted
immediately. ``make verify`` runs most of them (``test_panics.py``).
"""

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

__all__ = ["CASES", "SETTINGS", "Measurement", "PanicCase", "PanicCluster"]

#: So that a few writes lead to a snapshot.
SETTINGS = {"raft": {"snapshot_log_entries": 40}}
SUCCEEDED = "a result"
UNKNOWN_ERROR = "Neo.DatabaseError.General.UnknownError"
COMMIT_FAILED = "Neo.DatabaseError.Transaction.TransactionCommitFailed"


class PanicCluster(Numbers):
    """A cluster with panic injection enabled."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        #: The panic count of the target node before the next injection.
        self.panics_before = 0

    def write(self, node: Node, query: str = "CREATE (:N {i: $i})") -> str:
        """Write a new number through ``node`` and return the outcome."""
        number = next(self.numbers)
        try:
            with BoltConnection(node.bolt, timeout_s=30) as connection:
                connection.run(query, {"i": number})
        except BoltFailure as failure:
            if not is_unchanged(failure):
                self.unknown.add(number)
            return failure.code
        except ConnectionLost, OSError:
            self.unknown.add(number)
            return "a closed connection"
        self.acknowledged.add(number)
        return SUCCEEDED

    def run(self, node: Node, query: str, mode: str = "r") -> str:
        try:
            with BoltConnection(node.bolt, timeout_s=30) as connection:
                connection.run(query, mode=mode)
        except BoltFailure as failure:
            return failure.code
        except ConnectionLost, OSError:
            return "a closed connection"
        return SUCCEEDED

    def write_anywhere(self) -> bool:
        """Get one write acknowledged by any node, restarting nodes that have exited."""
        for node in self.cluster:
            if not node.alive:
                assert node.exit_code == Exit.BUG, f"{node.exit_code}: {node.log_tail()}"
                if len(self.cluster.nodes) > 1:
                    continue
                node.start()
                node.wait_ready(60)
            if self.write(node) == SUCCEEDED:
                return True
        return False

    def check_all(self) -> None:
        """Check that all nodes run, have converged, and hold every acknowledged write and no rejected one."""
        self.cluster.start()
        self.cluster.wait_converged()
        self.check(self.cluster.nodes[:1])


def is_unchanged(failure: BoltFailure) -> bool:
    """Return whether the error says that nothing was changed. It must also point to the log."""
    if failure.code != UNKNOWN_ERROR:
        return False
    assert re.search(r"It had no effect.* entry panic-[0-9a-f]+-\d+", str(failure)), failure
    return True


Trigger = Callable[[PanicCluster, Node], str]


class PanicCase(NamedTuple):
    """``trigger`` makes the armed node reach the panic site, and returns the client's outcome."""

    site: str
    kind: str
    exits: bool
    trigger: Trigger
    on_follower: bool = False
    outcome: str | None = None


class Measurement(NamedTuple):
    outcome: str
    #: The time from the triggering request to the next acknowledged write.
    ms: float


def _write(harness: PanicCluster, node: Node) -> str:
    return harness.write(node)


def _write_in_transaction(_: PanicCluster, node: Node) -> str:
    with BoltConnection(node.bolt, timeout_s=30) as connection:
        connection.begin()
        try:
            connection.run("CREATE (:N {i: -1})")
        except BoltFailure as failure:
            connection.reset()
            return failure.code
        connection.commit()
    return SUCCEEDED


def _long_write(harness: PanicCluster, node: Node) -> str:
    return harness.write(
        node, "UNWIND range(1, 1000000) AS x WITH sum(x) AS sum CREATE (:N {i: $i})"
    )


def _uncached_query(harness: PanicCluster, node: Node) -> str:
    return harness.write(node, f"CREATE (:N {{i: $i, new{next(harness.numbers)}: 1}})")


def _command(harness: PanicCluster, node: Node) -> str:
    return harness.run(node, "CREATE OR REPLACE ROLE probe", "w")


def _read(harness: PanicCluster, node: Node) -> str:
    return harness.run(node, "MATCH (n:N) RETURN count(n)")


def _long_read(harness: PanicCluster, node: Node) -> str:
    return harness.run(node, "UNWIND range(1, 1000000) AS x RETURN sum(x)")


def _get_status(_: PanicCluster, node: Node) -> str:
    code, _text = Admin(node.http).get("/status")
    return f"HTTP {code}"


def _wait(harness: PanicCluster, node: Node) -> str:
    """Wait for a panic that background work or other clients' writes trigger."""

    def triggered() -> bool:
        if node.alive:
            harness.write(node)
        return not node.alive or panics(node) > harness.panics_before

    wait_until("the injected panic", triggered, 30)
    return "nothing"


CASES = (
    PanicCase("write", "a write, where it is computed", False, _write, outcome=UNKNOWN_ERROR),
    PanicCase(
        "write",
        "a write of an explicit transaction",
        False,
        _write_in_transaction,
        outcome=UNKNOWN_ERROR,
    ),
    PanicCase("write_on_pool", "a long write", False, _long_write, outcome=UNKNOWN_ERROR),
    PanicCase("writer", "the writer, before it proposes", False, _write, outcome=SUCCEEDED),
    PanicCase(
        "writer_proposed", "the writer, after it has proposed", False, _write, outcome=COMMIT_FAILED
    ),
    PanicCase("read", "a short read", False, _read, outcome=UNKNOWN_ERROR),
    PanicCase("read_on_pool", "a long read", False, _long_read, outcome=UNKNOWN_ERROR),
    PanicCase("planner", "the planner", False, _uncached_query, outcome=UNKNOWN_ERROR),
    PanicCase("plan", "reading a plan", False, _uncached_query, outcome=UNKNOWN_ERROR),
    PanicCase("session", "a session", False, _read, outcome=UNKNOWN_ERROR),
    PanicCase("connection", "a connection", False, _read, outcome="a closed connection"),
    PanicCase("http", "an HTTP request", False, _get_status, outcome="HTTP 500"),
    PanicCase("forward", "forwarding to the leader", False, _write, True, COMMIT_FAILED),
    PanicCase("peer_response", "serving another member", False, _wait, True),
    PanicCase("peer_connection", "a connection to another member", False, _wait),
    PanicCase("snapshot_build", "building a snapshot", False, _wait),
    PanicCase("apply", "applying, on the leader", False, _write),
    PanicCase("apply", "applying, on a follower", False, _wait, True),
    PanicCase("apply", "applying to `system`", True, _command),
    PanicCase("log", "the log writer", True, _write),
    PanicCase("watcher", "the consensus monitor", True, _wait),
    PanicCase("consensus", "the consensus core", True, _write),
    PanicCase("replication", "sending entries to a follower", True, _write),
)
#: These cases need another member.
NEEDS_PEER = {"forward", "peer_response", "peer_connection", "replication"}


def cases(size: int) -> list[PanicCase]:
    """Return the cases that apply to a cluster of this size."""
    return [c for c in CASES if size > 1 or (c.site not in NEEDS_PEER and not c.on_follower)]


def inject(node: Node, site: str) -> int:
    """Make ``node`` panic once at the given site. Return the HTTP status, which is 404 if injection is disabled."""
    host, port = node.http.rsplit(":", 1)
    connection = http.client.HTTPConnection(host, int(port), timeout=10)
    try:
        connection.request("POST", f"/failpoints/{site}", headers={"X-Samyama-Request": "1"})
        return connection.getresponse().status
    finally:
        connection.close()


def panics(node: Node) -> int:
    """Count panics across restarts. Uses the log, because the HTTP handler may be what panics."""
    return len(set(re.findall(r"(panic-[0-9a-f]+-\d+): thread .* panicked at", node.log_text())))


def measure(harness: PanicCluster, case: PanicCase) -> Measurement:
    """Inject one panic and wait for recovery."""
    leader = harness.cluster.leader()
    node = harness.cluster.followers()[0] if case.on_follower else leader
    before = harness.panics_before = panics(node)
    assert inject(node, case.site) == 200, case.site
    started = time.monotonic()
    outcome = case.trigger(harness, node)
    wait_until("a write", harness.write_anywhere, 60, interval_s=0.001)
    elapsed_ms = (time.monotonic() - started) * 1000
    if case.exits and len(harness.cluster.nodes) > 1:
        wait_until("the node to exit", lambda: not node.alive, 20)
        assert node.exit_code == Exit.BUG, f"{node.exit_code}: {node.log_tail()}"
    wait_until("the panic in the log", lambda: panics(node) > before)
    assert panics(node) == before + 1, f"{case.kind}: {node.log_tail()}"
    assert "injected by a test" in node.log_text()
    if not case.exits:
        assert node.alive, node.log_tail()
        assert node.metrics()["samyama_panics_total"] > 0
        if case.site == "apply":
            node.wait_ready(60)  # The replica is quarantined until it is reopened.
        assert Admin(node.http).get("/health/ready")[0] == 200
    harness.check_all()
    return Measurement(outcome, elapsed_ms)


def start(size: int) -> Cluster:
    """Create a cluster with panic injection enabled."""
    cluster = Cluster(size, settings=SETTINGS)
    for node in cluster:
        node.environment["SAMYAMA_FAILPOINTS"] = ""
    return cluster


@click.command(help=__doc__)
def main() -> None:
    measured: dict[tuple[str, int], Measurement] = {}
    for size in (1, 3):
        with start(size) as cluster:
            harness = PanicCluster(cluster)
            for case in cases(size):
                measured[case.kind, size] = measure(harness, case)
                print(f"{size} {case.kind}: {measured[case.kind, size]}", file=sys.stderr)
    print("| panic in | node | client outcome | recovery: 1 node | 3 nodes |")
    print("|---|---|---|---|---|")
    for case in CASES:
        single, three = (measured.get((case.kind, size)) for size in (1, 3))
        outcome = " or ".join(
            sorted(
                {f"`{m.outcome}`" if "." in m.outcome else m.outcome for m in (single, three) if m}
            )
        )
        times = " | ".join("" if m is None else f"{m.ms:.0f} ms" for m in (single, three))
        print(f"| {case.kind} | {'exits' if case.exits else 'survives'} | {outcome} | {times} |")


if __name__ == "__main__":
    main()
