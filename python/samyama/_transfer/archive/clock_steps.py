"""Refuses a recovery target that commit times cannot resolve, because a clock jumped."""

from __future__ import annotations

from samyama._core import now_us
from samyama._transfer.archive.clock import DOUBT_US
from samyama._transfer.archive.layout import FUTURE_US_MAX, SYSTEM, ClockStep, format_time
from samyama._transfer.archive.replay import Replay

__all__ = ["describe_ambiguity"]


def describe_ambiguity(replay: Replay, time_us: int) -> str | None:
    """Return the candidate transactions if one with an unreliable time is next to ``time_us``."""
    for low_us, high_us, error_us in _steps(replay):
        if not low_us - error_us <= time_us <= high_us + error_us:
            continue
        first, reliable_until_us, _ = _surrounding(replay, low_us)
        last, _, reliable_from_us = _surrounding(replay, high_us)
        if reliable_until_us < time_us <= (reliable_from_us or time_us):
            name = replay.timeline.database.name
            advice = (
                f"restore each database with --database, or the cluster until {format_time(reliable_until_us)}"
                if replay.timeline.database == SYSTEM
                else "list them with `samyama history`, and pass --database and a number to --until"
            )
            return (
                f"{format_time(time_us)} is ambiguous for `{name}`, because the clock jumped: commit times from"
                f" {format_time(low_us)} to {format_time(high_us)} are unreliable."
                f" The candidates are the transactions {first + 1} to {last}: {advice}"
            )
    return None


def _steps(replay: Replay) -> list[ClockStep]:
    """Return the disjoint ranges of unreliable commit times."""
    logs = replay.timeline.logs
    # A step may be the correction of a clock that has been wrong since its machine booted.
    steps = [
        step._replace(low_us=max(0, step.low_us - DOUBT_US))
        for wal in logs
        if (step := wal.clock_step)
    ]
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
    positions = [(logs[0].first - 1, 0), *((wal.last, wal.time_us) for wal in logs)]
    later = min((wal.last for wal in logs if wal.time_us > time_us), default=None)
    if later is not None and (found := replay.log_with(later)):
        positions += [position[:2] for position in (found[1].base, *found[1].positions())]
    number, commit_us = max(position for position in positions if position[1] <= time_us)
    return number, commit_us, min((us for _, us in positions if us > time_us), default=None)
