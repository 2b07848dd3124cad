"""Measures import, start, memory and latency as a graph grows, before and after routine maintenance.

Each node has three numbers and a string, and five relationships to random nodes. It needs Linux.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from samyama._ops.load_generator import Generator, Load, Random, run_load
from samyama.testing import Cluster, Node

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


def start(name: str, cluster: Cluster) -> Figures:
    node = cluster.nodes[0]
    yield f"{name}, s", timed(lambda: (node.restart(TIMEOUT_S), run(cluster, "RETURN 1")))
    time.sleep(SETTLE_S)
    yield f"{name}: resident, MB", memory_mb(node, "VmRSS")
    yield f"{name}: peak, MB", memory_mb(node, "VmHWM")


def run(cluster: Cluster, *statements: str) -> None:
    cluster.leader(TIMEOUT_S)
    with cluster.driver() as driver, driver.session() as session:
        for statement in statements:
            session.run(statement).consume()


def floor_s(files: list[Path], memory_bytes: int) -> float:
    """Return the time to read the files and touch that much memory, on one core."""
    return timed(lambda: ([*map(Path.read_bytes, files)], np.ones(memory_bytes, np.uint8)))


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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("relationships", type=int, nargs="+", help="the size of each graph")
    parser.add_argument("--baseline", help="where `pip install --target` put a build to compare")
    options = parser.parse_args()
    builds = {"baseline": {"PYTHONPATH": options.baseline}} if options.baseline else {}
    columns: dict[str, dict[str, float]] = {}
    for relationships in options.relationships:
        with tempfile.TemporaryDirectory() as files:
            write_files(Path(files), nodes := relationships // DEGREE)
            for build, environment in (builds | {"this build": {}}).items():
                column = columns.setdefault(f"{relationships:,}, {build}", {})
                with closing(Cluster(1)) as cluster:
                    cluster.nodes[0].environment |= environment
                    for name, value in measure(cluster, Path(files), nodes):
                        print(f"{relationships:,}, {build}: {name}: {value:,.2f}", file=sys.stderr)
                        column[name] = value
    print(f"| relationships | {' | '.join(columns)} |\n{'| --- ' * (len(columns) + 1)}|")
    for name in column:
        cells = (
            f"{column[name]:,.{2 if name.endswith(', s') else 0}f}" for column in columns.values()
        )
        print(f"| {name} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
