"""Histories of multi-key transactions under faults, searched for cycles.

    python -m tests.cluster.transactions.cycles --count 10 --nodes 3 --seed 0

Clients append to lists and read them (:mod:`tests.cluster.transactions.appenders`) while a nemesis injects faults.
Then everything is healed, every list is read, all graphs must be equal, and the history is checked by
:func:`samyama.testing.checkers.check_list_append` for strict serializability.
"""

import sys
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field

import click
import msgspec
from rich.console import Console
from tests.cluster.chaos.histories import FAILURES_DIRECTORY
from tests.cluster.retries import run_with_retries
from tests.cluster.transactions.appenders import (
    FINAL_READ,
    SETUP,
    AppenderSpecification,
    AppendRecord,
)

from samyama._engine.config.schema import Limits
from samyama.testing import Cluster, Worker
from samyama.testing.bolt import BoltConnection
from samyama.testing.checkers import Anomaly, Transaction, check_list_append
from samyama.testing.faults import FaultRecord, Kill, Nemesis, Pause, pick_all

__all__ = ["CycleReport", "run_history"]

KEYS = 400


@dataclass(slots=True)
class CycleReport:
    name: str
    transactions: int
    outcomes: dict[str, int]
    codes: dict[str, int]
    faults: list[FaultRecord]
    check_s: float
    anomalies: list[Anomaly] = field(default_factory=list)

    def __str__(self) -> str:
        faults = ", ".join(
            f"{fault.name} {fault.ended - fault.began:.1f} s" for fault in self.faults
        )
        return (
            f"{self.name}: {self.transactions} transactions {self.outcomes}, checked in {self.check_s:.1f} s; "
            f"{faults or 'no faults'}; {self.codes}"
        )


def run_history(
    cluster: Cluster, number: int, shape: str, classes: Sequence[str], seed: int, faults: int = 2
) -> CycleReport:
    """Record and check a history. A single node is killed and paused: it has no followers and no links.

    Raises: IneffectiveFault, Timeout, AssertionError: as :func:`tests.cluster.chaos.histories.run_history`.
    """
    first, last = number * KEYS, (number + 1) * KEYS - 1
    with cluster.driver() as driver:
        for statement in SETUP:
            driver.execute_query(statement, {"first": first, "last": last})
    addresses = {str(node.id): node.bolt for node in cluster}
    is_single_node = len(cluster.nodes) == 1
    specification = AppenderSpecification(
        shape, seed, addresses, first, last, 8 if is_single_node else 3
    )
    nemesis = Nemesis(cluster, seed)
    with Worker(
        "tests.cluster.transactions.appenders", msgspec.to_builtins(specification)
    ) as clients:
        clients.wait_for("committed", more=150)
        if is_single_node and faults:
            for fault in (Kill(pick_all), Pause(pick_all)):
                nemesis.inject(fault, 0.5)
        elif faults:
            nemesis.run(classes, faults)
        clients.wait_for("committed", more=150)
        appended = msgspec.convert(clients.stop(), list[AppendRecord])
    nemesis.settle()
    history = [
        Transaction(
            position,
            tuple(record.operations),
            record.start_ns / 1e9,
            record.ended_ns / 1e9,
            record.outcome,
        )
        for position, record in enumerate(appended, 1)
    ]
    started = time.monotonic()
    anomalies = check_list_append(history, _final(cluster, specification))
    report = CycleReport(
        f"{shape} on {len(cluster.nodes)} nodes, seed {seed}",
        len(history),
        dict(Counter(record.outcome for record in appended)),
        dict(Counter(record.code for record in appended if record.code)),
        nemesis.history,
        time.monotonic() - started,
        anomalies,
    )
    if anomalies:
        FAILURES_DIRECTORY.mkdir(parents=True, exist_ok=True)
        path = FAILURES_DIRECTORY / f"appends-{shape}-{len(cluster.nodes)}-{seed}.json"
        path.write_bytes(msgspec.json.encode({"report": asdict(report), "history": appended}))
    return report


def _final(cluster: Cluster, spec: AppenderSpecification) -> dict[int, list[int]]:
    """Every list, read on every node; they must be the same."""
    by_node = []
    for node in cluster:
        with BoltConnection(node.bolt) as connection:
            bounds = {"first": spec.first, "last": spec.last}
            rows = run_with_retries(connection, FINAL_READ[spec.shape], bounds, mode="r").rows
            by_node.append({int(key): list(values) for key, values in rows})
    assert all(lists == by_node[0] for lists in by_node), "the nodes hold different lists"
    return by_node[0]


@click.command()
@click.option("--count", default=10, show_default=True)
@click.option("--nodes", default=3, show_default=True)
@click.option("--classes", default="kills,pauses,partitions,links", show_default=True)
@click.option("--faults", default=2, show_default=True)
@click.option("--seed", default=0, show_default=True)
@click.option("--read-set-entries-max", default=Limits().read_set_entries_max, show_default=True)
@click.option("--validation-log-bytes-max", default=Limits().validation_log_bytes_max)
def main(count: int, nodes: int, classes: str, faults: int, seed: int, **limits: int) -> None:
    """Record list-append histories under faults and search them for cycles. Exits with 1 if there is an anomaly."""
    console = Console()
    anomalies = 0
    with Cluster(nodes, links=nodes > 1, seed=seed, settings={"limits": limits}) as cluster:
        for number in range(count):
            shape = ("property", "chain")[number % 2]
            report = run_history(cluster, number, shape, classes.split(","), seed + number, faults)
            anomalies += len(report.anomalies)
            console.print(f"{number + 1:>4} {report}", highlight=False)
            for anomaly in report.anomalies[:5]:
                console.print(f"     [red]ANOMALY[/red] {anomaly}", highlight=False)
    console.print(f"{count} histories, {anomalies} anomalies")
    sys.exit(anomalies > 0)


if __name__ == "__main__":
    main()
