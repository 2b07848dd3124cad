"""A line that says what a long command is doing."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rich.text import Text

from samyama._cli.output import echo
from samyama._cli.terminal import Console

__all__ = ["status_line"]

#: Where there is no terminal, a line of progress is written this often.
LINE_EVERY_S = 10


@contextmanager
def status_line(first: str) -> Iterator[Callable[[str], None]]:
    """Give a function that replaces the line on standard error."""
    console = Console(stderr=True)
    if console.is_terminal:
        with console.status(first) as status:
            yield lambda text: status.update(Text(text))
        return
    started = last = time.monotonic()

    def write(text: str) -> None:
        nonlocal last
        if time.monotonic() - last >= LINE_EVERY_S:
            last = time.monotonic()
            echo(f"[{last - started:.0f} s] {text}", err=True)

    yield write
