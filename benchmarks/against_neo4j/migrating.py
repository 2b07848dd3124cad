"""Migrates a graph with values of all types from a real Neo4j into a node, and shows the time and the comparison.

Two baselines are reported: ``samyama import`` of the same data, and reading the source rows without processing them.
"""

import argparse
import json
import random
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psutil
from tests.embedded.against_neo4j.neo4j import CURRENT, Neo4j, bulk_import

from benchmarks.against_neo4j.servers import JAVA_OPTIONS, add_network_arguments
from samyama import connect
from samyama._transfer.migrate.endpoint import SOURCE, Endpoint
from samyama.testing import Cluster

RELATIONSHIPS_PER_NODE = 10
#: The number of distinct values per column.
DISTINCT_CELLS = 10_000
ZONES = ("Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe")
SCHEMA = (
    "CREATE CONSTRAINT item_id IF NOT EXISTS FOR (n:Item) REQUIRE n.id IS UNIQUE",
    "CREATE INDEX item_name IF NOT EXISTS FOR (n:Item) ON (n.name)",
    "CALL db.awaitIndexes(3600)",
)


def _cells(rng: random.Random) -> dict[str, Callable[[], str]]:
    """Return a value generator for each column type."""
    randrange = rng.randrange

    def date() -> str:
        return f"{randrange(1980, 2030)}-{randrange(1, 13):02}-{randrange(1, 29):02}"

    def clock() -> str:
        fraction = rng.choice(["", f".{randrange(1000):03}", f".{randrange(10**9):09}"])
        return f"{randrange(4, 24):02}:{randrange(60):02}:{randrange(60):02}{fraction}"

    def list_of(item: Callable[[], str]) -> Callable[[], str]:
        return lambda: ";".join(item() for _ in range(randrange(1, 4)))

    simple: dict[str, Callable[[], str]] = {
        "long": lambda: str(randrange(-(1 << 63), 1 << 63) >> randrange(64)),
        "double": lambda: repr(rng.gauss(0, 1000)),
        "boolean": lambda: rng.choice(["true", "false"]),
        "string": lambda: f"näme {randrange(10**9)}",
        "date": date,
        "localtime": clock,
        "time": lambda: f"{clock()}+{randrange(12):02}:30",
        "localdatetime": lambda: f"{date()}T{clock()}",
        "datetime": lambda: f"{date()}T{clock()}[{rng.choice(ZONES)}]",
        "duration": lambda: (
            f"P{randrange(30)}M{randrange(40)}DT{randrange(10**5)}.{randrange(10**9):09}S"
        ),
        "point": lambda: (
            f"{{longitude:{rng.uniform(-180, 180):.6f},latitude:{rng.uniform(-90, 90):.6f}}}"
        ),
    }
    lists = {f"{kind}[]": list_of(item) for kind, item in simple.items()}
    return simple | lists | {"byte[]": list_of(lambda: str(randrange(-128, 128)))}


def generate(directory: Path, relationships: int, seed: int) -> None:
    """Write a file of nodes and one of relationships for each type. Every entity has a value of that type."""
    rng = random.Random(seed)
    kinds, nodes = _cells(rng), relationships // RELATIONSHIPS_PER_NODE
    for number, (kind, cell) in enumerate(kinds.items()):
        cells = [f'"{cell()}"' for _ in range(DISTINCT_CELLS)]
        ids = range(number, nodes, len(kinds))
        with (directory / f"nodes-{number}.csv").open("w", encoding="utf-8") as file:
            file.write(f"id:ID,name,value:{kind}\n")
            file.writelines(f"{id},item {id},{rng.choice(cells)}\n" for id in ids)
        count = len(range(number, relationships, len(kinds)))
        columns = (
            rng.choices(population, k=count) for population in (range(nodes), range(nodes), cells)
        )
        with (directory / f"relationships-{number}.csv").open("w", encoding="utf-8") as file:
            file.write(f":START_ID,:END_ID,value:{kind}\n")
            file.writelines(map("{},{},{}\n".format, *columns, strict=True))


