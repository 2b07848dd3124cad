"""Refuses a recovery target that commit times cannot resolve, because a clock jumped."""

from collections.abc import Iterable, Iterator
from functools import cache, partial
from typing import NamedTuple

from samyama._core import clock_crossing, now_us
from samyama._transfer.archive.layout import (
    FUTURE_US_MAX,
    SYSTEM,
    ClockCorrection,
    ClockStep,
    format_time,
)
from samyama._transfer.archive.replay import Replay

__all__ = ["describe_ambiguity"]


class _Ambiguity(NamedTuple):
    #: An earlier time that is reliable, and the bounds of the unreliable ones.
    reliable_us: int
    low_us: int
    high_us: int
    #: The candidate transactions.
    first: int
    last: int


def describe_ambiguity(
    replay: Replay, corrections: Iterable[ClockCorrection], time_us: int
) -> str | None:
    """Return the candidate transactions if one with an unreliable time is next to ``time_us``."""
    for reliable_us, low_us, high_us, first, last in _ambiguities(replay, corrections, time_us):
        oldest = replay.timeline.oldest_base()
        first = min(last, max(first, oldest.number + 1 if oldest else 0))
        advice = (
            f"restore each database with --database, or the cluster until {format_time(reliable_us)}"
            if replay.timeline.database == SYSTEM
            else "list them with `samyama history`, and pass --database and a number to --until"
        )
        return (
            f"{format_time(time_us)} is ambiguous for `{replay.timeline.database.name}`, because the clock jumped:"
            f" commit times from {format_time(low_us)} to {format_time(high_us)} are unreliable."
            f" The candidates are the transactions {first} to {last}: {advice}."
            " --trust-commit-times uses the times as they were recorded"
        )
    return None


def _ambiguities(
    replay: Replay, corrections: Iterable[ClockCorrection], time_us: int
) -> Iterator[_Ambiguity]:
    surrounding = cache(partial(_surrounding, replay))
    steps = [
        step
        for step in _steps(replay)
        if step.low_us - step.error_us <= time_us <= step.high_us + step.error_us
    ]
    for low_us, high_us, _ in steps:
        _, previous_us, _ = surrounding(low_us)
        _, _, next_us = surrounding(high_us)
        if previous_us < time_us <= (next_us or time_us):
            # The target may really be in any step that is within its error.
            before, reliable_us, _ = surrounding(steps[0].low_us)
            last, _, _ = surrounding(steps[-1].high_us)
            yield _Ambiguity(reliable_us, low_us, high_us, before + 1, last)
    for from_us, until_us, offset_us in corrections:
        if crossing_us := clock_crossing(from_us, until_us, offset_us, max(time_us, 0)):
            before, last = (surrounding(bound_us)[0] for bound_us in crossing_us)
            if before != last:
                yield _Ambiguity(from_us + min(offset_us, 0), from_us, until_us, before + 1, last)


def _steps(replay: Replay) -> list[ClockStep]:
    """Return the disjoint ranges of unreliable commit times."""
    logs = replay.timeline.logs
    steps = [wal.clock_step for wal in logs if wal.clock_step]
    if (newest_us := max((wal.time_us for wal in logs), default=0)) > now_us() + FUTURE_US_MAX:
        steps.append(ClockStep(now_us(), newest_us))
    merged: list[ClockStep] = []
    for step in sorted(steps):
        overlaps = merged and step.low_us <= merged[-1].high_us
        merged.append(merged.pop().merge(step) if overlaps else step)
    return merged


def _surrounding(replay: Replay, time_us: int) -> tuple[int, int, int | None]:
    """Return the last transaction up to a time, its commit time, and that of the next one if it is known."""
    logs = replay.timeline.logs
    positions = [(0, 0), *((wal.last, wal.time_us) for wal in logs)]
    positions += [
        (base.number, base.time_us) for base in replay.timeline.snapshots if not base.is_stopped
    ]
    later = min((wal.last for wal in logs if wal.time_us > time_us), default=None)
    if later is not None and (found := replay.log_with(later)):
        positions += [position[:2] for position in (found[1].base, *found[1].positions())]
    number, commit_us = max(position for position in positions if position[1] <= time_us)
    return number, commit_us, min((us for _, us in positions if us > time_us), default=None)
