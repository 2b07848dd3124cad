"""``samyama bench``: a load generator for a running server."""

import sys

import click
import msgspec
from rich.table import Table

from samyama._base.exit_codes import Exit
from samyama._cli.connection import connect, current_login, login_options, usage_errors
from samyama._cli.output import echo_json, json_option
from samyama._cli.terminal import Console
from samyama._client.address import Address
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
from samyama.errors import Unreachable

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
    help="Bolt address, as HOST:PORT, or bolt+s://HOST:PORT with --ca. Repeatable.",
)
@click.option("--connections", default=64, show_default=True, help="Number of connections.")
@click.option("--depth", default=1, show_default=True, help="Pipelined requests per connection.")
@click.option("--threads", default=1, show_default=True, help="Load generator threads.")
@click.option("--duration-s", default=5.0, show_default=True, help="How long to measure.")
@click.option("--warmup-s", default=1.0, show_default=True, help="How long to warm up first.")
@click.option(
    "--read-level",
    type=click.Choice(["linearizable", "lease", "bookmark", "stale"]),
    help="Read consistency level.",
)
@click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="NAME=VALUE",
    help="VALUE is sequence:FROM, random:FROM:UNTIL, bytes:LENGTH, an integer or a string. Repeatable.",
)
@login_options
@json_option
def run(
    statement: str,
    addresses: tuple[str, ...],
    connections: int,
    depth: int,
    threads: int,
    duration_s: float,
    warmup_s: float,
    read_level: str | None,
    parameters: tuple[str, ...],
    as_json: bool,
) -> None:
    """Measure the throughput and latency of a statement.

    \b
    Example:
      samyama bench run 'MATCH (n:U {id: $id}) RETURN n.name' --param id=random:0:100000 --depth 16
    """
    servers, ca = _servers(addresses)
    load = Load(
        addresses=servers,
        ca_file=ca,
        statement=statement,
        parameters=dict(_parameter(text) for text in parameters),
        connections=connections,
        depth=depth,
        threads=threads,
        warmup_ms=round(warmup_s * 1000),
        duration_ms=round(duration_s * 1000),
        read_level=read_level,
    )
    # Verify the password once: a failed login on each connection would lock the user out.
    connect(addresses[0]).close()
    user, password = current_login().auth or (None, None)
    with usage_errors():
        try:
            # `load` itself has no credentials, because --json prints it.
            report = run_load(msgspec.structs.replace(load, user=user, password=password))
        except OSError as error:
            raise Unreachable(str(error)) from None
    if as_json:
        echo_json({"load": load, "report": report})
    else:
        _print_report(report)
    sys.exit(Exit.FAILED if report.errors else Exit.OK)


def _servers(addresses: tuple[str, ...]) -> tuple[list[str], str | None]:
    """Return each address as HOST:PORT, and the CA file if they use TLS."""
    with usage_errors():
        parsed = [Address.parse(address) for address in addresses]
    ca = current_login().ca if parsed[0].verify else None
    if any(address.routed or address.verify != (True if ca else None) for address in parsed):
        raise click.UsageError(
            "specify all addresses as HOST:PORT, or all as bolt+s://HOST:PORT with --ca"
        )
    return [address.servers[0] for address in parsed], ca


def _parameter(text: str) -> tuple[str, Generator]:
    name, equals, value = text.partition("=")
    if not equals:
        raise click.BadParameter(f"{text}: expected NAME=VALUE")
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
