"""Times projection plus algorithm in Samyama, GDS and NetworKit: ``make bench NAME=gds``."""

import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import geometric_mean

import click
import numpy as np
import psutil
from benchmarks.against_gds.networkit import NetworKit
from tests.embedded.against_neo4j.neo4j import LTS, Neo4j, bulk_import
from tests.embedded.algorithms.planted import planted_graph

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

_TIMEOUT_S = 3_600
#: Both JIT compilers and the default collector are on, and the page cache holds the whole store.
_JAVA_OPTIONS = ("-Xms6g", "-Xmx6g", "-XX:+UseG1GC", "-DpageCacheMiB=2048")
#: Stop repeating an algorithm after this total time. The JIT is warm by then.
_TIME_BUDGET_S = 20
_VECTOR_DIMENSION = 16
_UNDIRECTED = "'N', {R: {orientation: 'UNDIRECTED'}}"


@dataclass(frozen=True)
class _Algorithm:
    call: str
    projection: str = "'N', 'R'"
    #: GDS takes minutes with more relationships than this.
    relationships_max: int = sys.maxsize


_ALGORITHMS = {
    "pageRank": _Algorithm("pageRank.stats('g') YIELD ranIterations"),
    "degree": _Algorithm("degree.stats('g') YIELD computeMillis"),
    "betweenness, 64 sources": _Algorithm(
        "betweenness.stats('g', {samplingSize: 64}) YIELD computeMillis",
        relationships_max=1_000_000,
    ),
    "betweenness": _Algorithm(
        "betweenness.stats('g') YIELD computeMillis", relationships_max=100_000
    ),
    "closeness": _Algorithm("closeness.stats('g') YIELD computeMillis", relationships_max=100_000),
    "wcc": _Algorithm("wcc.stats('g') YIELD componentCount"),
    "scc": _Algorithm("scc.stats('g') YIELD componentCount"),
    "louvain": _Algorithm("louvain.stats('g') YIELD modularity", _UNDIRECTED, 1_000_000),
    "leiden": _Algorithm("leiden.stats('g') YIELD modularity", _UNDIRECTED),
    "labelPropagation": _Algorithm("labelPropagation.stats('g') YIELD communityCount", _UNDIRECTED),
    "triangleCount": _Algorithm("triangleCount.stats('g') YIELD globalTriangleCount", _UNDIRECTED),
    "kcore": _Algorithm("kcore.stats('g') YIELD degeneracy", _UNDIRECTED),
    "dijkstra": _Algorithm(
        "allShortestPaths.dijkstra.mutate('g', {sourceNode: $source, relationshipWeightProperty: 'w',"
        " mutateRelationshipType: 'P'}) YIELD relationshipsWritten",
        "'N', {R: {properties: 'w'}}",
    ),
    "nodeSimilarity": _Algorithm(
        "nodeSimilarity.stats('g') YIELD similarityPairs", relationships_max=100_000
    ),
    "knn": _Algorithm(
        "knn.stats('g', {nodeProperties: 'v'}) YIELD similarityPairs",
        "{N: {properties: 'v'}}, 'R'",
        1_000_000,
    ),
    "fastRP": _Algorithm(
        "fastRP.stats('g', {embeddingDimension: 64}) YIELD nodeCount", _UNDIRECTED
    ),
}


@dataclass(frozen=True)
class _Run:
    elapsed_s: float
    result: object


def _write_csv(directory: Path, nodes: int, edges: list[list[int]]) -> list[str]:
    """Return the arguments with which both importers read the files."""
    vectors = np.random.default_rng(1).normal(size=(nodes, _VECTOR_DIMENSION)).round(3)
    with (directory / "nodes.csv").open("w") as file:
        file.write(":ID,k:long,v:float[]\n")
        file.writelines(
            f"{k},{k},{';'.join(map(str, vector))}\n" for k, vector in enumerate(vectors.tolist())
        )
    with (directory / "relationships.csv").open("w") as file:
        file.write(":START_ID,:END_ID,w:double\n")
        file.writelines(f"{a},{b},{1 + (a + b) % 10}\n" for a, b in edges)
    return [
        "--id-type=integer",
        f"--nodes=N={directory}/nodes.csv",
        f"--relationships=R={directory}/relationships.csv",
    ]


@contextmanager
def _servers(directory: Path, arguments: list[str]) -> Iterator[tuple[Cluster, Neo4j]]:
    data, home = directory / "samyama" / "node-1" / "data", directory / "neo4j"
    data.parent.mkdir(parents=True)
    home.mkdir()
    command = [sys.executable, "-m", "samyama", "import", *arguments, "--to", str(data)]
    subprocess.run(command, stdout=sys.stderr, check=True)
    bulk_import(home, arguments, LTS)
    with (
        Cluster(1, directory=directory / "samyama") as cluster,
        Neo4j(home, _JAVA_OPTIONS, has_gds=True) as neo4j,
    ):
        yield cluster, neo4j


