"""Draws cost against size on logarithmic axes, with one panel for each figure."""

import math
from collections.abc import Iterator

from benchmarks.svg import COLOURS, document, panel

__all__ = ["draw"]

_FIGURES = (
    "import, s",
    "start, s",
    "start: resident, MB",
    "snapshot, s",
    "add a member, s",
    "point read: median, µs",
)
_COLUMNS, _WIDTH, _HEIGHT = 3, 300, 170
#: The plot inside a panel, in pixels.
_LEFT, _RIGHT, _TOP, _BOTTOM = 35, 265, 40, 140


def draw(results: dict[int, dict[str, float]]) -> str:
    """Return an SVG document. ``results`` is indexed by the number of relationships and then by figure."""
    height = 20 + _HEIGHT * math.ceil(len(_FIGURES) / _COLUMNS)
    caption = "Relationships, log-log. The dashed slope is linear growth."
    elements = [f'<text x="450" y="{height - 6}">{caption}</text>']
    for i, name in enumerate(_FIGURES):
        row, column = divmod(i, _COLUMNS)
        values = {size: figures[name] for size, figures in results.items() if name in figures}
        content = _panel(name, values, min(results), max(results))
        elements.append(panel(column * _WIDTH, row * _HEIGHT, content))
    centered = ['<g text-anchor="middle">', *elements, "</g>"]
    return document("Cost against size", _COLUMNS * _WIDTH, height, centered)


def _panel(name: str, values: dict[int, float], first: int, last: int) -> Iterator[str]:
    span, lowest = math.log(last / first) or 1, min(values.values(), default=1)
    yield f'<text x="{_WIDTH // 2}" y="14" font-weight="bold">{name}</text>'
    yield f'<path d="M{_LEFT} {_BOTTOM}L{_RIGHT} {_TOP}" stroke="#bbb" stroke-dasharray="4"/>'
    points = []
    for size, value in values.items():
        x = round(_LEFT + (_RIGHT - _LEFT) * math.log(size / first) / span)
        y = round(_BOTTOM - (_BOTTOM - _TOP) * math.log(value / lowest) / span)
        points.append(f"{x},{y}")
        yield f'<text x="{x}" y="{y - 7}">{value:,.{2 if value < 10 else 0}f}</text>'
        yield f'<text x="{x}" y="{_BOTTOM + 16}" fill="#666">{size / 1e6:g} M</text>'
    yield f'<polyline points="{" ".join(points)}" fill="none" stroke="{COLOURS[0]}" stroke-width="2"/>'
