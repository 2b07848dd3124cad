"""Measures the overhead of many databases on three nodes: when idle, under writes, and when a node dies."""

import os
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import click
from msgspec.structs import replace

from benchmarks.cpu import cpu_seconds
from samyama._ops.load_generator import Load, Sequence, run_load
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection

__all__ = ["measure_databases"]

WRITE = "CREATE (:Item {id: $id})"
CONNECTIONS = 64
#: In-flight requests per connection.
DEPTHS = (1, 16, 64, 256)
TIMEOUT_S = 120.0


class _Rate(NamedTuple):
    per_s: float
    #: The CPU time of a write on the busiest node. It limits the rate if each node has a dedicated machine.
    busiest_us: float


def measure_databases(
    cluster: Cluster, databases: int, written: int, duration_ms: int, rounds: int
) -> Iterator[str]:
    """Create the databases, and yield a line per measurement. One node is dead afterwards."""
    yield f"idle, neo4j alone: {_idle(cluster, duration_ms)}"
    names = [f"db{number}" for number in range(databases)]
    with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as connection:
        for name in names:
            connection.run(f"CREATE DATABASE {name} WAIT")
    _leaders(cluster, databases)
    wait_until("all databases to be idle", lambda: _are_idle(cluster, databases + 1), TIMEOUT_S)
    yield f"idle, {databases} databases more: {_idle(cluster, duration_ms)}"
    for depth in DEPTHS:
        pairs = []
        for _ in range(rounds):
            leaders = _leaders(cluster, databases)
            pairs.append([_rate(leaders, names[:n], depth, duration_ms) for n in (1, written)])
        to_one, to_many = (
            _Rate(*map(statistics.median, zip(*rates, strict=True)))
            for rates in zip(*pairs, strict=True)
        )
        ratio = statistics.median(many.per_s / max(1, single.per_s) for single, many in pairs)
        yield (
            f"writes, {CONNECTIONS} × {depth}: {to_one.per_s:,.0f}/s to one database, "
            f"{to_many.per_s:,.0f}/s to {written}, ratio {ratio:.2f} (goal 0.8); "
            f"the busiest node needs {to_one.busiest_us:.0f} and {to_many.busiest_us:.0f} µs per write"
        )
    times_s = _failover(cluster, _leaders(cluster, databases))
    yield (
        f"kill -9 of the node that leads {len(times_s)}: the first of them has written after "
        f"{min(times_s):.2f} s, the last after {max(times_s):.2f} s (goal 1)"
    )


def _leaders(cluster: Cluster, databases: int) -> dict[str, Node]:
    """Wait until each new database is led by its preferred leader, and return the leaders."""

    def spread() -> dict[str, Node] | None:
        placement = cluster.nodes[0].status().placements
        preferred = {
            database.name: database.preferred_leader
            for database in placement
            if database.preferred_leader
        }
        is_spread = (
            len(preferred) == databases and preferred.items() <= cluster.database_leaders().items()
        )
        return {name: cluster.node(id) for name, id in preferred.items()} if is_spread else None

    return wait_until("the leaders to be spread", spread, TIMEOUT_S)


def _are_idle(cluster: Cluster, databases: int) -> bool:
    def idle_on(node: Node) -> float:
        metrics = node.metrics().items()
        return sum(value for name, value in metrics if name.startswith("samyama_raft_is_idle"))

    return all(idle_on(node) == databases for node in cluster)


def _idle(cluster: Cluster, duration_ms: int) -> str:
    pids = [node.pid for node in cluster if node.pid is not None]
    before_s = sum(cpu_seconds(pid).total() for pid in pids)
    time.sleep(duration_ms / 1000)
    share = (sum(cpu_seconds(pid).total() for pid in pids) - before_s) * 1000 / duration_ms
    pages = max(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in pids)
    memory_mb = pages * os.sysconf("SC_PAGE_SIZE") / 1e6
    return f"{share:.1%} of a CPU for all nodes, {memory_mb:.0f} MB per node"


def _rate(leaders: dict[str, Node], names: list[str], depth: int, duration_ms: int) -> _Rate:
    """Measure writes. Each connection goes to the leader of its database, as a driver's would."""
    load = Load(
        addresses=[leaders[name].bolt for name in names],
        databases=names,
        statement=WRITE,
        parameters={"id": Sequence(0)},
        connections=CONNECTIONS,
        depth=depth,
        warmup_ms=0,
        duration_ms=duration_ms,
    )
    # The databases of the previous load become idle during this warm-up.
    run_load(replace(load, duration_ms=min(1_500, duration_ms)))
    pids = {node.pid for node in leaders.values() if node.pid}
    before_s = {pid: cpu_seconds(pid).total() for pid in pids}
    report = run_load(load)
    if report.errors:
        raise RuntimeError(f"writes failed: {report.errors}")
    busiest_s = max(cpu_seconds(pid).total() - used_s for pid, used_s in before_s.items())
    return _Rate(report.per_s, busiest_s * 1e6 / max(1, report.operations))


def _failover(cluster: Cluster, leaders: dict[str, Node]) -> list[float]:
    """Kill a node. Return the time to the next acknowledged write for each database that it led."""
    # The worst case is a node that leads `system`, too.
    victim = max(leaders.values(), key=lambda node: node.status("system").role == "leader")
    other = next(node for node in cluster if node is not victim)
    names = [name for name, node in leaders.items() if node is victim]
    with ExitStack() as stack, ThreadPoolExecutor(len(names)) as threads:
        clients = {
            name: stack.enter_context(BoltConnection(other.bolt, timeout_s=TIMEOUT_S))
            for name in names
        }

        def write(name: str) -> float:
            clients[name].run(WRITE, {"id": 0}, db=name)
            return time.monotonic()

        list(threads.map(write, names))
        killed_s = time.monotonic()
        victim.kill()
        return [written_s - killed_s for written_s in threads.map(write, names)]


@click.command()
@click.option("--count", default=200, show_default=True, type=click.IntRange(3), help="Databases.")
@click.option(
    "--written",
    default=50,
    show_default=True,
    type=click.IntRange(1, 64),
    help="Number of databases written concurrently.",
)
@click.option("--seconds", default=3.0, show_default=True, help="Duration of each load.")
@click.option("--rounds", default=3, show_default=True, help="Report the median of this many runs.")
def main(count: int, written: int, seconds: float, rounds: int) -> None:
    """Measure many databases on three nodes: when idle, under writes, and when a node dies."""
    duration_ms = round(seconds * 1000)
    with Cluster(3) as cluster:
        for line in measure_databases(cluster, count, min(written, count), duration_ms, rounds):
            click.echo(line)


if __name__ == "__main__":
    main()
