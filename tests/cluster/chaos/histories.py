"""Records and checks short histories under faults.

    python -m tests.cluster.chaos.histories --count 20 --classes kills,pauses,partitions --seed 0

Clients read and write for a few seconds (:mod:`tests.cluster.chaos.registers`) while a nemesis injects faults. After
healing, every register and counter is read on every node, all graphs must be equal, and the history is checked:
registers and counters are linearizable per key, bookmark reads are at least as recent as their bookmark, stale reads
on one connection are monotonic, and no rejected write is visible. A history with too few operations or an
ineffective fault is invalid. A history with a violation is saved to ``target/chaos``.
"""

import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import click
import msgspec
from rich.console import Console
from tests.cluster.chaos.registers import (
    SETUP,
    RegisterOperation,
    RegisterSpecification,
    setup_parameters,
)
from tests.cluster.retries import run_with_retries
from tests.support.paths import ROOT
from tests.support.reports import write_report

from samyama.testing import Cluster, Worker
from samyama.testing.bolt import BoltConnection
from samyama.testing.checkers import (
    BookmarkRead,
    Observation,
    Operation,
    check_bookmarks,
    check_counter,
    check_monotonic_reads,
    check_register,
)
from samyama.testing.faults import FAULT_FACTORIES, FaultRecord, Nemesis

__all__ = ["HistoryReport", "check_history", "record_history", "run_history", "settings_for"]

BEFORE = 300
FAILURES_DIRECTORY = ROOT / "target/chaos"


def settings_for(seed: int) -> dict[str, dict[str, Any]]:
    """Return settings for no snapshots, occasional ones, or so many that a lagging node must install one."""
    entries, segment_bytes = ((1_000_000, 64 << 20), (200, 1 << 20), (50, 64 << 10))[seed % 3]
    return {
        "raft": {"snapshot_log_entries": entries, "snapshot_log_percent": 0},
        "storage": {"segment_bytes": segment_bytes},
    }


@dataclass(slots=True)
class HistoryReport:
    """The result of checking a history. It passed if ``violations`` is empty."""

    name: str
    seed: int
    seconds: float
    operations: int
    keys: int
    faults: list[FaultRecord]
    #: Client errors, counted by code.
    errors: dict[str, int]
    unknown: int
    check_s: float = 0.0
    violations: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        faults = ", ".join(
            f"{injected.name} {injected.ended - injected.began:.1f} s" for injected in self.faults
        )
        return (
            f"{self.name}: {self.operations} operations on {self.keys} keys in {self.seconds:.1f} s, "
            f"{self.unknown} of unknown outcome, checked in {self.check_s:.1f} s; {faults}"
        )


def run_history(
    cluster: Cluster,
    number: int,
    classes: Sequence[str],
    seed: int,
    faults: int = 2,
    databases: int = 1,
) -> HistoryReport:
    """Record and check history ``number`` on this cluster.

    Raises: IneffectiveFault: no fault happened. Timeout: the cluster did not recover. AssertionError: graphs differ.
    """
    names = ["neo4j", *(f"chaos-{i}" for i in range(1, databases))]
    records, injected, seconds = record_history(
        cluster, number, seed, names, lambda nemesis: nemesis.run(classes, faults)
    )
    report = check_history(f"{'+'.join(classes)} seed {seed}", seed, records, injected, seconds)
    if report.violations:
        FAILURES_DIRECTORY.mkdir(parents=True, exist_ok=True)
        path = FAILURES_DIRECTORY / f"history-{'-'.join(classes)}-{seed}.json"
        path.write_bytes(msgspec.json.encode({"verdict": asdict(report), "records": records}))
        report.violations.append(f"the record is in {path}")
    return report


def record_history(
    cluster: Cluster,
    number: int,
    seed: int,
    databases: list[str],
    inject_faults: Callable[[Nemesis], object],
) -> tuple[list[RegisterOperation], list[FaultRecord], float]:
    """Returns: the client operations, the injected faults, and the duration in seconds."""
    parameters = setup_parameters(number, counters=max(2, len(databases)))
    with cluster.driver() as driver:
        for name in databases:
            if name != "neo4j":
                driver.execute_query(f"CREATE DATABASE `{name}` IF NOT EXISTS WAIT")
            for statement in SETUP:
                driver.execute_query(statement, parameters, database_=name)
    # A stale read on a follower must find its counter.
    cluster.wait_converged()
    counters = list(range(parameters["counter_from"], parameters["counter_to"] + 1))
    specification = RegisterSpecification(
        seed=seed,
        addresses={str(node.id): node.bolt for node in cluster},
        key_from=parameters["key_from"],
        key_to=parameters["key_to"],
        counters=counters,
        databases=tuple(databases),
    )
    nemesis = Nemesis(cluster, seed)
    started = time.monotonic()
    with Worker("tests.cluster.chaos.registers", msgspec.to_builtins(specification)) as clients:
        clients.wait_for("completed", more=BEFORE)
        inject_faults(nemesis)
        clients.wait_for("completed", more=BEFORE)
        records = msgspec.convert(clients.stop(), list[RegisterOperation])
    seconds = time.monotonic() - started
    nemesis.settle()
    return records + _read_everywhere(cluster, specification), nemesis.history, seconds


