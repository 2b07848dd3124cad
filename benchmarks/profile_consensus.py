"""Shows where the CPU time of writes and linearizable reads goes on three nodes. Needs ``perf``.

It prints the microseconds that one request costs all nodes and the load generator together, as a Markdown table.
``docs/architecture/replication.md`` explains the results.
"""

import os
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Iterator

from msgspec.structs import replace

from samyama._ops.load_generator import Load, Random, Sequence, TextBytes, run_load
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

DURATION_MS = 2_000
SAMPLE_US = 500
KEYS = 10_000
DATABASES = [f"db{number}" for number in range(50)]
PARTS = ("generator", "serving, kernel", "serving", "log", "Raft, kernel", "openraft", "Raft, rest")


def part_of(sample: str) -> str:
    """Return the part to which a line of ``perf script`` belongs. It has the thread, the function and its file."""
    thread, is_kernel = sample.split()[0], "kernel.kallsyms" in sample
    if not thread.startswith("samyama-"):
        return "generator"
    if thread.startswith("samyama-log"):
        return "log"
    if thread != "samyama-raft":
        return "serving, kernel" if is_kernel else "serving"
    if is_kernel:
        return "Raft, kernel"
    return "openraft" if "openraft" in sample or "base2histogram" in sample else "Raft, rest"


def profile(cluster: Cluster, load: Load) -> list[str]:
    """Run a load under ``perf``. Return its rate, and the microseconds of a request in each part."""
    run_load(replace(load, duration_ms=500))
    file = cluster.directory / f"{time.monotonic_ns()}.perf"
    pids = ",".join(str(pid) for pid in (os.getpid(), *(node.pid for node in cluster)))
    record = f"perf record --quiet --no-buildid -e cpu-clock -c {SAMPLE_US * 1000} -p {pids} -o"
    with subprocess.Popen([*record.split(), file]) as perf:
        try:
            wait_until("perf to record", lambda: file.exists() and file.stat().st_size > 0)
            report = run_load(load)
        finally:
            perf.send_signal(signal.SIGINT)
    script = ["perf", "script", "--fields", "comm,ip,sym,dso", "--input", str(file)]
    samples = Counter(map(part_of, subprocess.check_output(script, text=True).splitlines()))
    costs_us = [samples[part] * SAMPLE_US / report.operations for part in PARTS]
    return [f"{report.per_s:,.0f}", *(f"{us:.1f}" for us in (sum(costs_us), *costs_us))]


def loads(cluster: Cluster, connection: BoltConnection) -> Iterator[tuple[str, Load]]:
    """Yield each load with its name, after preparing the databases for it."""
    write = Load(
        addresses=[cluster.leader().bolt],
        statement="CREATE (:Item {id: $id, value: $value})",
        parameters={"id": Sequence(0), "value": TextBytes(200)},
        warmup_ms=0,
        duration_ms=DURATION_MS,
    )
    connection.run("CREATE CONSTRAINT FOR (n:Key) REQUIRE n.id IS UNIQUE")
    connection.run(f"UNWIND range(0, {KEYS}) AS i CREATE (:Key {{id: i, value: '{'x' * 200}'}})")
    statement = "MATCH (n:Key {id: $id}) RETURN n.value"
    read = replace(write, statement=statement, parameters={"id": Random(0, KEYS)})
    for name, load in (("reads", read), ("writes", write)):
        for connections, depth in ((1, 1), (64, 1), (64, 16)):
            yield name, replace(load, connections=connections, depth=depth)
    for name in DATABASES:
        connection.run(f"CREATE DATABASE {name} WAIT")
    for depth in (1, 16):
        cluster.wait_converged()
        leaders = cluster.database_leaders()
        addresses = [cluster.node(id).bolt for id in leaders.values()]
        spread = replace(write, addresses=addresses, databases=list(leaders))
        yield f"writes to {len(leaders)} databases", replace(spread, connections=64, depth=depth)


def main() -> None:
    columns = ["load", "per second", "total", *PARTS]
    print("|", " | ".join(columns), "|\n" + "| --- " * len(columns) + "|")
    # Polling would count as work.
    with (
        Cluster(3, settings={"node": {"poll_us": 0}}) as cluster,
        BoltConnection(cluster.leader().bolt, timeout_s=60) as connection,
    ):
        for name, load in loads(cluster, connection):
            row = [f"{name}, {load.connections} × {load.depth}", *profile(cluster, load)]
            print("|", " | ".join(row), "|", flush=True)


if __name__ == "__main__":
    main()
