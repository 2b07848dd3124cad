"""Draws figures over time, with one panel for each figure and one line for each node."""

from __future__ import annotations

from collections.abc import Iterator

from benchmarks.against_neo4j.chart import COLOURS

__all__ = ["Series", "draw"]

#: Pairs of a time in seconds and a value.
Series = list[tuple[float, float]]

_WIDTH, _HEIGHT = 900, 150
#: The plot inside a panel, in pixels.
_LEFT, _RIGHT, _TOP, _BOTTOM = 50, 885, 25, 125


def draw(figures: dict[str, dict[str, Series]]) -> str:
    """Return an SVG document. ``figures`` is indexed by figure and then by source."""
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {_HEIGHT * len(figures)}"',
        ' font-family="sans-serif" font-size="11">',
        '<title>Soak test</title><rect width="100%" height="100%" fill="white"/>',
    ]
    for row, (name, sources) in enumerate(figures.items()):
        lines += [f'<g transform="translate(0 {row * _HEIGHT})">', *_panel(name, sources), "</g>"]
    return "\n".join([*lines, "</svg>\n"])


def _panel(name: str, sources: dict[str, Series]) -> Iterator[str]:
    duration_s = max(series[-1][0] for series in sources.values())
    highest = max(value for series in sources.values() for _, value in series)
    yield f'<text x="{_LEFT}" y="14" font-weight="bold">{name}</text>'
    yield f'<text x="{_RIGHT}" y="{_BOTTOM + 14}" text-anchor="end">{duration_s / 60:.0f} min</text>'
    for y, value in ((_BOTTOM, 0), (_TOP, highest)):
        yield f'<path d="M{_LEFT} {y}H{_RIGHT}" stroke="#ddd"/>'
        yield f'<text x="{_LEFT - 4}" y="{y + 4}" text-anchor="end">{value:,.0f}</text>'
    for i, ((source, series), colour) in enumerate(zip(sources.items(), COLOURS, strict=False)):
        points = " ".join(
            f"{_LEFT + (_RIGHT - _LEFT) * at_s / duration_s:.0f},{_BOTTOM - (_BOTTOM - _TOP) * value / highest:.0f}"
            for at_s, value in series
        )
        yield f'<text x="{300 + 80 * i}" y="14" fill="{colour}">— {source}</text>'
        yield f'<polyline points="{points}" fill="none" stroke="{colour}"/>'
