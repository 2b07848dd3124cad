"""Compares approximate vector search with an exact scan, in an embedded database.

The vectors are synthetic. Like text embeddings, they form clusters and vary in far fewer directions than they have
dimensions. Each cluster has its own random centre and directions. A vector is the centre, plus a
normally distributed step of about the same length in these directions, plus a fifth of that length as noise in all
directions. Queries are drawn in the same way, and are not in the index.

All times are CPU times of the whole process, and include the call from Python.
"""

import importlib.util
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import click
import numpy as np

import samyama

__all__ = ["Shape", "measure_vectors"]

NEIGHBOURS = 10
BATCH_ROWS = 500
#: Approximate searches are repeated, because one pass over the queries is too short to be timed well.
PASSES = 5
SEARCH = f"CALL db.index.vector.queryNodes('near', {NEIGHBOURS}, $query, $options) YIELD node RETURN collect(node.i)"
#: The options of each measured search. The property ``part`` has the values 0 to 99.
CASES: dict[str, dict[str, Any]] = {
    "default": {},
    "candidates: 20": {"candidates": 20},
    "candidates: 32": {"candidates": 32},
    **{
        f"filter keeps {n}%": {"candidates": 32, "filter": {"part": {"lt": n}}} for n in (50, 10, 1)
    },
}


@dataclass(frozen=True)
class Shape:
    """How many vectors there are, and how they are distributed."""

    count: int
    dimensions: int
    clusters: int
    directions: int

    def draw(self, count: int) -> Any:
        """Return an array with one vector of length 1 in each row."""
        random = np.random.default_rng(0)
        normal = partial(random.standard_normal, dtype=np.float32)
        cluster_of = random.integers(self.clusters, size=count)
        vectors: Any = 0.2 * normal((count, self.dimensions))
        for cluster in range(self.clusters):
            members = np.flatnonzero(cluster_of == cluster)
            directions = normal((self.directions, self.dimensions)) / self.directions**0.5
            steps = np.einsum("ij,jk", normal((len(members), self.directions)), directions)
            vectors[members] += normal(self.dimensions) + steps
        return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


@dataclass(frozen=True)
class _Results:
    neighbours: list[list[int]]
    mean_ms: float

    def compare_with(self, exact: _Results, name: str) -> str:
        hits = sum(len({*a} & {*b}) for a, b in zip(self.neighbours, exact.neighbours, strict=True))
        recall = hits / max(1, sum(map(len, exact.neighbours)))
        return f"{name:24}{recall:8.3f}{self.mean_ms:10.3f}{exact.mean_ms:10.2f}{exact.mean_ms / self.mean_ms:10.1f}"


def _run_queries(
    search: Callable[[Any], list[int]], queries: Sequence[Any], passes: int
) -> _Results:
    search(queries[0])
    started = time.process_time()
    neighbours = [search(query) for _ in range(passes) for query in queries]
    return _Results(
        neighbours[: len(queries)], (time.process_time() - started) * 1000 / len(neighbours)
    )


def measure_vectors(shape: Shape, query_count: int) -> Iterator[str]:
    """Yield the lines of the report as they are measured."""
    yield (
        f"{shape.count:,} synthetic vectors of {shape.dimensions} numbers in {shape.clusters} clusters, each of which "
        f"varies in {shape.directions} directions, with noise. Cosine, {query_count} queries, CPU times."
    )
    samples = shape.draw(shape.count + query_count)
    vectors, queries = samples[: shape.count], samples[shape.count :]
    with tempfile.TemporaryDirectory() as directory:
        yield from _measure_searches(directory, vectors, queries)
        yield _measure_start(directory, queries[0].tolist())


def _measure_start(directory: str, query: list[float]) -> str:
    started = time.monotonic()
    with samyama.open(directory) as db:
        db.execute("MATCH (t:Text) RETURN count(t)").consume()
        ready = time.monotonic()
        while db.execute("SHOW VECTOR INDEXES YIELD state").value() != ["ONLINE"]:
            time.sleep(0.01)
        db.execute(SEARCH, {"query": query, "options": {}}).consume()
        return f"startup: ready after {ready - started:.2f} s, the index {time.monotonic() - ready:.2f} s later"


def _measure_searches(directory: str, vectors: Any, queries: Any) -> Iterator[str]:
    with samyama.open(directory) as db, db.session() as session:
        yield from _load(db, vectors)

        def search(options: dict[str, Any], query: list[float]) -> list[int]:
            return list(session.run(SEARCH, {"query": query, "options": options}).value()[0])

        yield f"{'the ten nearest':24}{'recall':>8}{'ms':>10}{'scan, ms':>10}{'faster':>10}"
        unfiltered = _run_queries(partial(search, {"exact": True}), queries.tolist(), 1)
        for name, options in CASES.items():
            exact, passes = unfiltered, PASSES
            if "filter" in options:
                exact, passes = (
                    _run_queries(partial(search, {**options, "exact": True}), queries.tolist(), 1),
                    1,
                )
            yield _run_queries(partial(search, options), queries.tolist(), passes).compare_with(
                exact, name
            )
    if importlib.util.find_spec("usearch"):
        yield from _measure_usearch(vectors, queries, unfiltered)


def _load(db: samyama.Database, vectors: Any) -> Iterator[str]:
    for first in range(0, len(vectors), BATCH_ROWS):
        rows = [list(row) for row in enumerate(vectors[first : first + BATCH_ROWS].tolist(), first)]
        db.execute(
            "UNWIND $rows AS r CREATE (:Text {i: r[0], part: r[0] % 100, v: r[1]})", rows=rows
        )
    started = time.process_time()
    db.execute("CREATE VECTOR INDEX near FOR (t:Text) ON t.v").consume()
    created = time.process_time()
    yield f"CREATE VECTOR INDEX: {created - started:.2f} s"
    while db.execute("SHOW VECTOR INDEXES YIELD populationPercent").value() != [100]:
        time.sleep(0.5)
    yield f"background build: {time.process_time() - created:.1f} s"


def _measure_usearch(vectors: Any, queries: Any, exact: _Results) -> Iterator[str]:
    from usearch.index import Index

    index = Index(ndim=vectors.shape[1], metric="cos")
    started = time.process_time()
    index.add(np.arange(len(vectors)), vectors, threads=1)
    built_s = time.process_time() - started
    neighbours = _run_queries(
        lambda query: index.search(query, NEIGHBOURS, threads=1).keys.tolist(), queries, PASSES
    )
    yield neighbours.compare_with(exact, "usearch (defaults)")
    yield f"usearch build: {built_s:.1f} s"


@click.command()
@click.option(
    "--count", default=100_000, type=click.IntRange(1), show_default=True, help="Vector count."
)
@click.option("--dimensions", default=384, type=click.IntRange(1), show_default=True)
@click.option("--clusters", default=100, type=click.IntRange(1), show_default=True)
@click.option(
    "--directions",
    default=24,
    type=click.IntRange(1),
    show_default=True,
    help="Intrinsic dimensions of each cluster.",
)
@click.option("--queries", default=200, type=click.IntRange(1), show_default=True)
def main(count: int, dimensions: int, clusters: int, directions: int, queries: int) -> None:
    """Measure recall and speed of a vector index against the scan, and against usearch if that is installed."""
    for line in measure_vectors(Shape(count, dimensions, clusters, directions), queries):
        click.echo(line)


if __name__ == "__main__":
    main()
