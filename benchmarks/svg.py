"""The frame and the colours that the charts share."""

from collections.abc import Iterable

__all__ = ["COLOURS", "document", "panel"]

#: From the palette of Okabe and Ito for colour-blind readers.
COLOURS = ("#0072b2", "#d55e00", "#009e73", "#cc79a7")


def document(title: str, width: int, height: int, elements: Iterable[str]) -> str:
    """Return an SVG document. It has its own background, so that it can be read on a dark page."""
    opening = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}"'
        ' font-family="sans-serif" font-size="11">'
        f'<title>{title}</title><rect width="100%" height="100%" fill="white"/>'
    )
    return "\n".join([opening, *elements, "</svg>\n"])


def panel(x: int, y: int, elements: Iterable[str]) -> str:
    """Return a group of elements whose origin is at this position, in pixels."""
    return "\n".join([f'<g transform="translate({x} {y})">', *elements, "</g>"])
