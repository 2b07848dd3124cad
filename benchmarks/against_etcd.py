"""Compares three-node clusters of Samyama and etcd, with every write durable on a majority.

``make bench NAME=etcd`` runs it. It builds etcd and a load generator from ``benchmarks/etcd``, starts both clusters,
and sends them the same loads alternately, so that machine noise affects both equally. A write stores a value of 200
bytes under a new key; a read is linearizable and returns one value. Both load generators connect to the leader.

It also compares the measured latencies and rates with the original design targets. Stale reads go to all nodes.
"""

import argparse
import json
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import msgspec
from rich.console import Console
from rich.table import Table

from samyama._ops.load_generator import (
    Generator,
    Load,
    Random,
    Report,
    Sequence,
    TextBytes,
    run_load,
)
from samyama.testing import Cluster, wait_until
from samyama.testing.ports import PortBlock
from samyama.testing.reaper import Reaper

SOURCES = Path(__file__).parent / "etcd"
PROGRAMS = Path(__file__).parents[1] / "target" / "etcd"
VALUE_BYTES = 200
#: The number of keys that are read.
KEYS = 10_000
READ = "MATCH (n:Key {id: $id}) RETURN n.value"
WRITE = "CREATE (:Key {id: $id, value: $value})"
#: One-way delay between data centres in the original design: a round trip takes 10 ms.
DATACENTER_DELAY_MS = 5.0


class Workload(msgspec.Struct, frozen=True):
    """A workload, and its target throughput relative to etcd."""

    operation: str
    connections: int
    depth: int
    goal: float
    #: Samyama's read consistency. etcd's reads are always linearizable.
    read_level: str = "linearizable"


WORKLOADS = [
    Workload("put", 1, 1, 2.2),
    Workload("put", 64, 1, 6),
    Workload("put", 64, 16, 12),
    Workload("get", 1, 1, 3),
    Workload("get", 64, 1, 10),
    Workload("get", 64, 16, 10),
    Workload("get", 1, 1, 3, "lease"),
    Workload("get", 64, 1, 10, "lease"),
    Workload("get", 64, 16, 10, "lease"),
]


class Rate(msgspec.Struct, frozen=True):
    """The result of one run."""

    per_s: float
    p50_us: float
    p99_us: float


# ------------------------------------------------------------------------------------------------------------ etcd


