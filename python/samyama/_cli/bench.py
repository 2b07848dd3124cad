"""``samyama bench``: a load generator for a running server."""

from __future__ import annotations

import sys
from pathlib import Path

import click
import msgspec
from rich.table import Table

from samyama._cli.output import echo
from samyama._cli.terminal import Console
from samyama._ops.load_generator import (
    Generator,
    Load,
    Random,
    Report,
    Sequence,
    Text,
    TextBytes,
    run_load,
)

__all__ = ["command"]


@click.group()
def command() -> None:
    """Generate load against a running server."""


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
    _print_report(report)
    if json_file is not None:
        json_file.write_bytes(
            msgspec.json.format(msgspec.json.encode({"load": load, "report": report}))
        )
    sys.exit(1 if report.errors else 0)


def _parameter(text: str) -> tuple[str, Generator]:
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


def _print_report(report: Report) -> None:
    latency = report.latency
    latencies_us = (latency.p50_us, latency.p99_us, latency.p999_us, latency.max_us)
    errors = ", ".join(f"{code}: {count}" for code, count in report.errors.items())
    table = Table(show_header=False)
    table.add_row("operations per second", f"{report.per_s:,.1f}")
    table.add_row("P50, P99, P99.9, max ms", ", ".join(f"{us / 1000:.2f}" for us in latencies_us))
    table.add_row("each second", " ".join(map(str, report.per_second)))
    table.add_row("rows", str(report.rows))
    table.add_row("errors", errors or "none")
    table.add_row("load generator CPU", f"{report.cpu_us_per_operation:.2f} us per operation")
    Console().print(table)