def _read_everywhere(cluster: Cluster, spec: RegisterSpecification) -> list[RegisterOperation]:
    """Read every register and counter linearizably on every node, to expose any lost write."""
    records = []
    queries = {
        "read": ("MATCH (k:K) WHERE $from <= k.id <= $to RETURN k.id, k.v", spec.key_from, spec.key_to),
        "get": ("MATCH (k:C) WHERE $from <= k.id <= $to RETURN k.id, k.n", spec.counters[0], spec.counters[-1]),
    }  # fmt: skip
    reads = [(db, kind, *query) for db in spec.databases for kind, query in queries.items()]
    for node in cluster:
        with BoltConnection(node.bolt) as connection:
            for db, kind, query, first, last in reads:
                called_ns = time.monotonic_ns()
                bounds = {"from": first, "to": last}
                rows = run_with_retries(connection, query, bounds, mode="r", db=db).rows
                returned_ns = time.monotonic_ns()
                keys = {spec.locate(key, first): key for key in range(first, last + 1)}
                records += [
                    RegisterOperation(
                        kind, keys[db, id], value, f"end-{node.id}", node.id, 1,
                        called_ns, returned_ns, "acknowledged", "",
                    )
                    for id, value in rows
                    if (db, id) in keys
                ]  # fmt: skip
    return records


def check_history(
    name: str,
    seed: int,
    records: list[RegisterOperation],
    injected: list[FaultRecord],
    seconds: float,
) -> HistoryReport:
    """Run every checker on the history."""
    used = {record.key for record in records if record.kind == "write"}
    registers = [
        operation
        for record in records
        if record.kind in ("read", "write", "cas") and record.key in used
        if (operation := _operation(record)) is not None
    ]
    counters = [
        operation
        for record in records
        if record.kind in ("add", "get")
        if (operation := _operation(record)) is not None
    ]
    report = HistoryReport(
        name, seed, seconds,
        operations=sum(1 for record in records if not record.client.startswith("end-")),
        keys=len(used),
        faults=injected,
        errors=dict(Counter(record.code for record in records if record.code)),
        unknown=sum(1 for op in registers + counters if op.returned is None),
    )  # fmt: skip
    started = time.monotonic()
    report.violations += map(str, check_register(registers, initial=0))
    report.violations += map(str, check_counter(counters))
    completed = [record for record in records if record.outcome == "acknowledged"]
    report.violations += [
        f"read of node {read.node} with a bookmark of {read.at_least} saw {read.value}"
        for read in check_bookmarks(
            BookmarkRead(record.value[0], record.value[1], record.node, record.called_ns / 1e9)
            for record in completed
            if record.kind == "bookmark"
        )
    ]
    report.violations += [
        f"stale reads of {later.observer} went back from {earlier.value} to {later.value}"
        for earlier, later in check_monotonic_reads(
            Observation(
                (record.client, record.connection, record.key), record.value, record.called_ns / 1e9
            )
            for record in completed
            if record.kind == "stale"
        )
    ]
    report.check_s = time.monotonic() - started
    return report


def _operation(record: RegisterOperation) -> Operation | None:
    """Return None for an operation that definitely had no effect or observed nothing."""
    kind = "read" if record.kind == "get" else record.kind
    value = tuple(record.value) if isinstance(record.value, list) else record.value
    if record.outcome == "rejected" or (record.outcome == "unknown" and kind == "read"):
        return None
    returned = record.returned_ns / 1e9 if record.outcome == "acknowledged" else None
    return Operation(record.key, kind, value, record.called_ns / 1e9, returned)  # type: ignore[arg-type]


@click.command()
@click.option("--count", "--histories", default=20, show_default=True)
@click.option("--nodes", default=3, show_default=True)
@click.option(
    "--classes", default=",".join(FAULT_FACTORIES), show_default=True, help="Fault classes to use."
)
@click.option("--faults", default=2, show_default=True, help="Faults per history.")
@click.option("--seed", default=0, show_default=True, help="Seed of the first history.")
@click.option("--databases", default=1, show_default=True, help="Number of databases.")
@click.option(
    "--snapshots", default=2, show_default=True, help="0 never, 1 occasionally, 2 constantly."
)
@click.option("--json", "path", type=click.Path(path_type=Path), help="JSON report file.")
def main(
    count: int,
    nodes: int,
    classes: str,
    faults: int,
    seed: int,
    databases: int,
    snapshots: int,
    path: Path | None,
) -> None:
    """Record and check histories under faults. Exits with 1 on a violation."""
    console = Console()
    reports: list[HistoryReport] = []
    with Cluster(nodes, links=True, seed=seed, settings=settings_for(snapshots)) as cluster:
        for number in range(count):
            report = run_history(
                cluster, number, classes.split(","), seed + number, faults, databases
            )
            reports.append(report)
            console.print(f"{number + 1:>4} {report}", highlight=False)
            for line in report.violations:
                console.print(f"     [red]BROKEN[/red] {line}", highlight=False)
    errors = sum((Counter(report.errors) for report in reports), Counter())
    injected = Counter(fault.name for report in reports for fault in report.faults)
    console.print(
        f"{len(reports)} histories, {sum(v.operations for v in reports)} operations, "
        f"{sum(v.unknown for v in reports)} of unknown outcome; broken: {sum(bool(v.violations) for v in reports)}"
    )
    console.print(f"faults: {dict(injected)}", highlight=False)
    console.print(f"errors: {dict(errors)}", highlight=False)
    if path is not None:
        write_report(path, reports)
    sys.exit(any(report.violations for report in reports))


if __name__ == "__main__":
    main()
