"""``samyama bench``: measures a running server, or all figures that a release has to reach."""

from __future__ import annotations

import sys
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

import click

from samyama.cli.output import echo

if TYPE_CHECKING:
    from samyama.bench.load import Generator

__all__ = ["command"]


@click.group()
def command() -> None:
    """Measure performance. The load generator shares the machine's cores; the tables show how much it uses."""


@command.command()
@click.argument("statement")
@click.option(
    "--address",
    "addresses",
    multiple=True,
    default=["127.0.0.1:7687"],
    show_default=True,
    help="host:port.",
)
@click.option("--connections", default=64, show_default=True)
@click.option(
    "--depth", default=1, show_default=True, help="Requests on their way on each connection."
)
@click.option("--threads", default=1, show_default=True, help="Of the generator.")
@click.option("--seconds", default=5.0, show_default=True)
@click.option("--warm-up-seconds", default=1.0, show_default=True)
@click.option(
    "--read-level",
    type=click.Choice(["linearizable", "lease", "bookmark", "stale"]),
    help="What reads promise.",
)
@click.option(
    "--parameter",
    "parameters",
    multiple=True,
    metavar="NAME=VALUE",
    help="sequence:FROM, random:FROM:UNTIL, bytes:LENGTH, a number, or a text.",
)
@click.option(
    "--json",
    "json_file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write the report there, too.",
)
def run(
    statement: str,
    addresses: tuple[str, ...],
    connections: int,
    depth: int,
    threads: int,
    seconds: float,
    warm_up_seconds: float,
    read_level: str | None,
    parameters: tuple[str, ...],
    json_file: Path | None,
) -> None:
    """Send one STATEMENT to a running server again and again, and print throughput and latency.

    \b
    Example:
      samyama bench run 'MATCH (n:U {id: $id}) RETURN n.name' --parameter id=random:0:100000 --depth 16
    """
    import msgspec

    from samyama._terminal import Console
    from samyama.bench.load import Load, run_load
    from samyama.bench.table import print_report

    load = Load(
        addresses=list(addresses),
        statement=statement,
        parameters=dict(_parameter(text) for text in parameters),
        connections=connections,
        depth=depth,
        threads=threads,
        warmup_ms=round(warm_up_seconds * 1000),
        duration_ms=round(seconds * 1000),
        read_level=read_level,
    )
    try:
        report = run_load(load)
    except (OSError, ValueError) as error:
        echo(f"samyama bench: {error}", err=True)
        sys.exit(2)
    print_report(Console(), report)
    if json_file is not None:
        json_file.write_bytes(
            msgspec.json.format(msgspec.json.encode({"load": load, "report": report}))
        )
    sys.exit(1 if report.errors else 0)


def _parameter(text: str) -> tuple[str, Generator]:
    from samyama.bench.load import Random, Sequence, Text, TextBytes

    name, equals, value = text.partition("=")
    if not equals:
        raise click.BadParameter(f"{text}: write NAME=VALUE")
    kind, *rest = value.split(":")
    try:
        match kind, rest:
            case "sequence", [start]:
                return name, Sequence(int(start))
            case "random", [start, until]:
                return name, Random(int(start), int(until))
            case "bytes", [length]:
                return name, TextBytes(int(length))
    except ValueError as error:
        raise click.BadParameter(f"{text}: {error}") from None
    return name, int(value) if value.lstrip("-").isdigit() else Text(value)


@command.command()
@click.option(
    "--seconds", default=5.0, show_default=True, help="Of each load, after a second of warming up."
)
@click.option(
    "--directory",
    type=click.Path(file_okay=False, exists=True, path_type=Path),
    help="On the disk that is to be measured; a temporary directory if it is left out.",
)
@click.option(
    "--json",
    "json_file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write everything there, too.",
)
@click.option(
    "--store-report",
    type=click.Path(dir_okay=False, exists=True, path_type=Path),
    help="Judge this output of the graph store's own benchmark, too; `make bench` makes it.",
)
def suite(
    seconds: float, directory: Path | None, json_file: Path | None, store_report: Path | None
) -> None:
    """Start real processes and measure the figures of a release. Exit code 1: a figure missed its floor.

    \b
    Example: samyama bench suite --seconds 2
    """
    import msgspec

    from samyama._terminal import Console
    from samyama.bench.suite import Measured, measure
    from samyama.bench.table import print_suite

    def told(one: Measured) -> None:
        echo(f"{one.name}: {one.value:.6g}", err=True)

    with tempfile.TemporaryDirectory(prefix="samyama-bench-", dir=directory) as place:
        store = store_report.read_text("utf-8") if store_report else None
        done = measure(Path(place), round(seconds * 1000), told, store)
    console = Console() if sys.stdout.isatty() else Console(width=170)
    print_suite(console, done)
    if json_file is not None:
        json_file.write_bytes(msgspec.json.format(msgspec.json.encode(done)))
    sys.exit(0 if all(one.reached for one in done.measured) else 1)


