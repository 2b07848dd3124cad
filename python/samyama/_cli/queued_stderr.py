"""Sends what a server's Python code prints through the engine's log queue, which never blocks."""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr
from typing import TYPE_CHECKING

from samyama._core import flush_stderr, write_stderr

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

__all__ = ["queued_stderr"]


class _LogQueue(io.RawIOBase):
    name = "<stderr>"

    def writable(self) -> bool:
        return True

    def write(self, buffer: ReadableBuffer, /) -> int:
        write_stderr(lines := bytes(buffer))
        return len(lines)


@contextmanager
def queued_stderr() -> Iterator[None]:
    """Replace ``sys.stderr``. At the end, wait at most a second for the queued lines to be written."""
    stream = io.TextIOWrapper(_LogQueue(), "utf-8", "backslashreplace", line_buffering=True)
    try:
        with redirect_stderr(stream):
            yield
    finally:
        stream.flush()
        flush_stderr()
