"""Measures the write overhead of the history, the archive and the change feed on three nodes.

The variants alternate, so that machine noise affects them equally. Each measurement has a new cluster. The archiver
runs on the same machine as the nodes and the load.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

from benchmarks.release.suite import CREATE, PAYLOAD_BYTES
from samyama._ops.load_generator import Load, Random, Sequence, TextBytes, run_load
from samyama._transfer.archive import open_store
from samyama._transfer.archive.layout import read_status
from samyama.testing import Cluster, wait_until

VARIANTS = ("default", "no history", "archive", "full feed")
CONNECTIONS = 64


def _lag_s(archive: Path) -> float | None:
    """Return the archive's reported lag: the data loss window if all disks failed now."""
    with suppress(OSError, ValueError):
        status = read_status(open_store(str(archive)))
        return (
            time.time()
            - max(
                watermark.complete_us
                for database, watermark in status.items()
                if database.name == "neo4j"
            )
            / 1e6
        )
    return None


def measure(variant: str, seconds: int) -> tuple[float, float]:
    """Return the writes per second, and the greatest lag of the archive in seconds."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="target"))).absolute()
        settings = {"history": {"bytes_max": 0}} if variant == "no history" else {}
        cluster = stack.enter_context(Cluster(3, directory=directory / "nodes", settings=settings))
        if variant == "full feed":
            with cluster.driver() as driver:
                driver.execute_query("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        if variant == "archive":
            command = [
                sys.executable,
                "-m",
                "samyama",
                "archive",
                cluster.uri,
                "--to",
                str(directory / "archive"),
            ]
            devnull = subprocess.DEVNULL
            stack.callback(
                stack.enter_context(subprocess.Popen(command, stdout=devnull, stderr=devnull)).kill
            )
            wait_until("the first snapshot", lambda: (_lag_s(directory / "archive") or 60) < 5, 60)
        load = Load(
            addresses=[cluster.leader().bolt],
            statement=CREATE,
            parameters={"id": Sequence(0), "age": Random(18, 90), "name": TextBytes(PAYLOAD_BYTES)},
            connections=CONNECTIONS,
            duration_ms=1_000 * seconds,
        )
        running, lag_s = stack.enter_context(ThreadPoolExecutor(1)).submit(run_load, load), 0.0
        while not running.done():
            time.sleep(0.2)
            lag_s = max(lag_s, _lag_s(directory / "archive") or 0)
        if running.result().errors:
            raise RuntimeError(f"{variant}: {running.result().errors}")
        return running.result().per_s, lag_s


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=10, help="duration of each measurement")
    arguments = parser.parse_args()
    rates: dict[str, list[float]] = {variant: [] for variant in VARIANTS}
    lag_max_s = 0.0
    for _ in range(arguments.rounds):
        for variant, samples in rates.items():
            per_s, lag_s = measure(variant, arguments.seconds)
            samples.append(per_s)
            lag_max_s = max(lag_max_s, lag_s)
        print(
            ", ".join(f"{variant} {samples[-1]:,.0f}/s" for variant, samples in rates.items()),
            flush=True,
        )
    for variant, samples in rates.items():
        ratio = statistics.median(samples) / statistics.median(rates["default"])
        print(f"{variant}: median {statistics.median(samples):,.0f} writes/s, {ratio:.0%}")
    print(f"the archive was at most {lag_max_s:.1f} s behind")


if __name__ == "__main__":
    main()
