"""A status line for long-running commands."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rich.text import Text

from samyama._cli.output import echo
from samyama._cli.terminal import Console

__all__ = ["status_line"]

#: Without a terminal, progress is logged this often.
LINE_EVERY_S = 10


@contextmanager
def status_line(first: str) -> Iterator[Callable[[str], None]]:
    """Yield a function that updates the status line on stderr."""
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
