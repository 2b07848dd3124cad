"""Shows long results in a pager."""

import io
import os
import shlex
import shutil
import subprocess
from contextlib import suppress
from typing import IO

__all__ = ["PagerClosed", "Pager"]

#: Default ``less`` options: keep colours, do not wrap lines, and leave the text on the screen.
LESS = "RSX"


class PagerClosed(Exception):
    """The user has closed the pager, so no more rows are needed."""


class Pager(io.TextIOBase):
    """Buffers output until it is known whether it fits on the screen.

    Text that fits is written to ``out`` at the end. Longer text is sent to the pager as it comes:
    to ``$PAGER``, or else ``less``. If neither exists or ``PAGER`` is empty, everything is written
    to ``out``.
    """

    def __init__(self, out: IO[str], height: int) -> None:
        self._out = out
        self._lines_left = height
        self._buffer: list[str] = []
        self._command = _command()
        self._pager: subprocess.Popen[str] | None = None

    def isatty(self) -> bool:
        """Return True if ``out`` is a terminal, so that the text has colours."""
        return self._out.isatty()

    def write(self, text: str) -> int:
        """Write text. Raises: PagerClosed: the user has closed the pager."""
        if self._pager is None:
            self._buffer.append(text)
            self._lines_left -= text.count("\n")
            if self._lines_left <= 0 and self._command:
                environment = {"LESS": LESS, **os.environ}
                self._pager = subprocess.Popen(
                    self._command, stdin=subprocess.PIPE, encoding="utf-8", env=environment
                )
                self._send("".join(self._buffer))
        else:
            self._send(text)
        return len(text)

    def finish(self) -> None:
        """Flush the buffer, and wait until the user closes the pager."""
        if self._pager is None:
            self._out.write("".join(self._buffer))
            self._out.flush()
            return
        assert self._pager.stdin is not None, "it was opened with a pipe"
        with suppress(BrokenPipeError):
            self._pager.stdin.close()
        while self._pager.poll() is None:
            # Ignore Ctrl-C here: the pager receives it too and handles it.
            with suppress(KeyboardInterrupt):
                self._pager.wait()

    def _send(self, text: str) -> None:
        assert self._pager is not None, "there is a pager to send it to"
        assert self._pager.stdin is not None, "it was opened with a pipe"
        try:
            self._pager.stdin.write(text)
            self._pager.stdin.flush()
        except BrokenPipeError:
            raise PagerClosed from None


def _command() -> list[str]:
    """Return the command of the pager, or an empty list if there is none."""
    command = shlex.split(os.environ.get("PAGER", "less"))
    return command if command and shutil.which(command[0]) else []