class Etcd:
    """Three etcd processes on loopback. Use it as a context manager."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._next_key = KEYS + 10_000

    def __enter__(self) -> Etcd:
        self._ports, self._reaper = PortBlock(6), Reaper()
        clients, peers = self._ports.ports[:3], self._ports.ports[3:]
        members = ",".join(f"n{i}=http://127.0.0.1:{port}" for i, port in enumerate(peers))
        self._processes = []
        for i, (client, peer) in enumerate(zip(clients, peers, strict=True)):
            directory = self.directory / f"etcd-{i}"
            options = {
                "name": f"n{i}",
                "data-dir": str(directory),
                "listen-client-urls": f"http://127.0.0.1:{client}",
                "advertise-client-urls": f"http://127.0.0.1:{client}",
                "listen-peer-urls": f"http://127.0.0.1:{peer}",
                "initial-advertise-peer-urls": f"http://127.0.0.1:{peer}",
                "initial-cluster": members,
                "log-level": "error",
                "quota-backend-bytes": str(8 << 30),
            }
            directory.mkdir(parents=True, exist_ok=True)
            arguments = [f"--{name}={value}" for name, value in options.items()]
            with (directory / "output").open("w") as output:
                process = subprocess.Popen(
                    [PROGRAMS / "server", *arguments], stdout=output, stderr=output
                )
            self._reaper.watch(process.pid)
            self._processes.append(process)
        self.endpoint = f"127.0.0.1:{clients[0]}"
        wait_until("an etcd leader", lambda: self._find_leader(clients), 60)
        return self

    def _find_leader(self, clients: list[int]) -> bool:
        """Find the leader from the metrics."""
        for client in clients:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{client}/metrics") as response:
                    metrics = response.read().decode()
            except OSError:
                continue
            if "etcd_server_is_leader 1" in metrics:
                self.endpoint = f"127.0.0.1:{client}"
                return True
        return False

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        self._reaper.close()
        self._ports.close()

    def run(self, workload: Workload, duration_ms: int) -> Rate:
        """Run one load and return its rate."""
        command = [
            str(PROGRAMS / "load"),
            f"-endpoints={self.endpoint}",
            f"-operation={workload.operation}",
            f"-connections={workload.connections}",
            f"-depth={workload.depth}",
            f"-keys={KEYS}",
            f"-first-key={1 if workload.operation == 'fill' else self._next_key}",
            f"-value-bytes={VALUE_BYTES}",
            f"-duration={duration_ms}ms",
        ]
        text = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
        result = json.loads(text)
        if result["errors"]:
            raise RuntimeError(f"etcd failed {result['errors']} requests")
        if workload.operation == "put":
            # Skip the keys of the warm-up and of requests that were in flight at the end.
            self._next_key += 3 * result["operations"] + 100_000
        return Rate(result["per_s"], result["p50_us"], result["p99_us"])


# --------------------------------------------------------------------------------------------------------- Samyama


class Samyama:
    """The load generator for a running Samyama cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._next_id = KEYS
        self._run_once("CREATE CONSTRAINT FOR (n:Key) REQUIRE n.id IS UNIQUE", {})
        fill = f"UNWIND range(0, {KEYS - 1}) AS id CREATE (:Key {{id: id, value: $value}})"
        self._run_once(fill, {"value": TextBytes(VALUE_BYTES)})

    def _load(self, statement: str, parameters: dict[str, Generator]) -> Load:
        return Load(
            addresses=[self.cluster.leader().bolt], statement=statement, parameters=parameters
        )

    def _run_once(self, statement: str, parameters: dict[str, Generator]) -> None:
        load = self._load(statement, parameters)
        _run(msgspec.structs.replace(load, requests_max=1, warmup_ms=0, duration_ms=60_000))

    def run(self, workload: Workload, duration_ms: int) -> Rate:
        """Run one load and return its rate."""
        parameters: dict[str, Generator] = {"id": Random(0, KEYS)}
        if workload.operation == "put":
            parameters = {"id": Sequence(self._next_id), "value": TextBytes(VALUE_BYTES)}
        load = msgspec.structs.replace(
            self._load(WRITE if workload.operation == "put" else READ, parameters),
            connections=workload.connections,
            depth=workload.depth,
            duration_ms=duration_ms,
            read_level=workload.read_level,
        )
        if workload.read_level == "stale":
            load = msgspec.structs.replace(load, addresses=[node.bolt for node in self.cluster])
        report = _run(load)
        if workload.operation == "put":
            self._next_id += 3 * report.operations + 100_000
        return Rate(report.per_s, report.latency.p50_us, report.latency.p99_us)


def _run(load: Load) -> Report:
    report = run_load(load)
    if report.errors:
        raise RuntimeError(f"{load.statement}: {report.errors}")
    return report


# ------------------------------------------------------------------------------------------------------ comparisons


def compare(samyama: Samyama, etcd: Etcd, duration_ms: int, rounds: int) -> Iterator[list[str]]:
    """Yield a row for each load: both rates and latencies, the ratio of the rates, and its goal."""
    etcd.run(Workload("fill", 64, 16, 0), 600_000)
    for workload in WORKLOADS:
        pairs = [
            (samyama.run(workload, duration_ms), etcd.run(workload, duration_ms))
            for _ in range(rounds)
        ]
        ours, theirs = (_median(runs) for runs in zip(*pairs, strict=True))
        ratio = statistics.median(our_run.per_s / their_run.per_s for our_run, their_run in pairs)
        name = "writes" if workload.operation == "put" else f"{workload.read_level} reads"
        yield [
            f"{name}, {workload.connections} × {workload.depth}",
            f"{ours.per_s:,.0f}",
            f"{theirs.per_s:,.0f}",
            f"{ours.p50_us / 1000:.2f} / {ours.p99_us / 1000:.2f}",
            f"{theirs.p50_us / 1000:.2f} / {theirs.p99_us / 1000:.2f}",
            f"{ratio:.1f}",
            f"{workload.goal:g}",
        ]


def _median(rates: tuple[Rate, ...]) -> Rate:
    return Rate(
        *(
            statistics.median(getattr(rate, field) for rate in rates)
            for field in Rate.__struct_fields__
        )
    )


