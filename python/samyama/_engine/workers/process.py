"""The life cycle of a worker: :class:`WorkerProcess` is the node's side, and the functions are the worker's."""

import fcntl
import os
import resource
import signal
import socket
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path

__all__ = ["WorkerProcess", "connect_to_node", "data_bytes", "limit_memory", "worker_environment"]


def worker_environment() -> dict[str, str]:
    """Returns the variables for all workers of a pool, so that a host program's later changes do not reach them."""
    # The node's variables may contain passwords.
    variables = {key: value for key, value in os.environ.items() if not key.startswith("SAMYAMA_")}
    if path := variables.get("PYTHONPATH"):
        variables["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, path.split(os.pathsep)))
    return variables


class WorkerProcess:
    """Runs a module as a program, which gets the other end of ``control`` from :func:`connect_to_node`."""

    def __init__(self, module: str, environment: dict[str, str]) -> None:
        self.control, child_socket = socket.socketpair()
        output, child_output = os.pipe()
        self._relay = threading.Thread(target=_relay_output, args=(output,), daemon=True)
        self._relay.start()
        with child_socket, open(child_output, "wb") as stdout:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-u", "-m", module, str(child_socket.fileno())],
                stdin=subprocess.PIPE,
                stdout=stdout,
                stderr=stdout,
                pass_fds=[child_socket.fileno()],
                env=environment,
                start_new_session=True,
            )
        self.pid = self._process.pid
        self._is_killed = False

    @property
    def is_alive(self) -> bool:
        return not self._is_killed and self._process.poll() is None

    def exit_status(self) -> str:
        """Returns the exit status of a process that has closed its socket."""
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(1.0)
        self.kill()
        code = self._process.returncode
        return f"exit code {code}" if code >= 0 else f"signal {-code} ({signal.strsignal(-code)})"

    def kill(self) -> None:
        """Kills the process and its descendants."""
        if not self._is_killed:
            self._is_killed = True
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self.pid, signal.SIGKILL)
            self.control.close()
            self._process.communicate()
            self._relay.join(1.0)
        self._process.wait()


def _relay_output(pipe: int) -> None:
    """Copies what a worker prints to the node's log queue, so that a stalled log cannot block the worker."""
    # Workers import this module too, and do not load the engine.
    from samyama._core import write_stderr

    with open(pipe, "rb") as lines:
        while line := lines.readline(1 << 16):
            write_stderr(line)


def connect_to_node() -> socket.socket:
    """Returns the worker's socket, and makes sure that the worker never outlives its node."""
    pipe = os.dup(0)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    # The node holds the other end of this pipe, and never writes to it. When the node exits, Linux sends SIGIO, which
    # kills even a worker that is looping in native code.
    fcntl.fcntl(pipe, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(pipe, fcntl.F_SETFL, fcntl.fcntl(pipe, fcntl.F_GETFL) | os.O_ASYNC)
    with suppress(OSError):
        # Make the OOM killer choose a worker before the node.
        Path("/proc/self/oom_score_adj").write_text("1000")
    control = socket.socket(fileno=int(sys.argv[1]))
    control.set_inheritable(False)
    return control


def data_bytes() -> int:
    """Returns the memory that :func:`limit_memory` counts, or 0 outside Linux."""
    with suppress(OSError), open("/proc/self/statm", "rb", buffering=0) as pages:
        return int(pages.read().split()[5]) * resource.getpagesize()
    return 0


def limit_memory(more_bytes: int) -> None:
    """Makes allocations fail once this process has grown by ``more_bytes``. Does nothing outside Linux."""
    hard_limit = resource.getrlimit(resource.RLIMIT_DATA)[1]
    ceiling = sys.maxsize if hard_limit == resource.RLIM_INFINITY else hard_limit
    if used_bytes := data_bytes():
        resource.setrlimit(
            resource.RLIMIT_DATA, (min(used_bytes + more_bytes, ceiling), hard_limit)
        )
