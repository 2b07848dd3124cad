"""Drives a program through a pseudo-terminal."""

import os
import pty
import re
import select
import subprocess
import termios
import time
from collections.abc import Mapping, Sequence

__all__ = ["Terminal"]

#: Index into the terminal attributes.
LOCAL_FLAGS = 3
_CONTROL = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\x1b[=>]|\r")


class Terminal:
    """``with Terminal([...]) as terminal: terminal.expect("> "); terminal.type("...")``."""

    def __init__(self, command: Sequence[str], environment: Mapping[str, str]) -> None:
        self._master, slave = pty.openpty()
        # Ctrl-C discards pending output, which may already include the program's response.
        settings = termios.tcgetattr(slave)
        settings[LOCAL_FLAGS] |= termios.NOFLSH
        termios.tcsetattr(slave, termios.TCSANOW, settings)
        self.process = subprocess.Popen(
            command,
            stdin=slave,
            stdout=slave,
            stderr=slave,
            env=dict(environment),
            start_new_session=True,
            preexec_fn=lambda: _set_controlling_terminal(),
        )
        os.close(slave)
        self._output = ""
        self._position = 0

    def __enter__(self) -> Terminal:
        return self

    def __exit__(self, *_: object) -> None:
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(10)
        os.close(self._master)

    def type(self, text: str) -> None:
        os.write(self._master, text.encode())

    def expect(self, text: str, timeout_s: float = 20.0) -> str:
        """Wait for ``text`` after the previous match, and return the output up to its end."""
        deadline = time.monotonic() + timeout_s
        while not self._is_printed(text):
            assert self._read(deadline), (
                f"`{text}` was not printed after:\n{self._plain()[self._position :]}"
            )
        before, self._position = (
            self._position,
            self._plain().find(text, self._position) + len(text),
        )
        return self._plain()[before : self._position]

    def interrupt(self, until: str, timeout_s: float = 20.0) -> str:
        """Press Ctrl-C until the text appears. Readline misses a signal that arrives just as it starts waiting."""
        deadline = time.monotonic() + timeout_s
        while not self._is_printed(until) and time.monotonic() < deadline:
            self.type("\x03")
            retry_at = time.monotonic() + 1.0
            while not self._is_printed(until) and self._read(retry_at):
                pass
        return self.expect(until, 0)

    def _is_printed(self, text: str) -> bool:
        return text in self._plain()[self._position :]

    def _read(self, deadline: float) -> bool:
        """Read more output. Return False on timeout or EOF."""
        remaining_s = max(deadline - time.monotonic(), 0)
        if not select.select([self._master], [], [], remaining_s)[0]:
            return False
        try:
            data = os.read(self._master, 65_536)
        except OSError:  # The other end is closed.
            return False
        self._output += data.decode("utf-8", "replace")
        return bool(data)

    def wait(self, timeout_s: float = 20.0) -> int:
        """The exit code."""
        return self.process.wait(timeout_s)

    def _plain(self) -> str:
        return _CONTROL.sub("", self._output)


def _set_controlling_terminal() -> None:
    """Make standard input the controlling terminal, so that Ctrl-C reaches the program as a signal."""
    import fcntl
    import signal
    import termios

    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    # A shell starts its background jobs with this signal ignored.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