def _import_arguments(csv: Path) -> list[str]:
    arguments = ["--id-type=integer"]
    for number in range(len(list(csv.glob("nodes-*")))):
        arguments.append(f"--nodes=Item:Kind{number}={csv}/nodes-{number}.csv")
        arguments.append(f"--relationships=HAS_{number}={csv}/relationships-{number}.csv")
    return arguments


def prepare(cache: Path, relationships: int, seed: int) -> Path:
    """Return a directory with the files in ``csv`` and Neo4j's store in ``neo4j``. It is built once."""
    result = cache.resolve() / f"all-types-{relationships}-{seed}-{CURRENT}"
    if not result.exists():
        print(f"Building {result}", file=sys.stderr)
        result.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=result.parent) as temporary:
            staging = Path(temporary) / "staging"
            for name in ("csv", "neo4j"):
                (staging / name).mkdir(parents=True)
            generate(staging / "csv", relationships, seed)
            bulk_import(staging / "neo4j", _import_arguments(staging / "csv"))
            with Neo4j(staging / "neo4j", JAVA_OPTIONS, CURRENT) as neo4j:
                remote = connect(neo4j.address)
                for statement in SCHEMA:
                    remote.session().run(statement).consume()
                remote.close()
                neo4j.stop()
            staging.rename(result)
    return result


def _samyama(*arguments: str) -> Any:
    command = [sys.executable, "-m", "samyama", *arguments, "--json"]
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def _read_only_s(uri: str) -> float:
    """Return how long the rows take to arrive as Python objects."""
    source, started = Endpoint(SOURCE, connect(uri)), time.monotonic()
    with source.graph() as graph:
        for _ in graph.batches(lambda _: None):
            pass
    return time.monotonic() - started


def _cpu_s(pid: int | None) -> float:
    return sum(psutil.Process(pid).cpu_times()[:2])


def _migrate(neo4j: Neo4j, directory: Path) -> float:
    """Print the measurements of a migration, and return its time."""
    with Cluster(1, directory=directory) as cluster:
        node, neo4j_before_s = cluster.nodes[0], _cpu_s(neo4j.pid)
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        result = _samyama(
            "migrate", f"neo4j://{neo4j.address}", "--to", node.neo4j_uri, "--database", "items"
        )
        # The command is the only child that has exited, unless this run built the store.
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        command_s = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        hashes = sum(int(entry["hashes"], 16) for entry in result["sums"].values()) % (1 << 128)
        print(
            f"migrate: {result['nodes']:,} nodes, {result['relationships']:,} relationships and"
            f" {len(result['schema'])} indexes and constraints in {result['total_s']:.1f} s\n"
            f"  steps: {', '.join(f'{step} {s:.1f} s' for step, s in result['steps_s'].items())}\n"
            f"  CPU: the command {command_s:.1f} s (peak {after.ru_maxrss >> 10:,} MiB),"
            f" Neo4j {_cpu_s(neo4j.pid) - neo4j_before_s:.1f} s, the node {_cpu_s(node.pid):.1f} s\n"
            f"  comparison: {'equal' if result['equal'] else 'DIFFERENT'} in {len(result['sums'])} sets of labels"
            f" and types, sum of hashes {hashes:032x}",
            flush=True,
        )
    return float(result["total_s"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add_network_arguments(parser)
    parser.set_defaults(size="10M")
    arguments = parser.parse_args()
    files = prepare(arguments.cache, arguments.size, arguments.seed)
    with tempfile.TemporaryDirectory(dir=files) as data:
        with Neo4j(files / "neo4j", JAVA_OPTIONS, CURRENT) as neo4j:
            migrate_s = _migrate(neo4j, Path(data) / "migrated")
            print(f"reading the source once: {_read_only_s(neo4j.address):.1f} s", flush=True)
            neo4j.stop()
        with Cluster(1, directory=Path(data) / "imported") as cluster:
            target = ["--to", cluster.nodes[0].neo4j_uri, "--database", "items"]
            result = _samyama("import", *_import_arguments(files / "csv"), *target)
    print(
        f"import of the same graph from CSV: {result['total_s']:.1f} s, of which {result['build_s']:.1f} s to"
        f" encode it; the migration takes {migrate_s / result['total_s']:.1f} times as long"
    )


if __name__ == "__main__":
    main()
