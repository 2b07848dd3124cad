"""Compares how fast Samyama and Ladybug, both embedded, return a million rows as an Arrow table."""

import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import ladybug
import numpy
import pyarrow
import pyarrow.parquet

import samyama

ROWS = 1_000_000
RUNS = 7
QUERIES = {
    "two integers of a relationship": "MATCH (a:P)-[:K]->(b:P) RETURN a.id AS a, b.id AS b",
    "integer, float and string": "MATCH (p:P) RETURN p.id AS id, p.score AS score, p.name AS name",
}


def _load(ours: samyama.Database, theirs: Any, directory: Path) -> None:
    random, ids = numpy.random.default_rng(1), numpy.arange(ROWS)
    nodes = pyarrow.table(
        {"id": ids, "score": random.random(ROWS), "name": [f"name {i}" for i in ids]}
    )
    pairs = pyarrow.table(
        {"a": random.integers(ROWS, size=ROWS), "b": random.integers(ROWS, size=ROWS)}
    )
    ours.execute("CREATE INDEX FOR (p:P) ON (p.id)")
    theirs.execute("CREATE NODE TABLE P(id INT64 PRIMARY KEY, score DOUBLE, name STRING)")
    theirs.execute("CREATE REL TABLE K(FROM P TO P)")
    for name, table, query in (
        ("P", nodes, "CREATE (p:P) SET p = row"),
        ("K", pairs, "MATCH (a:P {id: row.a}), (b:P {id: row.b}) CREATE (a)-[:K]->(b)"),
    ):
        for batch in table.to_batches(50_000):
            ours.execute(f"UNWIND $rows AS row {query}", rows=batch)
        pyarrow.parquet.write_table(table, directory / f"{name}.parquet")
        theirs.execute(f"COPY {name} FROM '{directory / name}.parquet'")


def _compare(variants: dict[str, Callable[[], Any]]) -> None:
    """Alternates the variants, so that machine noise affects them equally."""
    times_s: dict[str, list[float]] = {name: [] for name in variants}
    tables = {}
    for _ in range(RUNS):
        for name, variant in variants.items():
            start_s = time.perf_counter()
            tables[name] = variant()
            times_s[name].append(time.perf_counter() - start_s)
    ours, *others = (
        table.sort_by([(name, "ascending") for name in table.column_names[:2]])
        for table in tables.values()
    )
    assert all(len(table) == ROWS and table.cast(ours.schema) == ours for table in others)
    for name, samples_s in times_s.items():
        median_s = statistics.median(samples_s)
        ratio = median_s / statistics.median(times_s["Samyama"])
        print(f"  {name:<26} {1000 * median_s:6.0f} ms  {ratio:5.2f} times Samyama's")


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, samyama.open() as ours:
        theirs = ladybug.Connection(ladybug.Database(":memory:"))
        _load(ours, theirs, Path(directory))
        for title, query in QUERIES.items():
            print(f"{ROWS:,} rows, {title}; median of {RUNS} runs")
            _compare(
                {
                    "Samyama": lambda query=query: ours.execute(query).to_arrow(),
                    "Ladybug, execute": lambda query=query: theirs.execute(query).get_as_arrow(0),
                    "Ladybug, query_as_arrow": lambda query=query: theirs.query_as_arrow(
                        query, 65_536
                    ).get_as_arrow(),
                }
            )


if __name__ == "__main__":
    main()
