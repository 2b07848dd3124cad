"""Imports the social network into a running cluster of three nodes, and shows time, memory and the replicas.

For comparison, it then creates relationships with UNWIND through the log of one node.
"""

import argparse
import json
import random
import re
import resource
import subprocess
import tempfile
import time
from pathlib import Path

import psutil

from benchmarks.against_neo4j.servers import Stores, add_network_arguments, import_command
from samyama import connect
from samyama.testing import Cluster, Node

UNWIND_NODES, UNWIND_BATCHES, UNWIND_ROWS = 100_000, 10, 10_000


def _show(node: Node) -> None:
    (replica,) = node.status().databases
    status = Path(f"/proc/{node.pid}/status").read_text()
    peak_mib, rss_mib = (int(kib) >> 10 for kib in re.findall(r"Vm(?:HWM|RSS):\s+(\d+)", status))
    print(
        f"node {node.id}: {replica.role}, {replica.nodes:,} nodes, {replica.relationships:,} relationships,"
        f" fingerprint {replica.fingerprint[:12]}, {rss_mib:,} MiB (peak {peak_mib:,}),"
        f" {sum(psutil.Process(node.pid).cpu_times()[:2]):.1f} s of CPU"
    )


def _unwind_per_s() -> float:
    statement = "UNWIND $rows AS r MATCH (a:N {id: r[0]}), (b:N {id: r[1]}) CREATE (a)-[:R]->(b)"
    draw = random.Random(1).randrange
    rows = [[draw(UNWIND_NODES), draw(UNWIND_NODES)] for _ in range(UNWIND_BATCHES * UNWIND_ROWS)]
    with Cluster(1) as cluster, connect(cluster.nodes[0].bolt_uri) as remote:
        session = remote.session()
        session.run("CREATE INDEX FOR (n:N) ON (n.id)")
        session.run("UNWIND range(0, $count - 1) AS id CREATE (:N {id: id})", count=UNWIND_NODES)
        started = time.monotonic()
        for first in range(0, len(rows), UNWIND_ROWS):
            session.run(statement, rows=rows[first : first + UNWIND_ROWS])
        return len(rows) / (time.monotonic() - started)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add_network_arguments(parser)
    parser.set_defaults(size="10M")
    arguments = parser.parse_args()
    stores = Stores(arguments.cache, arguments.size, arguments.seed)
    csv = stores.csv()
    with (
        tempfile.TemporaryDirectory(dir=stores.directory) as data,
        Cluster(3, directory=Path(data)) as cluster,
    ):
        command = [
            *import_command(csv),
            "--to",
            cluster.nodes[0].neo4j_uri,
            "--database",
            "social",
            "--json",
        ]
        info = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
        # The command is the only child that has exited.
        peak_mib = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10
        csv_mib = sum(file.stat().st_size for file in csv.iterdir()) >> 20
        per_s = (info["nodes"] + info["relationships"]) / info["build_s"]
        print(
            f"{csv_mib:,} MiB of CSV became a snapshot of {info['size_bytes'] >> 20:,} MiB in {info['build_s']:.1f} s"
            f" ({info['build_cpu_s']:.1f} s of CPU, peak {peak_mib:,} MiB): {per_s:,.0f} rows/s\n"
            f"all three members had it after {info['total_s']:.1f} s"
        )
        for node in cluster:
            _show(node)
    unwind = _unwind_per_s()
    print(
        f"UNWIND: {unwind:,.0f} relationships/s; the snapshot is built {per_s / unwind:.0f} times as fast"
    )


if __name__ == "__main__":
    main()
