"""Compares the graph algorithms with a real GDS: ``make long NAME=against-gds``."""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import click
from tests.embedded.against_neo4j.neo4j import Neo4j
from tests.embedded.algorithms.planted import (
    communities,
    link_accuracy,
    load_planted,
    modularity,
    planted_graph,
)
from tests.embedded.algorithms.queries import RunQuery, differs, load, results

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

RECORDED = Path(__file__).with_name("gds.jsonl")
#: The graph whose results ``test_algorithms.py`` compares without Java.
RECORDED_SEED, RECORDED_NODES = 1, 12
QUALITY_RATIO_MIN = 0.99
_UNDIRECTED = "{R: {orientation: 'UNDIRECTED'}}"


@contextmanager
def query_functions() -> Iterator[tuple[RunQuery, RunQuery]]:
    """Yield a query function for Samyama and one for GDS."""
    with (
        Cluster(1) as cluster,
        Neo4j(options=["-Xmx2g", "-XX:TieredStopAtLevel=1"], has_gds=True) as neo4j,
        BoltConnection(cluster.nodes[0].bolt, timeout_s=3_600) as ours,
        BoltConnection(neo4j.address, timeout_s=3_600) as theirs,
    ):
        yield partial(_rows, ours), partial(_rows, theirs)


def _rows(connection: BoltConnection, query: str, parameters: dict[str, Any]) -> Any:
    return connection.run(query, parameters).rows


def _rows_or_error(run_query: RunQuery, query: str, parameters: dict[str, Any]) -> Any:
    """Some statements are invalid for some graphs, and must then fail in both databases."""
    try:
        return run_query(query, parameters)
    except BoltFailure as failure:
        return failure.code


@click.command()
@click.option("--graphs", default=20, help="The number of generated graphs.")
@click.option("--record", is_flag=True, help="Record GDS's results for `make test`.")
def main(graphs: int, *, record: bool) -> None:
    """Check that deterministic algorithms match GDS, and that the others approach its quality."""
    compared = mismatches = 0
    with query_functions() as sides:
        for seed in range(RECORDED_SEED, RECORDED_SEED + graphs):
            for run_query in sides:
                load(run_query, seed, RECORDED_NODES + 3 * (seed - RECORDED_SEED))
            ours, theirs = (list(results(partial(_rows_or_error, side))) for side in sides)
            if record and seed == RECORDED_SEED:
                RECORDED.write_text(
                    "".join(f"{json.dumps(rows, sort_keys=True)}\n" for _, rows in theirs), "utf-8"
                )
            for (statement, actual), (_, expected) in zip(ours, theirs, strict=True):
                compared += 1
                if differs(actual, expected):
                    mismatches += 1
                    click.echo(f"graph {seed}: {statement}\n  here {actual}\n  GDS  {expected}")
        click.echo(f"{compared} results on {graphs} graphs, {mismatches} differ")
        ratios = [
            ratio for mixing in (0.1, 0.3, 0.5, 0.7) for ratio in _quality_ratios(sides, mixing)
        ]
    sys.exit(mismatches > 0 or min(ratios) < QUALITY_RATIO_MIN)


def _quality_ratios(sides: tuple[RunQuery, RunQuery], mixing: float) -> Iterator[float]:
    edges, graph = planted_graph(3_000, 20_000, 1, mixing), f"planted {mixing}"
    for run_query in sides:
        run_query("MATCH (n) DETACH DELETE n", {})
        load_planted(run_query, 3_000, edges)
        run_query(f"CALL gds.graph.project($graph, 'N', {_UNDIRECTED})", {"graph": graph})
    for name, configuration in (("louvain", {}), ("leiden", {"randomSeed": 1})):
        ours, theirs = (
            modularity(edges, communities(run_query, name, graph, configuration))
            for run_query in sides
        )
        click.echo(f"{name}, {mixing:.0%} between groups: modularity {ours:.4f}, GDS {theirs:.4f}")
        yield ours / theirs
    ours, theirs = (link_accuracy(run_query, edges, graph) for run_query in sides)
    click.echo(f"node2vec, {mixing:.0%} between groups: link accuracy {ours:.3f}, GDS {theirs:.3f}")
    yield ours / theirs


if __name__ == "__main__":
    main()
