"""Kills a cluster's processes if their parent dies without cleaning up, for example after ``kill -9``.

The reaper is a small separate process. It receives the process ids of the nodes through a pipe.
When the other end of the pipe closes, it kills the processes that are still on its list. A parent
that ends its nodes itself removes them from the list first.
"""

import os
import signal
import subprocess
import sys
from contextlib import suppress

__all__ = ["Reaper"]


class Reaper:
    """The parent's side of the reaper process."""

    def __init__(self) -> None:
        self._process = subprocess.Popen(
            # Isolated and without site-packages, so that it starts in milliseconds and depends on
            # nothing.
            [sys.executable, "-I", "-S", __file__],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            start_new_session=True,
        )

    def watch(self, pid: int) -> None:
        """Kill this process if the parent dies."""
        self._send(f"+{pid}")

    def unwatch(self, pid: int) -> None:
        """Remove a process that has ended from the list."""
        self._send(f"-{pid}")

    def _send(self, line: str) -> None:
        assert self._process.stdin is not None, "opened with PIPE"
        with suppress(BrokenPipeError, ValueError):
            self._process.stdin.write(line.encode() + b"\n")
            self._process.stdin.flush()

    def close(self) -> None:
        """End the reaper, which kills the processes that are still on its list."""
        assert self._process.stdin is not None, "opened with PIPE"
        with suppress(BrokenPipeError):
            self._process.stdin.close()
        self._process.wait(10)


def _run_reaper() -> None:
    watched: set[int] = set()
    for line in sys.stdin.buffer:
        pid = int(line[1:])
        (watched.add if line[:1] == b"+" else watched.discard)(pid)
    for pid in watched:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


if __name__ == "__main__":
    _run_reaper()