def _measure(work: Callable[[], object]) -> _Run:
    start_s = time.perf_counter()
    result = work()
    return _Run(time.perf_counter() - start_s, result)


def _call(address: str, source_key: int, spec: _Algorithm) -> _Run:
    with BoltConnection(address, timeout_s=_TIMEOUT_S) as connection:
        source = connection.run("MATCH (n:N {k: $k}) RETURN id(n) LIMIT 1", {"k": source_key}).value

        def work() -> object:
            connection.run(f"CALL gds.graph.project('g', {spec.projection})")
            return connection.run(f"CALL gds.{spec.call}", {"source": source}).value

        run = _measure(work)
        connection.run("CALL gds.graph.drop('g') YIELD graphName")
    return run


def _best(sides: Mapping[str, Callable[[], _Run]], runs: int) -> dict[str, _Run]:
    """Alternate between the systems, so that machine noise affects them equally."""
    history: dict[str, list[_Run]] = {name: [] for name in sides}
    for _ in range(runs):
        for name, side in sides.items():
            if sum(run.elapsed_s for run in history[name]) < _TIME_BUDGET_S:
                history[name].append(side())
    return {name: min(samples, key=lambda run: run.elapsed_s) for name, samples in history.items()}


@click.command()
@click.option("--relationships", default=1_000_000, help="Ten per node.")
@click.option("--runs", default=3, help="The best run counts, to exclude JIT warm-up.")
def main(relationships: int, runs: int) -> None:
    """Time each algorithm together with its projection, in Samyama, GDS and NetworKit."""
    nodes, ratios = relationships // 10, []
    edges = planted_graph(nodes, relationships, 1)
    with tempfile.TemporaryDirectory(prefix="bench-gds-") as name:
        arguments, source_key = _write_csv(Path(name), nodes, edges), edges[0][0]
        del edges
        with _servers(Path(name), arguments) as (cluster, neo4j):
            (node,) = cluster.nodes
            networkit = NetworKit(node.http)
            reading = _best({"reading": partial(_measure, networkit.read)}, runs)["reading"]
            assert reading.result == relationships, "NetworKit gets all relationships"
            click.echo(f"{relationships:,} relationships, {psutil.cpu_count()} cores")
            click.echo(f"Reading them for NetworKit takes {reading.elapsed_s:.3f} s more.")
            # The first call loads Java's classes and fills the page cache, so it is not timed.
            for address in (node.bolt, neo4j.address):
                _call(address, source_key, _ALGORITHMS["degree"])
            for algorithm, spec in _ALGORITHMS.items():
                sides = {"Samyama": partial(_call, node.bolt, source_key, spec)}
                if relationships <= spec.relationships_max:
                    sides["GDS"] = partial(_call, neo4j.address, source_key, spec)
                if algorithm in networkit.algorithms:
                    sides["NetworKit"] = partial(_measure, networkit.algorithms[algorithm])
                if len(sides) > 1:
                    start_s, other_cpu_s = time.perf_counter(), _other_cpu_s(node.pid, neo4j.pid)
                    best = _best(sides, runs)
                    other_cpu_s = _other_cpu_s(node.pid, neo4j.pid) - other_cpu_s
                    _report(algorithm, best, other_cpu_s / (time.perf_counter() - start_s))
                    if "GDS" in best:
                        ratios.append(best["GDS"].elapsed_s / best["Samyama"].elapsed_s)
    click.echo(
        f"Against GDS: geometric mean {geometric_mean(ratios):.1f}, minimum {min(ratios):.1f}"
    )


def _other_cpu_s(*server_pids: int | None) -> float:
    """Return the CPU time that all other processes have used, plus a constant."""
    machine = psutil.cpu_times()
    own_times = [psutil.Process(pid).cpu_times() for pid in (None, *server_pids)]
    return (
        machine.user
        + machine.nice
        + machine.system
        - sum(process.user + process.system for process in own_times)
    )


def _report(algorithm: str, best: Mapping[str, _Run], other_cores: float) -> None:
    load = f"load {psutil.getloadavg()[0]:.1f}, other processes used {other_cores:.1f} cores"
    click.echo(f"{algorithm} ({load})")
    for side, run in best.items():
        ratio = run.elapsed_s / best["Samyama"].elapsed_s
        click.echo(f"  {side:<10}{run.elapsed_s:8.3f} s {ratio:6.1f} times   result: {run.result}")


if __name__ == "__main__":
    main()
