"""Draws figures over time, with one panel for each figure and one line for each node."""

from collections.abc import Iterator

from benchmarks.svg import COLOURS, document, panel

__all__ = ["Series", "draw"]

#: Pairs of a time in seconds and a value.
Series = list[tuple[float, float]]

_WIDTH, _HEIGHT = 900, 150
#: The plot inside a panel, in pixels.
_LEFT, _RIGHT, _TOP, _BOTTOM = 50, 885, 25, 125


def draw(figures: dict[str, dict[str, Series]]) -> str:
    """Return an SVG document. ``figures`` is indexed by figure and then by source."""
    panels = (panel(0, row * _HEIGHT, _panel(*item)) for row, item in enumerate(figures.items()))
    return document("Soak test", _WIDTH, _HEIGHT * len(figures), panels)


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
