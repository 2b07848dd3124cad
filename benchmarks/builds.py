"""Compares the single-statement throughput of two builds, in alternating rounds."""

import argparse
import statistics
from contextlib import closing
from pathlib import Path

from benchmarks.cpu import cpu_seconds
from benchmarks.release.suite import CREATE, INDEX, NODES, PAYLOAD_BYTES, POINT_READ, READ_NODES
from samyama._ops.load_generator import Generator, Load, Random, TextBytes, run_load
from samyama.testing import Cluster, Node

#: Creates come last, because they add duplicates of the ids.
STATEMENTS = {
    "read": POINT_READ,
    "update": "MATCH (n:U {id: $id}) SET n.age = $age",
    "create": CREATE,
}
PARAMETERS: dict[str, Generator] = {
    "id": Random(0, READ_NODES),
    "name": TextBytes(PAYLOAD_BYTES),
    "age": Random(0, 90),
}


def measure(node: Node, statement: str, duration_ms: int) -> tuple[float, float]:
    """Return the statements per second, and the server's CPU time for each in microseconds."""
    assert node.pid is not None, "the node has exited"
    load = Load(
        addresses=[node.bolt],
        statement=statement,
        parameters={name: value for name, value in PARAMETERS.items() if f"${name}" in statement},
        connections=64,
        warmup_ms=0,
        duration_ms=duration_ms,
        read_only=statement == POINT_READ,
    )
    before_s, report = cpu_seconds(node.pid), run_load(load)
    if report.errors:
        raise SystemExit(f"{statement} failed: {report.errors}")
    return report.per_s, 1e6 * (cpu_seconds(node.pid) - before_s).total() / report.operations


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "baseline", type=Path, help="where `pip install --target` put the other build"
    )
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--duration-ms", type=int, default=500, help="duration of each measurement")
    options = parser.parse_args()
    if not (options.baseline / "samyama").is_dir():
        parser.error(f"{options.baseline} has no package samyama")
    with closing(Cluster(1)) as baseline, closing(Cluster(1)) as current:
        baseline.nodes[0].environment["PYTHONPATH"] = str(options.baseline.absolute())
        for cluster in (baseline, current):
            cluster.start()
            with cluster.driver() as driver:
                driver.execute_query(INDEX)
                driver.execute_query(NODES, name="x" * PAYLOAD_BYTES)
        print("| statement | baseline, per s | throughput ratio (quartiles) | CPU time ratio |")
        for name, statement in STATEMENTS.items():
            rounds = [
                [
                    measure(cluster.nodes[0], statement, options.duration_ms)
                    for cluster in (baseline, current)
                ]
                for _ in range(options.rounds)
            ]
            rate = statistics.median(old[0] for old, _ in rounds)
            low, median, high = statistics.quantiles(new[0] / old[0] for old, new in rounds)
            cpu = statistics.median(new[1] / old[1] for old, new in rounds)
            print(f"| {name} | {rate:,.0f} | {median:.2f} ({low:.2f}-{high:.2f}) | {cpu:.2f} |")


if __name__ == "__main__":
    main()
