"""Loads the network into both databases, caches the loaded stores, and starts servers on copies of them."""

import argparse
import hashlib
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.embedded.against_neo4j.neo4j import CURRENT, Neo4j, bulk_import
from tests.support.paths import ROOT

import samyama
from benchmarks.against_neo4j import network
from benchmarks.against_neo4j.client import TimingConnection
from benchmarks.against_neo4j.queries import SCHEMA
from samyama.testing import Cluster

#: Neo4j runs with both JIT compilers and its default collector. Its page cache holds the whole store of 10 M
#: relationships.
JAVA_OPTIONS = (
    "-Xms4g",
    "-Xmx4g",
    "-XX:+UseG1GC",
    "-XX:+UnlockExperimentalVMOptions",
    "-XX:+TrustFinalNonStaticFields",
    "-XX:-UseDynamicNumberOfCompilerThreads",
    "-DpageCacheMiB=4096",
)
#: A query may use as much memory as in Neo4j, where the limit is 70 % of the heap.
SETTINGS = {"limits": {"query_memory_bytes_max": 2800 << 20}}
TIMEOUT_S = 3600


def add_network_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options that :class:`Stores` needs."""

    def size(text: str) -> int:
        number = int(text.upper().replace("M", "000K").replace("K", "000"))
        if number < network.RELATIONSHIPS_MIN:
            raise argparse.ArgumentTypeError(f"at least {network.RELATIONSHIPS_MIN}")
        return number

    parser.add_argument("--size", type=size, default="1M", help="relationships: 50K, 1M, 10M")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cache", type=Path, default=ROOT / "target" / "bench-neo4j")


@dataclass(frozen=True)
class Server:
    name: str
    pid: int
    connection: TimingConnection


class Stores:
    """The files of one network, each built on first use."""

    def __init__(self, cache: Path, relationships: int, seed: int) -> None:
        self.relationships, self.seed = relationships, seed
        recipe = hashlib.sha256(
            f"{network.VERSION} {CURRENT} {seed} {SCHEMA}".encode()
        ).hexdigest()[:8]
        self.directory = cache.resolve() / f"{relationships}-{recipe}"

    def csv(self) -> Path:
        return self._build_once(
            "csv", lambda target: network.generate(target, self.relationships, self.seed)
        )

    def store(self, name: str) -> Path:
        csv = self.csv()
        load = {"samyama": _load_samyama, "neo4j": _load_neo4j}[name]
        return self._build_once(name, lambda target: load(csv, target))

    @contextmanager
    def serve(self, name: str) -> Iterator[Server]:
        """Run a server on a copy of its store, so that updates do not change the next run."""
        loaded = self.store(name)
        with tempfile.TemporaryDirectory(prefix="running-", dir=self.directory) as copy:
            shutil.copytree(loaded, copy, dirs_exist_ok=True)
            with {"samyama": _samyama, "neo4j": _neo4j}[name](Path(copy)) as server:
                yield server

    def _build_once(self, name: str, make: Callable[[Path], None]) -> Path:
        target, staging = self.directory / name, self.directory / f"{name}.tmp"
        if not target.exists():
            print(f"Building {target}", file=sys.stderr)
            started = time.monotonic()
            shutil.rmtree(staging, ignore_errors=True)
            staging.mkdir(parents=True)
            make(staging)
            staging.rename(target)
            print(f"  {time.monotonic() - started:.1f} s", file=sys.stderr)
        return target


@contextmanager
def _neo4j(directory: Path, *options: str) -> Iterator[Server]:
    with Neo4j(directory, JAVA_OPTIONS + options, CURRENT) as neo4j:
        with TimingConnection(neo4j.address, timeout_s=TIMEOUT_S) as connection:
            yield Server("neo4j", neo4j.pid, connection)
        neo4j.stop()


@contextmanager
def _samyama(directory: Path) -> Iterator[Server]:
    cluster = Cluster(1, settings=SETTINGS, directory=directory)
    try:
        cluster.start(TIMEOUT_S)
        node = cluster.nodes[0]
        assert node.pid is not None, "the node is ready"
        with TimingConnection(node.bolt, timeout_s=TIMEOUT_S) as connection:
            yield Server("samyama", node.pid, connection)
    finally:
        cluster.close()


def _load_neo4j(csv: Path, directory: Path) -> None:
    bulk_import(directory, network.import_arguments(csv))
    with _neo4j(directory, "-XX:TieredStopAtLevel=1") as server:
        for statement in [*SCHEMA, "CALL db.prepareForReplanning()"]:
            server.connection.run(statement)


def import_command(csv: Path) -> list[str]:
    return [sys.executable, "-m", "samyama", "import", *network.import_arguments(csv)]


def _load_samyama(csv: Path, directory: Path) -> None:
    data = directory / "node-1" / "data"
    data.parent.mkdir()
    subprocess.run([*import_command(csv), "--to", str(data)], stdout=sys.stderr, check=True)
    with samyama.open(data) as database:
        for statement in SCHEMA:
            database.execute(statement)
