"""Reports a run: progress lines, a summary, and a machine-readable document."""

import time
from collections import Counter
from typing import Any

import click
from tests.embedded.against_neo4j.known import Difference, KnownDifferences

__all__ = ["DifferenceReport"]

PROGRESS_S = 10.0
SHOWN_CHARACTERS_MAX = 1_500


class DifferenceReport:
    def __init__(self, known: KnownDifferences) -> None:
        self.known = known
        self.started = self._last_report = time.monotonic()
        #: The number of comparisons, by part.
        self.compared: Counter[str] = Counter()
        self.differences: list[Difference] = []
        #: The number of unexplained differences, by kind.
        self.kinds: Counter[tuple[str, str, str]] = Counter()

    def add(self, part: str, compared: int, differences: list[Difference]) -> None:
        """Shows the first difference of each kind."""
        self.compared[part] += compared
        self.differences += differences
        for difference in differences:
            if difference.exemption is None:
                kind = _kind(difference)
                self.kinds[kind] += 1
                if self.kinds[kind] == 1:
                    _show(difference)
        if time.monotonic() - self._last_report >= PROGRESS_S:
            self._last_report = time.monotonic()
            click.echo(self.line())

    @property
    def seconds(self) -> float:
        return time.monotonic() - self.started

    @property
    def unexplained(self) -> list[Difference]:
        return [difference for difference in self.differences if difference.exemption is None]

    def line(self) -> str:
        parts = ", ".join(f"{count:,} {part}" for part, count in self.compared.items())
        known = len(self.differences) - len(self.unexplained)
        result = f"{len(self.unexplained):,} differences of {len(self.kinds):,} kinds"
        return f"{parts}: {result}, {known:,} known, {self.seconds:,.0f} s"

    def show(self, *, is_full_run: bool) -> None:
        """Print the summary. After a full run, also list the obsolete allow-list entries."""
        for (kind, ours, theirs), count in self.kinds.most_common():
            click.echo(f"{count:6} x {' '.join(kind.split())[:100]}: {ours}, in Neo4j {theirs}")
        if is_full_run and self.known.unused:
            obsolete = ", ".join(self.known.unused)
            click.echo(f"obsolete entry in known.toml: {obsolete}")
        click.echo(self.line())

    def document(self) -> dict[str, Any]:
        return {
            "seconds": round(self.seconds, 1),
            "compared": dict(self.compared),
            "differences": len(self.unexplained),
            "known": dict(self.known.used),
            "known_but_gone": self.known.unused,
            "found": [
                {
                    "statement": difference.statement,
                    "here": difference.ours,
                    "neo4j": difference.theirs,
                }
                for difference in self.unexplained
            ],
        }


def _kind(difference: Difference) -> tuple[str, str, str]:
    """Group differences by their likely cause."""
    ours, theirs = (
        result.partition(":")[0] if result.startswith("error") else "another result"
        for result in (difference.ours, difference.theirs)
    )
    return difference.kind, ours, theirs


def _show(difference: Difference) -> None:
    click.echo(f"\n{difference.statement[-SHOWN_CHARACTERS_MAX:]}")
    for name, result in (("here", difference.ours), ("Neo4j", difference.theirs)):
        lines = result[:SHOWN_CHARACTERS_MAX].rstrip().replace("\n", "\n         ")
        click.echo(f"  {name:6} {lines}")
