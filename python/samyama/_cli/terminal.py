"""The console through which the shell and the commands print tables and styled text."""

from collections.abc import Iterable

from rich import console
from rich.segment import Segment

from samyama._base.escaping import printable

__all__ = ["Console"]


class Console(console.Console):  # noqa: TID251
    """Escapes the control characters in all text, which may come from a database. Styles are not affected."""

    def render(
        self, renderable: console.RenderableType, options: console.ConsoleOptions | None = None
    ) -> Iterable[Segment]:
        for segment in super().render(renderable, options):
            is_safe = segment.control or segment.text.isprintable()
            yield segment if is_safe else Segment(printable(segment.text), segment.style)
