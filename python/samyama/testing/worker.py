"""Runs a workload in a subprocess, controlled by JSON lines over stdin and stdout.

Clients in the same interpreter as the link proxies, or as the code that measures a failover, would
disturb them. So a test starts a worker, asks for its progress, and collects its records at the end.
All times are from ``CLOCK_MONOTONIC``, which is the same for all processes of a machine.

The parent::

    with Worker("tests.cluster.chaos.writers", {"addresses": [...]}) as worker:
        worker.wait_for("acknowledged", more=100)
        ...
        result = worker.stop()

The child, in its own module::

    if __name__ == "__main__":
        serve(lambda specification: Writers(specification))

If the parent dies, its pipe closes, and the child ends.
"""

import os
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Protocol

import msgspec

from samyama.testing.node import wait_until

__all__ = ["Workload", "Worker", "WorkerFailed", "serve"]


class WorkerFailed(RuntimeError):
    """The worker's process exited without replying."""


class Workload(Protocol):
    """The load that a worker runs. Its main thread calls all three methods."""

    def start(self) -> None:
        """Start the load and return immediately."""
        ...

    def progress(self) -> dict[str, Any]:
        """Return the progress counters by name."""
        ...

    def stop(self) -> Any:
        """Stop the load and return everything that was recorded, as data for JSON."""
        ...


class Worker:
    """The parent's side of a worker: starts ``python -m module`` with the same search path for modules.

    Args:
        module: The name of a module that calls :func:`serve`.
        specification: Data for the worker, which must be encodable as JSON.

    Raises:
        WorkerFailed: The process exited without replying.

    Examples:
        >>> from pathlib import Path
        >>> _ = Path("stopwatch.py").write_text('''
        ... import time
        ... from samyama.testing import serve
        ... class Stopwatch:
        ...     def start(self): self.began = time.monotonic()
        ...     def progress(self): return {"ms": (time.monotonic() - self.began) * 1000}
        ...     def stop(self): return "stopped"
        ... serve(lambda specification: Stopwatch())
        ... ''')
        >>> worker = Worker("stopwatch", {})
        >>> worker.wait_for("ms", more=10)
        >>> worker.progress()["ms"] >= 10, worker.stop()
        (True, 'stopped')
        >>> worker.close()
    """

    def __init__(self, module: str, specification: dict[str, Any]) -> None:
        environment = {
            **os.environ,
            "PYTHONPATH": os.pathsep.join(path or "." for path in sys.path),
        }
        self._module = module
        self._process = subprocess.Popen(
            [sys.executable, "-m", module],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=environment,
        )
        self._request(specification)

    def __enter__(self) -> Worker:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the worker without asking for its result."""
        for pipe in (self._process.stdin, self._process.stdout):
            assert pipe is not None, "both are pipes"
            with suppress(BrokenPipeError):
                pipe.close()
        self._process.kill()
        self._process.wait(10)

    def progress(self) -> dict[str, Any]:
        """Return the progress that the worker reports.

        Raises:
            WorkerFailed: The process exited without replying.
        """
        reply = self._request("progress")
        assert isinstance(reply, dict), "expected a dictionary"
        return reply

    def stop(self) -> Any:
        """Stop the load.

        Returns:
            What the load has recorded, decoded from JSON.

        Raises:
            WorkerFailed: The process exited without replying.
        """
        return self._request("stop")

    def wait_for(self, what: str, *, more: int, timeout_s: float = 90.0) -> None:
        """Wait until the progress counter ``what`` has increased by ``more``.

        Args:
            what: A key of :meth:`progress`.
            more: The increase to wait for.
            timeout_s: The timeout, in seconds.

        Raises:
            WorkerFailed: The process exited without replying.
            Timeout: The counter did not reach the target in time.
        """
        goal = self.progress()[what] + more
        wait_until(f"{more} more {what}", lambda: self.progress()[what] >= goal, timeout_s)

    def _request(self, request: Any) -> Any:
        assert self._process.stdin is not None, "opened with PIPE"
        assert self._process.stdout is not None, "opened with PIPE"
        with suppress(BrokenPipeError):
            self._process.stdin.write(msgspec.json.encode(request) + b"\n")
            self._process.stdin.flush()
        line = self._process.stdout.readline()
        if not line:
            raise WorkerFailed(
                f"{self._module} exited with code {self._process.wait(10)}; see stderr"
            )
        return msgspec.json.decode(line)


def serve(factory: Callable[[dict[str, Any]], Workload]) -> None:
    """Run the main loop of a worker process.

    Args:
        factory: A function that takes the specification and returns the load: an object with the methods
            ``start()``, ``progress()`` and ``stop()``.

    Examples:
        >>> from pathlib import Path
        >>> _ = Path("stopwatch.py").write_text('''
        ... import time
        ... from samyama.testing import serve
        ... class Stopwatch:
        ...     def start(self): self.began = time.monotonic()
        ...     def progress(self): return {"ms": (time.monotonic() - self.began) * 1000}
        ...     def stop(self): return "stopped"
        ... serve(lambda specification: Stopwatch())
        ... ''')
        >>> worker = Worker("stopwatch", {})
        >>> worker.wait_for("ms", more=10)
        >>> worker.progress()["ms"] >= 10, worker.stop()
        (True, 'stopped')
        >>> worker.close()
    """
    sys.setswitchinterval(
        0.0005
    )  # Switch threads often, so that a response is timestamped as soon as it arrives.
    threading.excepthook = _die
    requests, replies = sys.stdin.buffer, sys.stdout.buffer

    def reply(value: Any) -> None:
        replies.write(msgspec.json.encode(value) + b"\n")
        replies.flush()

    work = factory(msgspec.json.decode(requests.readline()))
    work.start()
    reply("started")
    for line in requests:
        if msgspec.json.decode(line) == "stop":
            reply(work.stop())
            return
        reply(work.progress())
    os._exit(1)  # The parent has died or closed the pipe.


def _die(failure: threading.ExceptHookArgs) -> None:
    """Exit the process, so that a crashed client thread is not mistaken for an idle one."""
    threading.__excepthook__(failure)
    os._exit(3)
