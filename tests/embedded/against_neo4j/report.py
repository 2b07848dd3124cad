"""Reports a run: progress lines, a summary, and a machine-readable document."""

from __future__ import annotations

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
        self.began = self._shown = time.monotonic()
        #: The number of comparisons, by part.
        self.compared: Counter[str] = Counter()
        self.differences: list[Difference] = []
        #: The number of unexplained differences, by kind.
        self.kinds: Counter[tuple[str, str, str]] = Counter()

    def add(self, part: str, compared: int, differences: list[Difference]) -> None:
        """Shows the first difference of each kind."""
        self.compared[part] += compared
        self.differences += differences
        for one in differences:
            if one.excuse is None:
                kind = _kind(one)
                self.kinds[kind] += 1
                if self.kinds[kind] == 1:
                    _show(one)
        if time.monotonic() - self._shown >= PROGRESS_S:
            self._shown = time.monotonic()
            click.echo(self.line())

    @property
    def seconds(self) -> float:
        return time.monotonic() - self.began

    @property
    def unexplained(self) -> list[Difference]:
        return [one for one in self.differences if one.excuse is None]

    def line(self) -> str:
        parts = ", ".join(f"{count:,} {part}" for part, count in self.compared.items())
        known = len(self.differences) - len(self.unexplained)
        found = f"{len(self.unexplained):,} differences of {len(self.kinds):,} kinds"
        return f"{parts}: {found}, {known:,} known, {self.seconds:,.0f} s"

    def show(self, *, whole: bool) -> None:
        """Print the summary. After a ``whole`` run, also list the obsolete allow-list entries."""
        for (kind, ours, theirs), count in self.kinds.most_common():
            click.echo(f"{count:6} x {' '.join(kind.split())[:100]}: {ours}, in Neo4j {theirs}")
        if whole and self.known.unused:
            gone = ", ".join(self.known.unused)
            click.echo(f"obsolete entry in known.toml: {gone}")
        click.echo(self.line())

    def document(self) -> dict[str, Any]:
        return {
            "seconds": round(self.seconds, 1),
            "compared": dict(self.compared),
            "differences": len(self.unexplained),
            "known": dict(self.known.used),
            "known_but_gone": self.known.unused,
            "found": [
                {"statement": one.statement, "here": one.ours, "neo4j": one.theirs}
                for one in self.unexplained
            ],
        }


def _kind(one: Difference) -> tuple[str, str, str]:
    """Group differences by their likely cause."""
    ours, theirs = (
        answer.partition(":")[0] if answer.startswith("error") else "another answer"
        for answer in (one.ours, one.theirs)
    )
    return one.kind, ours, theirs


def _show(one: Difference) -> None:
    click.echo(f"\n{one.statement[-SHOWN_CHARACTERS_MAX:]}")
    for name, answer in (("here", one.ours), ("Neo4j", one.theirs)):
        lines = answer[:SHOWN_CHARACTERS_MAX].rstrip().replace("\n", "\n         ")
        click.echo(f"  {name:6} {lines}")