def design_targets(
    single: Samyama, three: Samyama, remote: Samyama, duration_ms: int
) -> Iterator[list[str]]:
    """Yield a row for each original design target, with its measurement.

    The targets are write latencies (P50 and P99), and reads and writes per second.
    """

    def latency(samyama: Samyama) -> str:
        rate = samyama.run(Workload("put", 1, 1, 0), duration_ms)
        return f"{rate.p50_us / 1000:.2f} / {rate.p99_us / 1000:.2f} ms"

    def throughput(samyama: Samyama, read_level: str = "linearizable") -> str:
        reads = samyama.run(Workload("get", 64, 16, 0, read_level), duration_ms)
        writes = samyama.run(Workload("put", 64, 16, 0), duration_ms)
        return f"{reads.per_s:,.0f} / {writes.per_s:,.0f}"

    yield ["one node: a write", "1.2 / 4.5 ms", latency(single)]
    yield ["three nodes: a write", "2.8 / 8.2 ms", latency(three)]
    pairs = [
        [cluster.run(WORKLOADS[0], duration_ms).p50_us for cluster in (single, three)]
        for _ in range(3)
    ]
    ratio = statistics.median(cluster_us / single_us for single_us, cluster_us in pairs)
    yield ["three nodes versus one: write P50", "1.5 times", f"{ratio:.1f} times"]
    yield ["two data centres: a write", "15 / 45 ms", latency(remote)]
    yield ["one node: reads / writes per second", "150,000 / 80,000", throughput(single)]
    yield ["three nodes: reads / writes per second", "50,000 / 25,000", throughput(three)]
    yield [
        "three nodes, stale reads: reads / writes per second",
        "450,000 / 25,000",
        throughput(three, "stale"),
    ]


def two_datacenters(cluster: Cluster) -> None:
    """Delay all messages between the data centres of the leader and the followers."""
    leader = cluster.leader().id
    for node in cluster:
        if node.id != leader:
            cluster.links.delay(leader, node.id, DATACENTER_DELAY_MS)
            cluster.links.delay(node.id, leader, DATACENTER_DELAY_MS)


def build() -> None:
    """Build etcd and its load generator from published modules."""
    if shutil.which("go") is None:
        sys.exit("bench-etcd: Go is needed to build etcd: https://go.dev/dl")
    PROGRAMS.mkdir(parents=True, exist_ok=True)
    command = ["go", "build", "-o", f"{PROGRAMS}/", "./server", "./load"]
    subprocess.run(command, cwd=SOURCES, check=True)


def _print(
    console: Console, title: str, columns: list[str], rows: Callable[[], Iterator[list[str]]]
) -> None:
    table = Table(title=title)
    for column in columns:
        table.add_column(column, justify="left" if column == columns[0] else "right")
    for row in rows():
        console.log(" ".join(row))
        table.add_row(*row)
    console.print(table)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--seconds", type=float, default=5.0, help="duration of each run")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each load")
    parser.add_argument("--only", choices=["etcd", "design"], help="one of the two tables")
    arguments = parser.parse_args()
    duration_ms = round(arguments.seconds * 1000)
    console = Console()
    start_s = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="samyama-etcd-") as name, ExitStack() as stack:
        directory = Path(name)
        three = Samyama(stack.enter_context(Cluster(3, directory=directory / "three")))
        if arguments.only != "design":
            console.log("building etcd")
            build()
            columns = "load|Samyama /s|etcd /s|Samyama P50 / P99 ms|etcd P50 / P99 ms|ratio|goal"
            with Etcd(directory) as etcd:
                _print(
                    console,
                    "Three nodes of Samyama and three of etcd",
                    columns.split("|"),
                    lambda: compare(three, etcd, duration_ms, arguments.rounds),
                )
        if arguments.only != "etcd":
            single = Samyama(stack.enter_context(Cluster(1, directory=directory / "one")))
            distant = Cluster(3, links=True, directory=directory / "two-centres")
            remote = Samyama(stack.enter_context(distant))
            two_datacenters(distant)
            _print(
                console,
                "Original design targets",
                ["", "target", "measured"],
                lambda: design_targets(single, three, remote, duration_ms),
            )
    console.log(f"took {time.monotonic() - start_s:.0f} s")


if __name__ == "__main__":
    main()
