"""Repeatedly isolates the leader, checks the minority's responses, and measures the majority's recovery.

    python -m tests.cluster.chaos.partitions --count 20 --json partitions.json

In each round, clients write on both sides while all of the leader's links are blackholed. The old leader gets a
linearizable read and a stale read, the majority resumes service, and the links are healed. The old leader must not
acknowledge any write sent during the partition before it heals, each acknowledged write must exist once, and all
graphs must be equal.
"""

import itertools
import statistics
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import click
import msgspec
from rich.console import Console
from tests.cluster.chaos.writers import LightClients, Write, WriterSpecification
from tests.support.reports import write_report

from samyama.testing import Cluster, Node, Worker
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.checkers import SerialsReport, check_serials

__all__ = [
    "READ_TIMEOUT_MS",
    "PartitionResult",
    "PartitionReport",
    "campaign",
    "compare",
    "writers_of",
]

#: A shorter timeout than the default, for linearizable reads in the minority.
READ_TIMEOUT_MS = 1_500


@dataclass(frozen=True, slots=True)
class PartitionResult:
    """One partition, as seen by its clients. Times in milliseconds."""

    node: int
    #: The longest gap in acknowledgements on the majority side: for clients that switch nodes after 300 ms, and for
    #: clients that keep waiting for their in-flight request.
    gap_ms: float
    waiting_gap_ms: float
    #: Writes sent to the minority during the partition and acknowledged before healing: must be none.
    minority_acknowledged: int
    #: How long a linearizable read waited in the minority before it was rejected, and the error code.
    read_rejected_ms: float
    read_code: str
    #: From healing to equal graphs.
    healed_ms: float


@dataclass(slots=True)
class PartitionReport:
    nodes: int
    partitions: list[PartitionResult] = field(default_factory=list)
    serials: SerialsReport | None = None


def campaign(*, nodes: int = 3, count: int = 3, seed: int = 0, log: Any = print) -> PartitionReport:
    """Run the partition campaign. Raises: AssertionError: a guarantee was violated."""
    report = PartitionReport(nodes)
    writes: list[Write] = []
    settings = {"reads": {"timeout_ms": READ_TIMEOUT_MS}}
    with Cluster(nodes, links=True, seed=seed, settings=settings) as cluster:
        for number in range(1, count + 1):
            partition, seen = _run_partition(
                cluster, max((write.serial for write in writes), default=0)
            )
            report.partitions.append(partition)
            writes += seen
            log(
                f"{number:>3} of {count}: node {partition.node} isolated, recovered after {partition.gap_ms:.0f} ms"
            )
        report.serials = compare(cluster, writes)
        assert not cluster.panics(), cluster.panics()
    assert report.serials.passed, f"a guarantee was violated: {report.serials}"
    assert not any(partition.minority_acknowledged for partition in report.partitions), (
        report.partitions
    )
    return report


def writers_of(groups: dict[str, list[Node]], first_serial: int = 1, count: int = 3) -> Worker:
    """Light clients, ``count`` for each group of nodes; the *switching* group times out after 300 ms."""
    settings: dict[str, Any] = {
        name: LightClients(
            [node.bolt for node in nodes], count, timeout_ms=300 if name == "switching" else 15_000
        )
        for name, nodes in groups.items()
    }
    return Worker(
        "tests.cluster.chaos.writers",
        msgspec.to_builtins(WriterSpecification(settings, first_serial)),
    )


def _run_partition(cluster: Cluster, last_serial: int) -> tuple[PartitionResult, list[Write]]:
    old = cluster.leader()
    others = [node for node in cluster if node is not old]
    groups = {"minority": [old], "waiting": others, "switching": others}
    with writers_of(groups, last_serial + 1) as writers:
        writers.wait_for("acknowledged", more=300)
        before_ns = time.monotonic_ns()
        cluster.isolate(old.id)
        partition_ns = time.monotonic_ns()
        code, rejected_ms = _rejected_read(old)
        _stale_read(old)
        new = cluster.wait_for_leader(other_than=old.id)
        with BoltConnection(new.bolt) as majority_client:
            majority_client.run("CREATE (:Proof {of: 'the majority'})")
        writers.wait_for("acknowledged", more=300)
        blocked = sum(counts.held for counts in cluster.links.counts().values())
        heal_ns = time.monotonic_ns()
        cluster.heal()
        writers.wait_for("acknowledged", more=300)
        writes = msgspec.convert(writers.stop()["writes"], list[Write])
    cluster.wait_converged()
    assert blocked > 0, "no traffic was blocked, so there was no partition"
    acknowledged = [write for write in writes if write.outcome == "acknowledged"]
    partition = PartitionResult(
        node=old.id,
        gap_ms=_gap_ms([w for w in acknowledged if w.group == "switching"], before_ns, heal_ns),
        waiting_gap_ms=_gap_ms(
            [w for w in acknowledged if w.group == "waiting"], before_ns, heal_ns
        ),
        minority_acknowledged=sum(
            1
            for write in acknowledged
            if write.group == "minority"
            and partition_ns < write.called_ns
            and write.returned_ns < heal_ns
        ),
        read_rejected_ms=rejected_ms,
        read_code=code,
        healed_ms=(time.monotonic_ns() - heal_ns) / 1e6,
    )
    return partition, writes


