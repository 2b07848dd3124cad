"""Measures import, start, memory and latency as a graph grows, before and after routine maintenance.

Each node has three numbers and a string, and five relationships to random nodes. It needs Linux.
"""

import argparse
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from benchmarks.scale.chart import draw
from benchmarks.scale.measure import DEGREE, add_member, measure, write_files
from benchmarks.scale.reopen import reopen
from samyama.testing import Cluster

CURRENT = "this build"


def _column(environment: dict[str, str], files: Path, nodes: int) -> dict[str, float]:
    column = {}
    with closing(Cluster(1, spares=1)) as cluster:
        cluster.nodes[0].environment |= environment
        for step in (measure(cluster, files, nodes), () if environment else add_member(cluster)):
            for name, value in step:
                print(f"  {name}: {value:,.2f}", file=sys.stderr)
                column[name] = value
    return column


def _print_table(columns: dict[str, dict[str, float]]) -> None:
    print(f"| relationships | {' | '.join(columns)} |\n{'| --- ' * (len(columns) + 1)}|")
    for name in max(columns.values(), key=len):
        digits = 2 if name.endswith(", s") else 0
        cells = (
            f"{found[name]:,.{digits}f}" if name in found else "" for found in columns.values()
        )
        print(f"| {name} | {' | '.join(cells)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("relationships", type=int, nargs="+", help="the size of each graph")
    parser.add_argument("--baseline", help="where `pip install --target` put a build to compare")
    parser.add_argument("--chart", type=Path, help="write cost against size to this SVG file")
    options = parser.parse_args()
    builds = {"baseline": {"PYTHONPATH": options.baseline}} if options.baseline else {}
    builds[CURRENT] = {}
    results: dict[tuple[int, str], dict[str, float]] = {}
    for relationships in options.relationships:
        with tempfile.TemporaryDirectory() as files:
            write_files(Path(files), nodes := relationships // DEGREE)
            for build, environment in builds.items():
                print(f"{relationships:,} relationships, {build}", file=sys.stderr)
                results[relationships, build] = _column(environment, Path(files), nodes)
    _print_table({f"{size:,}, {build}": column for (size, build), column in results.items()})
    for build, environment in builds.items():
        print(f"Reopening an embedded database, {build}: {reopen(environment):.2f} s of CPU")
    if options.chart:
        options.chart.write_text(
            draw({size: results[size, CURRENT] for size in options.relationships})
        )


if __name__ == "__main__":
    main()
