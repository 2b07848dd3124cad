"""Draws latency over time, with one panel for each workload."""

import math
from collections.abc import Iterator

from benchmarks.live_traffic.load import Samples
from benchmarks.svg import COLOURS, document, panel

__all__ = ["draw"]

_COLUMNS, _WIDTH, _HEIGHT = 3, 300, 150
#: The plot inside a panel, in pixels.
_LEFT, _RIGHT, _BOTTOM, _DECADE = 48, 288, 126, 25
_STEP = 3


def draw(results: dict[str, dict[str, Samples]]) -> str:
    """Return an SVG document. ``results`` is indexed by workload and then by system."""
    systems = dict.fromkeys(system for runs in results.values() for system in runs)
    colours = dict(zip(systems, COLOURS, strict=False))
    height = 30 + _HEIGHT * math.ceil(len(results) / _COLUMNS)
    elements = [
        f'<text x="{_LEFT + 120 * i}" y="18" fill="{colour}">— {system}</text>'
        for i, (system, colour) in enumerate(colours.items())
    ]
    for i, (name, runs) in enumerate(results.items()):
        row, column = divmod(i, _COLUMNS)
        elements.append(panel(column * _WIDTH, 30 + row * _HEIGHT, _panel(name, runs, colours)))
    return document("Highest latency over time", _COLUMNS * _WIDTH, height, elements)


def _panel(name: str, runs: dict[str, Samples], colours: dict[str, str]) -> Iterator[str]:
    duration_s = max(samples.duration_s for samples in runs.values())
    yield f'<text x="{_LEFT}" y="14" font-weight="bold">{name}</text>'
    yield f'<text x="{_RIGHT}" y="{_BOTTOM + 13}" text-anchor="end">{duration_s:.1f} s</text>'
    for decade, label in enumerate(("1 ms", "10 ms", "0.1 s", "1 s", "10 s")):
        y = _BOTTOM - decade * _DECADE
        yield f'<path d="M{_LEFT} {y}H{_RIGHT}" stroke="#ddd"/>'
        yield f'<text x="{_LEFT - 4}" y="{y + 4}" text-anchor="end">{label}</text>'
    for system, samples in runs.items():
        highest: dict[int, int] = {}
        for at_s, latency_s in sorted(samples.times_s):
            x = _LEFT + _STEP * round(at_s / duration_s * (_RIGHT - _LEFT) / _STEP)
            y = round(_BOTTOM - _DECADE * math.log10(max(1, 1_000 * latency_s)))
            highest[x] = min(y, highest.get(x, y))
        points = " ".join(f"{x},{y}" for x, y in highest.items())
        yield f'<polyline points="{points}" fill="none" stroke="{colours[system]}"/>'
