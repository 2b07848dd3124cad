"""Measures the effect of noisy neighbours: CPU-bound queries on every node, and clients that never read.

    python -m tests.cluster.chaos.neighbours

Light clients send small writes throughout. Neither disturbance may cause an election. Write latencies are printed
before and during each; nodes compete for CPU if the machine has fewer cores than nodes.
"""

import contextlib
import os
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import click
import msgspec
from rich.console import Console
from tests.cluster.chaos.partitions import writers_of
from tests.cluster.chaos.writers import Write
from tests.support.reports import write_report

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

__all__ = ["Impact", "measure", "stalled_clients", "slow_queries"]

#: 10^12 rows in constant memory, so the query times out on any machine.
SLOW = "UNWIND range(1, 1000000) AS a UNWIND range(1, 1000000) AS b WITH a * b AS c WHERE c < 0 RETURN count(c)"
ENDLESS = "UNWIND range(1, 10000) AS a UNWIND range(1, 10000) AS b RETURN a, b, 'a row that nobody reads' AS text"
#: A full socket buffer holds more than this, and an error response is shorter.
FULL_BYTES = 64 * 1024
CPU_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class Impact:
    """Latencies of small writes in milliseconds; terms and elections over all nodes."""

    name: str
    quiet_p50_ms: float
    quiet_p99_ms: float
    p50_ms: float
    p99_ms: float
    worst_ms: float
    writes: int
    term_before: int
    term_after: int
    elections: float
    #: Evidence that the disturbance took effect.
    evidence: str


def measure(
    cluster: Cluster, name: str, interference: contextlib.AbstractContextManager[list[str]]
) -> Impact:
    """Measure terms and write latencies before and during a disturbance."""
    cluster.wait_converged()
    term, elections = _term(cluster), _elections(cluster)
    with writers_of({name: cluster.nodes}) as writers:
        writers.wait_for("acknowledged", more=500)
        begin_ns = time.monotonic_ns()
        with interference as evidence:
            end_ns = time.monotonic_ns()
        writers.wait_for("acknowledged", more=1)
        writes = msgspec.convert(writers.stop()["writes"], list[Write])
    cluster.wait_converged()
    assert not cluster.panics(), cluster.panics()
    assert all(write.outcome == "acknowledged" for write in writes), "a small write was rejected"
    quiet = sorted(_latency_ms(write) for write in writes if write.returned_ns < begin_ns)
    noisy = sorted(_latency_ms(write) for write in writes if begin_ns <= write.called_ns < end_ns)
    assert evidence, f"the disturbance had no observable effect ({name})"
    return Impact(
        name,
        _quantile(quiet, 0.5), _quantile(quiet, 0.99), _quantile(noisy, 0.5), _quantile(noisy, 0.99), noisy[-1],
        len(noisy),
        term, _term(cluster), _elections(cluster) - elections, "; ".join(evidence),
    )  # fmt: skip


def _latency_ms(write: Write) -> float:
    return (write.returned_ns - write.called_ns) / 1e6


def _quantile(ordered: list[float], fraction: float) -> float:
    return ordered[min(len(ordered) - 1, int(fraction * len(ordered)))]


def _term(cluster: Cluster) -> int:
    """Return the sum of the terms of both Raft groups, which grows with each election."""
    return sum(max(s.term for s in cluster.statuses(name).values()) for name in ("system", "neo4j"))


def _elections(cluster: Cluster) -> float:
    tables = (node.metrics(name) for node in cluster for name in ("system", "neo4j"))
    return sum(table["samyama_raft_elections_started_total"] for table in tables)


def _cpu_s(node: Node) -> float:
    """CPU time of a node's process so far."""
    fields = Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def slow_queries(cluster: Cluster, cpu_seconds: float = CPU_SECONDS) -> Iterator[list[str]]:
    """Run a slow query on every node until each has used this much CPU time."""
    evidence: list[str] = []
    outcomes: list[str] = []
    connections = [BoltConnection(node.bolt) for node in cluster]

    def run_query(connection: BoltConnection) -> None:
        try:
            connection.run(SLOW, mode="r", tx_timeout=200_000)
            outcomes.append("it finished")
        except (BoltFailure, ConnectionLost) as error:
            outcomes.append(str(error))

    before = [_cpu_s(node) for node in cluster]
    threads = [
        threading.Thread(target=run_query, args=(connection,), daemon=True)
        for connection in connections
    ]
    for thread in threads:
        thread.start()

    def has_used_cpu() -> bool:
        assert not outcomes, f"a slow query finished early: {outcomes}"
        return all(
            _cpu_s(node) - begin >= cpu_seconds for node, begin in zip(cluster, before, strict=True)
        )

    wait_until(
        f"every node to spend {cpu_seconds:g} s of CPU time", has_used_cpu, 180.0, interval_s=0.1
    )
    evidence.append(
        ", ".join(
            f"node {node.id} spent {_cpu_s(node) - begin:.1f} s"
            for node, begin in zip(cluster, before, strict=True)
        )
    )
    yield evidence
    for connection in connections:
        connection.abort()
    for thread in threads:
        thread.join(20)
        assert not thread.is_alive(), "a query's client is still blocked"


@contextlib.contextmanager
def stalled_clients(
    cluster: Cluster, count: int = 20, duration_s: float = 4.0
) -> Iterator[list[str]]:
    """Open ``count`` connections that request a hundred million rows and read none."""
    evidence: list[str] = []
    nodes = list(cluster)
    with contextlib.ExitStack() as stack:
        connections = []
        for number in range(count):
            connection = stack.enter_context(BoltConnection(nodes[number % len(nodes)].bolt))
            connection.send((0x10, ENDLESS, {}, {"mode": "r"}), (0x3F, {"n": -1}))
            connections.append(connection)

        def stuck() -> bool:
            """Return whether every socket is full, so that the server has stopped sending."""
            first = [connection.waiting_bytes() for connection in connections]
            time.sleep(0.2)
            return min(first) > FULL_BYTES and first == [
                connection.waiting_bytes() for connection in connections
            ]

        wait_until("the server to have filled every socket", stuck, 60.0)
        time.sleep(duration_s)
        sizes = [connection.waiting_bytes() for connection in connections]
        evidence.append(f"{count} connections with {min(sizes)} to {max(sizes)} bytes unread")
        yield evidence


@click.command()
@click.option("--nodes", default=3, show_default=True)
@click.option("--json", "path", type=click.Path(path_type=Path), help="JSON report file.")
def main(nodes: int, path: Path | None) -> None:
    """Run CPU-bound queries and stalled clients, and print write latencies and election counts."""
    console = Console()
    impacts = []
    for name, make in (("slow queries", slow_queries), ("unread results", stalled_clients)):
        with Cluster(nodes) as cluster:
            impacts.append(measure(cluster, name, make(cluster)))
        result = impacts[-1]
        console.print(
            f"{result.name}: small writes p50 {result.quiet_p50_ms:.1f} -> {result.p50_ms:.1f} ms, "
            f"p99 {result.quiet_p99_ms:.1f} -> {result.p99_ms:.1f} ms, worst {result.worst_ms:.0f} ms "
            f"({result.writes} writes); sum of terms {result.term_before} -> {result.term_after}, elections started "
            f"{result.elections:.0f}. {result.evidence}",
            highlight=False,
        )
    if path is not None:
        write_report(path, impacts)


if __name__ == "__main__":
    main()
