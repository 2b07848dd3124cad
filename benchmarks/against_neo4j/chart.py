"""Draws the README's chart from the table in ``docs/against_neo4j.md``, and prints the numbers that the README quotes.

If JSON reports of ``make bench NAME=neo4j`` are given, their results replace that table first.
"""

import argparse
import json
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import geometric_mean
from typing import Any

from benchmarks.svg import COLOURS

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/against_neo4j.md"
CHART = ROOT / "docs/images/against_neo4j.svg"

#: The title of each row of the chart, by the first part of a query's name.
GROUPS = {
    "point": "Point reads",
    "hops": "1 to 4 hops",
    "cycle": "Cycles",
    "path": "Paths",
    "aggregate": "Aggregations",
    "top": "Top k",
    "text": "Text search",
    "short": "Short reads",
    "complex": "Complex reads",
    "bi": "Analytics",
    "lsqb": "Subgraphs",
    "update": "Updates",
}
#: The layout, in pixels. ``LEFT`` and ``RIGHT`` are the ends of the axis.
WIDTH, MARGIN, LEFT, RIGHT, ROW = 640, 16, 140, 610, 26


@dataclass(frozen=True)
class Run:
    """The results for one size of the graph."""

    #: The number of relationships, for example ``10 M``.
    size: str
    #: Neo4j's elapsed time divided by Samyama's, by query name.
    ratios: dict[str, float]

    @property
    def mean(self) -> float:
        return geometric_mean(self.ratios.values())

    @property
    def worst(self) -> str:
        return min(self.ratios, key=self.ratios.__getitem__)

    def __str__(self) -> str:
        return f"{self.size} relationships: geometric mean {self.mean:.1f}×, worst query {self.ratios[self.worst]:.1f}×"


def table(reports: list[dict[str, Any]]) -> str:
    """Returns the Markdown table of JSON reports, with three columns for each report.

    Raises:
        ValueError: A query has no ratio in one of the reports. Omitting it would improve the mean.
    """
    header = ["[query](../benchmarks/against_neo4j/queries.cypher)"]
    rows = {
        result["name"]: [result["name"]]
        for report in reports
        for result in report["results"]
        if not result["name"].startswith("cliff.")
    }
    for report in sorted(reports, key=lambda report: report["relationships"]):
        header += [f"{report['relationships'] / 1e6:g} M: Samyama", "Neo4j", "ratio"]
        results = {result["name"]: result for result in report["results"] if result["ratio"]}
        for name, row in rows.items():
            if name not in results:
                raise ValueError(f"{name} was not measured on both servers in every report")
            row += [f"{results[name]['elapsed_ms'][server]:.3f}" for server in ("samyama", "neo4j")]
            row.append(f"{results[name]['ratio']:.2f}")
    rule = ["---"] + ["---:"] * (len(header) - 1)
    return "".join(f"| {' | '.join(row)} |\n" for row in (header, rule, *rows.values()))


def read_runs(page: str) -> list[Run]:
    """Reads a page whose only table has the form that ``table`` returns."""
    header, _, *rows = (row.split(" | ") for row in re.findall(r"(?m)^\| (.*) \|$", page))
    return [
        Run(header[column].partition(":")[0], {row[0]: float(row[column + 2]) for row in rows})
        for column in range(1, len(header), 3)
    ]


def draw(runs: list[Run]) -> str:
    """Returns an SVG image with a dot for each query and run. Its logarithmic axis always includes the ratio 1."""
    groups = list(dict.fromkeys(name.partition(".")[0] for name in runs[0].ratios))
    exponents = [math.log10(ratio) for run in runs for ratio in run.ratios.values()]
    low, high = math.floor(min(0, *exponents)), max(1, *exponents)
    top = ROW * (len(runs) + 2)
    bottom = top + ROW * len(groups)

    def x(ratio: float) -> float:
        return round(LEFT + (RIGHT - LEFT) * (math.log10(ratio) - low) / (high - low), 1)

    parts = list(_legend(runs))
    for row, group in enumerate(groups):
        y = top + ROW * row
        if row % 2 == 0:
            parts.append(f'<rect y="{y}" width="{WIDTH}" height="{ROW}" fill="#f3f5f7"/>')
        parts.append(_text(MARGIN, y + 18, GROUPS.get(group, group)))
    for tick in (10**exponent for exponent in range(low, math.floor(high) + 1)):
        colour = "#1f2328" if tick == 1 else "#c8ced4"
        parts.append(f'<path d="M{x(tick)} {top}V{bottom}" stroke="{colour}"/>')
        label = "1× (equal)" if tick == 1 else f"{tick:,g}×"
        parts.append(_text(x(tick), bottom + 20, label, anchor="middle"))
    for number, run in enumerate(runs):
        for name, ratio in run.ratios.items():
            position = groups.index(name.partition(".")[0]) + (number + 1) / (len(runs) + 1)
            parts.append(_dot(x(ratio), top + ROW * position, number, f"{name}: {ratio}"))
    caption = "Neo4j's time divided by Samyama's (logarithmic)"
    parts.append(_text((LEFT + RIGHT) / 2, bottom + 44, caption, anchor="middle"))
    return _image(bottom + 60, parts)


def _legend(runs: list[Run]) -> Iterator[str]:
    title = f"Speed-up over Neo4j Community, for each of {len(runs[0].ratios)} queries"
    yield _text(MARGIN, ROW + 2, f'<tspan font-weight="bold" font-size="18">{title}</tspan>')
    for number, run in enumerate(runs):
        y = ROW * (number + 2)
        yield _dot(MARGIN + 5, y, number, run.size)
        yield _text(MARGIN + 18, y + 5, str(run))


def _text(x: float, y: float, text: str, anchor: str = "start") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{text}</text>'


def _dot(x: float, y: float, run: int, title: str) -> str:
    style = f'r="4" fill="{COLOURS[run % len(COLOURS)]}" opacity="0.75"'
    return f'<circle cx="{x}" cy="{y:.1f}" {style}><title>{title}</title></circle>'


def _image(height: int, parts: list[str]) -> str:
    """The image has its own background, so that it can be read on a dark page."""
    size = f'width="{WIDTH}" height="{height}"'
    opening = (
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {WIDTH} {height}"'
        ' font-family="Helvetica, Arial, sans-serif" font-size="16" fill="#1f2328">'
    )
    return "\n".join([opening, f'<rect {size} rx="6" fill="#fff"/>', *parts, "</svg>", ""])


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.against_neo4j.chart", description=__doc__
    )
    parser.add_argument("reports", nargs="*", type=Path, metavar="REPORT.json")
    page = PAGE.read_text("utf-8")
    if paths := parser.parse_args().reports:
        try:
            results = table([json.loads(path.read_text("utf-8")) for path in paths])
        except (OSError, ValueError) as error:
            parser.error(str(error))
        page = re.sub(r"(?m)(^\|.*\n)+", results, page)
        PAGE.write_text(page, "utf-8")
        print(f"{PAGE.relative_to(ROOT)} has a new table. Name the machine and the date above it.")
    runs = read_runs(page)
    CHART.write_text(draw(runs), "utf-8")
    for run in runs:
        print(f"{run} ({run.worst})")
    print(f"The chart is in {CHART.relative_to(ROOT)}.")


if __name__ == "__main__":
    main()
