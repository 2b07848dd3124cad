"""Measures the release benchmarks, and compares each with its required ratio."""

import sys
import tempfile
from pathlib import Path

import click
import msgspec

from benchmarks.release.suite import Measurement, measure
from benchmarks.release.table import print_suite
from samyama._cli.terminal import Console


@click.command()
@click.option(
    "--seconds",
    default=5.0,
    show_default=True,
    help="Duration of each load, after a one-second warm-up.",
)
@click.option(
    "--directory",
    type=click.Path(file_okay=False, exists=True, path_type=Path),
    help="A directory on the disk to measure (default: a temporary one).",
)
@click.option(
    "--json",
    "json_file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Also write the results to this file.",
)
@click.option(
    "--store-report",
    type=click.Path(dir_okay=False, exists=True, path_type=Path),
    help="Also evaluate this graph store report from `make bench NAME=release`.",
)
def main(
    seconds: float, directory: Path | None, json_file: Path | None, store_report: Path | None
) -> None:
    """Run the release benchmarks on real processes. Exits with 1 if a result exceeds its limit."""

    def report(result: Measurement) -> None:
        click.echo(f"{result.name}: {result.value:.6g}", err=True)

    with tempfile.TemporaryDirectory(prefix="samyama-bench-", dir=directory) as path:
        store = store_report.read_text("utf-8") if store_report else None
        suite = measure(Path(path), round(seconds * 1000), report, store)
    console = Console() if sys.stdout.isatty() else Console(width=170)
    print_suite(console, suite)
    if json_file is not None:
        json_file.write_bytes(msgspec.json.format(msgspec.json.encode(suite)))
    sys.exit(0 if all(result.reached for result in suite.measured) else 1)


if __name__ == "__main__":
    main()
