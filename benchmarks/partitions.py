"""Measures the cost of querying a partitioned graph, and extrapolates it to more machines.

One node stores the graph twice: in a single database, and partitioned under a composite database. The same query
runs on both alternately.
"""

import os
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import click
import msgspec

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

__all__ = ["MACHINES", "Partitions", "chart", "measure_partitions", "estimate_seconds"]

#: The per-partition subquery, and the clause that combines its results.
SUBQUERY = "MATCH (s:Sale) WHERE s.price > 20 RETURN s.product AS product, count(*) AS sales, sum(s.price) AS revenue"
TOTAL = (
    "RETURN product, sum(sales) AS sales, sum(revenue) AS revenue ORDER BY revenue DESC LIMIT 10"
)
#: Reads no data, so it measures the fan-out overhead.
EMPTY_QUERY = "RETURN 1 AS one"
SALES = """
UNWIND range($first, $last) AS i
CREATE (:Sale {id: i, product: i % 100, price: (i * 7919) % 100})
"""
BATCH = 20_000
MACHINES = (1, 2, 4, 8, 16)


class Partitions(msgspec.Struct, frozen=True, kw_only=True):
    """Median times of several rounds, in seconds."""

    sales: int
    partitions: int
    cpus: int
    #: The graph in one database.
    unpartitioned: float
    #: The same graph in all partitions, queried through the composite database.
    joined: float
    #: One partition, queried alone.
    single: float
    #: The fan-out overhead of an empty query.
    overhead: float


def measure_partitions(
    directory: Path, sales: int, partitions: int, rounds: int, on_progress: Callable[[str], None]
) -> Partitions:
    """Fill the databases on a dedicated node, and measure them alternately."""
    with Cluster(1, directory=directory) as cluster, _connect(cluster) as connection:
        names = [f"shard{number}" for number in range(partitions)]
        connection.run("CREATE COMPOSITE DATABASE shards WAIT")
        for name in ["whole", *names]:
            connection.run(f"CREATE DATABASE {name} WAIT")
        for name in names:
            connection.run(f"CREATE ALIAS shards.{name} FOR DATABASE {name}")
        on_progress(
            f"filling one database and {partitions} partitions with {sales:,} nodes each time"
        )
        share = sales // partitions
        _fill(connection, "whole", 0, share * partitions)
        for number, name in enumerate(names):
            _fill(connection, name, number * share, share)
        joined = "UNWIND graph.names() AS g CALL (g) {{ USE graph.byName(g) {} }} {}"
        queries = {
            "unpartitioned": ("whole", f"CALL () {{ {SUBQUERY} }} {TOTAL}"),
            "joined": ("shards", joined.format(SUBQUERY, TOTAL)),
            "single": (names[0], f"CALL () {{ {SUBQUERY} }} {TOTAL}"),
            "overhead": ("shards", joined.format(EMPTY_QUERY, "RETURN count(*)")),
        }
        unpartitioned, partitioned = (
            connection.run(queries[variant][1], db=queries[variant][0]).rows
            for variant in ("unpartitioned", "joined")
        )
        if unpartitioned != partitioned:
            raise RuntimeError(f"the results differ: {unpartitioned} and {partitioned}")
        times: dict[str, list[float]] = {variant: [] for variant in queries}
        for _ in range(rounds):
            for variant, (database, text) in queries.items():
                times[variant].append(_seconds(connection, database, text))
        medians = {variant: statistics.median(result) for variant, result in times.items()}
        return Partitions(
            sales=share * partitions,
            partitions=partitions,
            cpus=len(os.sched_getaffinity(0)),
            **medians,
        )


def _connect(cluster: Cluster) -> BoltConnection:
    return BoltConnection(cluster.leader().bolt, timeout_s=300)


def _fill(connection: BoltConnection, database: str, first: int, count: int) -> None:
    for start in range(first, first + count, BATCH):
        last = min(start + BATCH, first + count) - 1
        connection.run(SALES, {"first": start, "last": last}, db=database)


def _seconds(connection: BoltConnection, database: str, text: str) -> float:
    started = time.perf_counter()
    connection.run(text, db=database, mode="r")
    return time.perf_counter() - started


def estimate_seconds(measured: Partitions, machines: int) -> float:
    """Estimate the query time with one partition per CPU on all machines.

    Each CPU scans its share at the measured single-partition speed. The overhead is proportional to the number of
    partitions, because one node coordinates them all.
    """
    cpus = measured.cpus * machines
    scan_s = measured.single * measured.partitions / cpus
    return scan_s + measured.overhead * cpus / measured.partitions


def chart(measured: Partitions) -> Iterator[str]:
    """Render the speed-up by number of machines as text."""
    yield "machines  partitions  time ms  times faster than one database on one machine"
    for machines in MACHINES:
        seconds = estimate_seconds(measured, machines)
        speedup = measured.unpartitioned / seconds
        bar = "█" * max(1, round(2 * speedup))
        yield f"{machines:8}  {machines * measured.cpus:10}  {seconds * 1000:7.1f}  {bar} {speedup:.1f}"


@click.command()
@click.option("--sales", default=1_000_000, show_default=True, help="Nodes of the graph.")
@click.option("--partitions", default=4, show_default=True)
@click.option("--rounds", default=9, show_default=True, help="Report the median of this many runs.")
def main(sales: int, partitions: int, rounds: int) -> None:
    """Compare a single database with a partitioned one, and chart the estimated scaling."""

    def report(text: str) -> None:
        click.echo(text, err=True)

    with tempfile.TemporaryDirectory(prefix="samyama-bench-") as directory:
        result = measure_partitions(Path(directory), sales, partitions, rounds, report)
    click.echo(f"Measured on this machine with {result.cpus} processors, {result.sales:,} nodes:")
    rows = {
        "in one database": result.unpartitioned,
        f"in {result.partitions} partitions": result.joined,
        "one of the partitions alone": result.single,
        f"empty query on {result.partitions} partitions": result.overhead,
    }
    for name, seconds in rows.items():
        click.echo(f"  {name:40} {seconds * 1000:8.2f} ms")
    click.echo("\nEstimated from these results, with one partition for each core of each machine:")
    for line in chart(result):
        click.echo(f"  {line}")


if __name__ == "__main__":
    main()
