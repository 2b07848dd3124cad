"""The steps of the benchmark for one graph and one build."""

import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import numpy as np
import psutil
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from samyama._ops.load_generator import Generator, Load, Random, run_load
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import ConnectionLost

__all__ = ["DEGREE", "add_member", "measure", "write_files"]

DEGREE, TIMEOUT_S = 5, 3_600
#: The allocator returns freed memory within this time.
SETTLE_S = 3
CONSTRAINT = "CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE"
INDEXES = ("(p.age)", "(p.score)", "(p.name)", "(p.age, p.score)")
BACKFILL = "MATCH (p:P) CALL (p) { SET p.active = true } IN TRANSACTIONS OF 10000 ROWS"
STATEMENTS = {
    "point read": "MATCH (p:P {id: $id}) RETURN p.name",
    "point write": "MATCH (p:P {id: $id}) SET p.age = p.age + 1",
}
Figures = Iterator[tuple[str, float]]


def write_files(directory: Path, nodes: int) -> None:
    random, ids = np.random.default_rng(1), pa.array(np.arange(nodes))
    people = {
        "id:ID": ids,
        "age": random.integers(90, size=nodes),
        "score": random.random(nodes),
        "name": pc.binary_join_element_wise("person", ids.cast(pa.string()), " "),
    }
    pq.write_table(pa.table(people), directory / "nodes.parquet")
    ends = {end: random.integers(nodes, size=DEGREE * nodes) for end in (":START_ID", ":END_ID")}
    pq.write_table(pa.table(ends), directory / "relationships.parquet")


def timed(work: Callable[[], object]) -> float:
    began_s = time.monotonic()
    work()
    return time.monotonic() - began_s


def memory_mb(node: Node, field: str) -> float:
    lines = Path(f"/proc/{node.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field)) * 1_024 / 1e6


def start_and_query(node: Node) -> None:
    """Wait for a query instead of the readiness probe, which a baseline may lack."""

    def is_serving() -> bool:
        node.check_alive()
        with (
            suppress(OSError, BoltFailure, ConnectionLost),
            BoltConnection(node.bolt) as connection,
        ):
            return bool(connection.run("MATCH (n) RETURN count(n)").value)
        return False

    node.start()
    wait_until("a query to succeed", is_serving, TIMEOUT_S)


def start(name: str, cluster: Cluster) -> Figures:
    node = cluster.nodes[0]
    if node.alive:
        node.stop(TIMEOUT_S)
    yield f"{name}, s", timed(lambda: start_and_query(node))
    time.sleep(SETTLE_S)
    yield f"{name}: resident, MB", memory_mb(node, "VmRSS")
    yield f"{name}: peak, MB", memory_mb(node, "VmHWM")


def run(cluster: Cluster, *statements: str) -> None:
    with cluster.driver() as driver, driver.session() as session:
        for statement in statements:
            session.run(statement).consume()


def floor_s(files: list[Path], memory_bytes: int) -> float:
    """Return the time to read the files and touch that much memory, on one core."""
    return timed(lambda: ([*map(Path.read_bytes, files)], np.ones(memory_bytes, np.uint8)))


def snapshot(cluster: Cluster) -> Figures:
    """Restart with a setting that makes the next snapshot cover the whole log, and start from that."""
    node = cluster.nodes[0]

    def write_and_wait() -> None:
        run(cluster, "CREATE (n) DELETE n")
        wait_until("a snapshot", lambda: node.status().snapshot_index > applied, TIMEOUT_S)

    applied = node.status().applied_index
    node.stop(TIMEOUT_S)
    # The status lags behind the files, which are named by their last index.
    files = node.directory.glob("data/groups/1/snapshots/snap-*")
    covered = max(int(file.name.split("-")[1], 16) for file in files if not file.suffix)
    cluster.settings["raft"] = {
        "snapshot_log_entries": applied - covered + 3,
        "snapshot_log_bytes": 1 << 40,
        "snapshot_log_percent": 0,
    }
    cluster.write_config(node)
    start_and_query(node)
    run(cluster, *2 * ["CREATE (n) DELETE n"])
    yield "snapshot, s", timed(write_and_wait)
    del cluster.settings["raft"]
    cluster.write_config(node)
    yield from start("clean start of the same content", cluster)


def measure(cluster: Cluster, files: Path, nodes: int) -> Figures:
    node, data = cluster.nodes[0], cluster.nodes[0].directory / "data"
    command = [sys.executable, "-m", "samyama", "import", "--to", str(data)]
    command += ["--nodes", f"P={files}/nodes.parquet"]
    command += ["--relationships", f"K={files}/relationships.parquet"]
    environment = os.environ | node.environment
    yield "import, s", timed(lambda: subprocess.check_output(command, env=environment))
    stored = [path for path in data.rglob("*") if path.is_file()]
    yield "directory, MB", sum(path.stat().st_size for path in stored) / 1e6
    yield from start("start", cluster)
    yield "read it and touch that memory, s", floor_s(stored, int(1e6 * memory_mb(node, "VmRSS")))
    yield "constraint, s", timed(lambda: run(cluster, CONSTRAINT))
    for keys in INDEXES:
        create = f"CREATE INDEX brief FOR (p:P) ON {keys}"
        run(cluster, create, f"CALL db.awaitIndexes({TIMEOUT_S})", "DROP INDEX brief")
    yield "backfill, s", timed(lambda: run(cluster, BACKFILL))
    time.sleep(SETTLE_S)
    yield "after maintenance: resident, MB", memory_mb(node, "VmRSS")
    node.kill()
    yield from start("restart after a kill", cluster)
    for name, statement in STATEMENTS.items():
        parameters: dict[str, Generator] = {"id": Random(0, nodes)}
        report = run_load(Load(addresses=[node.bolt], statement=statement, parameters=parameters))
        if report.errors:
            raise SystemExit(f"{statement} failed: {report.errors}")
        yield f"{name}: median, µs", report.latency.p50_us
        yield f"{name}: p99, µs", report.latency.p99_us
    yield from snapshot(cluster)


def add_member(cluster: Cluster) -> Figures:
    """Adds a second replica, if it fits. A baseline has neither the procedure nor this peer protocol."""
    node = cluster.nodes[0]
    resident_mb = memory_mb(node, "VmRSS")
    with cluster.driver() as driver:
        consumers = driver.execute_query("CALL samyama.memory()").records
    named_bytes = sum(row["bytes"] for row in consumers if row["consumer"] != "slack")
    yield "consumers without slack, % of resident", named_bytes / 1e4 / resident_mb
    if 1.3e6 * resident_mb < psutil.virtual_memory().available:
        yield "add a member, s", timed(lambda: cluster.join(timeout_s=TIMEOUT_S))