@command.command()
@click.option("--seconds", default=3.0, show_default=True, help="Of each load.")
@click.option("--rounds", default=5, show_default=True, help="The median of so many loads counts.")
def security(seconds: float, rounds: int) -> None:
    """Measure what passwords and TLS cost. Exit code 1: reads or writes lose more than they may.

    \b
    Example: samyama bench security --seconds 2 --rounds 3
    """
    from samyama.bench.security import Cost, measure_security

    floors = {"off": 0.0, "logon": 0.95, "logon and TLS": 0.85}

    def told(one: Cost) -> None:
        echo(
            f"{one.load}, {one.kind}: {one.per_s:,.0f}/s, {one.share:.1%} (at least {floors[one.kind]:.0%})"
        )

    with tempfile.TemporaryDirectory(prefix="samyama-bench-") as place:
        costs = measure_security(Path(place), round(seconds * 1000), rounds, told)
    sys.exit(0 if all(one.share >= floors[one.kind] for one in costs) else 1)


@command.command()
@click.option("--nodes", default=1_000_000, show_default=True, type=click.IntRange(1_000))
@click.option(
    "--batch",
    default=10_000,
    show_default=True,
    type=click.IntRange(1),
    help="Rows in one statement.",
)
@click.option(
    "--only",
    type=click.Choice(["memory", "sizes", "node"]),
    help="Measure only the memory by part, the price of a relationship by graph size, or the life of one node.",
)
def bulk(nodes: int, batch: int, only: str | None) -> None:
    """Measure bulk writes, memory, a start, and the deletion of a graph with 3.2 relationships a node.

    \b
    Example: samyama bench bulk --nodes 100000
    """
    from samyama.bench.bulk import measure_memory, measure_node, measure_sizes

    parts = {
        "memory": measure_memory(nodes),
        "sizes": measure_sizes(nodes, batch),
        "node": measure_node(nodes, batch),
    }
    for part in [only] if only else parts:
        for figure in parts[part]:
            echo(f"{figure.name:68} {figure.value:12,.2f} {figure.unit}")


@command.command()
@click.option(
    "--count", default=100_000, type=click.IntRange(1), show_default=True, help="Of vectors."
)
@click.option("--dimensions", default=384, type=click.IntRange(1), show_default=True)
@click.option("--clusters", default=100, type=click.IntRange(1), show_default=True)
@click.option(
    "--directions",
    default=24,
    type=click.IntRange(1),
    show_default=True,
    help="In which a cluster varies.",
)
@click.option("--queries", default=200, type=click.IntRange(1), show_default=True)
def vectors(count: int, dimensions: int, clusters: int, directions: int, queries: int) -> None:
    """Measure recall and speed of a vector index against the scan, and against usearch if that is installed.

    \b
    Example: samyama bench vectors --count 20000
    """
    try:
        from samyama.bench.vectors import Shape, measure_vectors
    except ModuleNotFoundError as error:
        raise click.UsageError(f"this needs a package: pip install {error.name}") from None
    for line in measure_vectors(Shape(count, dimensions, clusters, directions), queries):
        echo(line)


@command.command()
@click.option(
    "--count", default=20_000, type=click.IntRange(1), show_default=True, help="Of texts."
)
def fulltext(count: int) -> None:
    """Measure a full-text index against the library tantivy.

    \b
    Example: samyama bench fulltext --count 5000
    """
    try:
        from samyama.bench.fulltext import measure_fulltext
    except ModuleNotFoundError as error:
        raise click.UsageError(f"this needs a package: pip install {error.name}") from None
    for line in measure_fulltext(count):
        echo(line)


@command.command()
@click.option("--sales", default=1_000_000, show_default=True, help="Nodes of the graph.")
@click.option("--partitions", default=4, show_default=True)
@click.option("--rounds", default=9, show_default=True, help="The median of so many counts.")
def partitions(sales: int, partitions: int, rounds: int) -> None:
    """Ask one graph in one database and cut into partitions, and draw how that grows with machines.

    \b
    Example: samyama bench partitions --sales 200000
    """
    from samyama.bench.partitions import chart, measure_partitions

    def told(text: str) -> None:
        echo(text, err=True)

    with tempfile.TemporaryDirectory(prefix="samyama-bench-") as place:
        found = measure_partitions(Path(place), sales, partitions, rounds, told)
    echo(f"Measured on this machine with {found.processors} processors, {found.sales:,} nodes:")
    rows = {
        "in one database": found.whole,
        f"in {found.partitions} partitions": found.joined,
        "one of the partitions alone": found.one,
        f"asking {found.partitions} partitions for nothing": found.asking,
    }
    for name, seconds in rows.items():
        echo(f"  {name:40} {seconds * 1000:8.2f} ms")
    echo("\nWorked out from these figures, with one partition for each processor of each machine:")
    for line in chart(found):
        echo(f"  {line}")


@command.command()
@click.option("--count", default=200, show_default=True, type=click.IntRange(3), help="Databases.")
@click.option(
    "--written",
    default=50,
    show_default=True,
    type=click.IntRange(1, 64),
    help="So many are written at once.",
)
@click.option("--seconds", default=3.0, show_default=True, help="Of each load.")
@click.option("--rounds", default=3, show_default=True, help="The median of so many loads counts.")
def databases(count: int, written: int, seconds: float, rounds: int) -> None:
    """Measure many databases on three nodes: when idle, under writes, and when a node dies.

    \b
    Example: samyama bench databases --count 30 --written 10
    """
    from samyama.bench.databases import measure_databases
    from samyama.testing import Cluster

    duration_ms = round(seconds * 1000)
    with Cluster(3) as cluster:
        for line in measure_databases(cluster, count, min(written, count), duration_ms, rounds):
            echo(line)