def _rejected_read(node: Node) -> tuple[str, float]:
    """A linearizable read in the minority: it must fail, and in bounded time."""
    with BoltConnection(node.bolt, timeout_s=30.0) as connection:
        started = time.monotonic()
        try:
            seen = connection.run("MATCH (w:W) RETURN count(w)", mode="r").value
        except BoltFailure as error:
            return error.code, 1000 * (time.monotonic() - started)
        raise AssertionError(f"isolated node {node.id} served a linearizable read: {seen}")


def _stale_read(node: Node) -> int:
    with BoltConnection(node.bolt) as connection:
        stale = {"samyama.read": "stale"}
        return int(connection.run("MATCH (w:W) RETURN count(w)", mode="r", tx_metadata=stale).value)


def _gap_ms(acknowledged: list[Write], begin_ns: int, end_ns: int) -> float:
    timestamps = sorted(write.returned_ns for write in acknowledged)
    gaps = [
        later - earlier
        for earlier, later in itertools.pairwise(timestamps)
        if later >= begin_ns and earlier <= end_ns
    ]
    return max(gaps, default=float("inf")) / 1e6


def compare(cluster: Cluster, writes: list[Write]) -> SerialsReport:
    """Check that all nodes hold the same serials, and that these match the clients' outcomes."""
    by_node: dict[int, list[int]] = {}
    for node in cluster:
        with BoltConnection(node.bolt) as connection:
            rows = connection.run("MATCH (w:W) RETURN w.serial", mode="r").rows
            by_node[node.id] = sorted(row[0] for row in rows)
    first = next(iter(by_node.values()))
    assert all(serials == first for serials in by_node.values()), "the nodes hold different serials"

    def serials_with(status: str) -> list[int]:
        return [write.serial for write in writes if write.outcome == status]

    return check_serials(
        first,
        acknowledged=serials_with("acknowledged"),
        unknown=serials_with("unknown"),
        rejected=serials_with("rejected"),
    )


@click.command()
@click.option("--nodes", default=3, show_default=True)
@click.option("--count", default=20, show_default=True)
@click.option("--seed", default=0, show_default=True)
@click.option("--json", "path", type=click.Path(path_type=Path), help="JSON report file.")
def main(nodes: int, count: int, seed: int, path: Path | None) -> None:
    """Repeatedly isolate the leader, measure recovery, and check that the minority acknowledges nothing."""
    console = Console()
    report = campaign(nodes=nodes, count=count, seed=seed, log=Console(stderr=True).print)
    gaps = sorted(partition.gap_ms for partition in report.partitions)
    waiting_gaps = sorted(partition.waiting_gap_ms for partition in report.partitions)
    reads = sorted(partition.read_rejected_ms for partition in report.partitions)
    serials = report.serials
    assert serials is not None, "the comparison has not run"
    console.print(
        f"{nodes} nodes, leader isolated {count} times: the majority recovered after "
        f"{statistics.median(gaps):.0f} ms (median), {gaps[-1]:.0f} ms (worst); with a pending "
        f"request, {statistics.median(waiting_gaps):.0f} and {waiting_gaps[-1]:.0f} ms."
    )
    console.print(
        f"The minority acknowledged no write. Its linearizable reads failed after {reads[-1]:.0f} ms at most "
        f"(the limit is {READ_TIMEOUT_MS} ms), its stale reads worked."
    )
    console.print(
        f"{serials.acknowledged} writes acknowledged, lost {len(serials.lost)}, duplicated {len(serials.duplicated)}; "
        f"{serials.unknown} of unknown outcome. All graphs converged after each partition."
    )
    if path is not None:
        write_report(path, report)


if __name__ == "__main__":
    main()
