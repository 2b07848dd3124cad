"""Compares the estimated rows of each step of a plan with the rows that PROFILE has counted."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

__all__ = ["FACTOR", "Misestimate", "misestimates"]

#: A step is listed if it has this many times more or fewer rows than estimated.
FACTOR = 10.0
#: Operators that stop reading early, so the row counts of their inputs are meaningless.
_EARLY_EXIT = ("Limit", "SemiApply")


@dataclass
class Misestimate:
    """A step, and the estimation error that it adds to its inputs."""

    operator: str
    details: str
    estimated: float
    rows: int
    factor: float
    query: str

    def __str__(self) -> str:
        return (
            f"{self.factor:8,.0f} x  {self.operator} {self.details}: {self.estimated:,.1f} estimated, "
            f"{self.rows:,} rows\n            {' '.join(self.query.split())[:160]}"
        )


def misestimates(profile: dict[str, Any], query: str) -> list[Misestimate]:
    """Returns the steps whose estimates are off by more than ``FACTOR``.

    Errors propagate upward, so each step is also compared with its input, and only the added error counts.
    """
    return [step for step in _steps(profile, query) if step.factor >= FACTOR]


def _ratio(step: dict[str, Any]) -> float:
    """Returns the counted rows, divided by the estimated ones. Small counts are smoothed."""
    return float(step["rows"] + 1) / float(step["args"]["EstimatedRows"] + 1)


def _steps(step: dict[str, Any], query: str) -> Iterator[Misestimate]:
    children = step.get("children", [])
    before = 1.0
    for child in children:
        before *= _ratio(child)
    total_error, added = _ratio(step), _ratio(step) / before
    arguments, kind = step["args"], step["operatorType"]
    # An Argument inherits the estimate of its source.
    if kind != "Argument":
        factor = min(max(total_error, 1 / total_error), max(added, 1 / added))
        estimated, rows = arguments["EstimatedRows"], step["rows"]
        yield Misestimate(kind, arguments["Details"], estimated, rows, factor, query)
    if kind not in _EARLY_EXIT:
        for child in children:
            yield from _steps(child, query)
