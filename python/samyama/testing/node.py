"""Runs one node of a test cluster: a ``samyama server`` process with its own directory."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from samyama._base.database_names import DEFAULT_DATABASE
from samyama._base.directory import is_data_directory
from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama._client.status import NodeStatus
from samyama.errors import SamyamaError, Unreachable
from samyama.testing.reaper import Reaper

__all__ = ["Node", "StartFailed", "Timeout", "wait_until"]


#: The exit codes of a node that was stopped, failed to start, or lost its disk. Any other code means a crash.
_EXPECTED_EXIT_CODES = {Exit.OK, Exit.USAGE, Exit.REJECTED, Exit.DISK_FAILED} | {
    -number for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
}


class Timeout(AssertionError):
    """The awaited event did not happen in time."""


class StartFailed(RuntimeError):
    """The process exited before it was ready. The message contains the end of its log."""


def wait_until[T](
    what: str, condition: Callable[[], T | None], timeout_s: float = 30.0, interval_s: float = 0.02
) -> T:
    """Call ``condition`` until its result is true.

    Args:
        what: A description of the condition, for the error message.
        condition: A function without arguments.
        timeout_s: The timeout, in seconds.
        interval_s: The polling interval, in seconds.

    Returns:
        The first true result.

    Raises:
        Timeout: The condition was still false after ``timeout_s``.

    Examples:
        >>> wait_until("node 1 to respond", cluster.node(1).try_status).id
        1
    """
    deadline = time.monotonic() + timeout_s
    while True:
        if result := condition():
            return result
        if time.monotonic() > deadline:
            raise Timeout(f"timed out after {timeout_s:g} s waiting for {what}")
        time.sleep(interval_s)


class Node:
    """Starts, stops, kills, pauses and queries one node. Created by :class:`samyama.testing.Cluster`.

    Examples:
        >>> node = cluster.followers()[0]
        >>> node.pause()
        >>> node.is_suspended(), node.try_status()
        (True, None)
        >>> node.resume()
        >>> node.kill()
        >>> node.alive, node.exit_code
        (False, -9)
        >>> node.start()
        >>> node.wait_ready()
        >>> node.check_alive()
        >>> node.status().id == node.id, node.metrics()["samyama_raft_term"] >= 1
        (True, True)
        >>> node.stop()
        0
        >>> node.panics(), node.log_tail(1) in node.log_text()
        ([], True)
        >>> node.restart()
    """

    def __init__(
        self,
        id: int,
        directory: Path,
        bolt: str,
        peer: str,
        http: str,
        *,
        reaper: Reaper | None = None,
    ) -> None:
        """``reaper`` ends the node's process if the test's process dies first."""
        self.id = id
        self._reaper = reaper
        self.directory = directory
        self.bolt, self.peer, self.http = bolt, peer, http
        self.config_file = directory / "samyama.toml"
        self.log_file = directory / "node.log"
        #: Variables that are added to the environment of the process at its next start.
        self.environment: dict[str, str] = {}
        #: The node's interpreter. Use one from another environment to run a different version of Samyama.
        self.interpreter = sys.executable
        self._process: subprocess.Popen[bytes] | None = None
        self._earlier_exit_codes: list[int] = []
        #: Whether the node creates a cluster by itself at its next start.
        self.bootstraps = False
        self.paused = False
        #: Whether clients must use TLS. They verify certificates against the system's trust store.
        self.requires_tls = False

    def __repr__(self) -> str:
        return f"<Node {self.id} pid={self.pid} bolt={self.bolt}>"

    @property
    def pid(self) -> int | None:
        """The process id, or None if the node is not running."""
        return (
            self._process.pid
            if self._process is not None and self._process.poll() is None
            else None
        )

    @property
    def alive(self) -> bool:
        """True if the process runs or is paused."""
        return self.pid is not None

    @property
    def exit_code(self) -> int | None:
        """The exit code, or the negated number of the fatal signal. It is None until the process has ended."""
        return self._process.poll() if self._process is not None else None

    @property
    def bolt_uri(self) -> str:
        """This node's direct address. It forwards leader-only requests to the leader."""
        return f"bolt{'+s' * self.requires_tls}://{self.bolt}"

    @property
    def neo4j_uri(self) -> str:
        """The address of the cluster, which a driver discovers through this node."""
        return f"neo4j{'+s' * self.requires_tls}://{self.bolt}"

    @property
    def http_url(self) -> str:
        """The node's HTTP address, prefixed with ``https://`` if TLS is required."""
        return f"{'https://' * self.requires_tls}{self.http}"

    def start(self) -> None:
        """Start the process and return immediately; :meth:`wait_ready` waits for it.

        Raises:
            AssertionError: The node is already running.
        """
        assert not self.alive, f"node {self.id} is already running"
        if (code := self.exit_code) is not None:
            self._earlier_exit_codes.append(code)
        environment = {
            k: v
            for k, v in os.environ.items()
            if not k.startswith("SAMYAMA_") or k == "SAMYAMA_VERIFY"
        } | self.environment
        self.bootstraps &= not is_data_directory(self.directory / "data")
        with self.log_file.open("ab") as log:
            self._process = subprocess.Popen(
                [self.interpreter, "-m", "samyama", "server", "--config", str(self.config_file)]
                + ["--bootstrap"] * self.bootstraps,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=environment,
                cwd=self.directory,
                start_new_session=True,  # Ctrl-C in the terminal is meant for the test, not for the node.
            )
        if self._reaper is not None:
            self._reaper.watch(self._process.pid)
        self.paused = False

    def wait_ready(self, timeout_s: float = 120.0) -> None:
        """Wait until ``/health/ready`` says that the node can serve all its running databases.

        Args:
            timeout_s: The timeout, in seconds.

        Raises:
            StartFailed: A process exited before it was ready.
            Timeout: A node was not ready in time.
        """

        def ready() -> bool:
            self.check_alive()
            try:
                return Admin(self.http_url).get("/health/ready?database=*")[0] == 200
            except Unreachable:
                return False

        wait_until(f"node {self.id} to be ready", ready, timeout_s)

    def check_alive(self) -> None:
        """Check that the process is running.

        Raises:
            StartFailed: The process has ended.
        """
        if not self.alive:
            raise StartFailed(
                f"node {self.id} exited with code {self.exit_code}:\n{self.log_tail()}"
            )

    def kill(self) -> None:
        """Kill the process with ``kill -9``, so that it cannot finish anything."""
        self._signal(signal.SIGKILL)
        self._reap()

    def stop(self, timeout_s: float = 20.0) -> int:
        """Stop the process with SIGTERM, so that it shuts down gracefully and transfers leadership.

        Args:
            timeout_s: The timeout, in seconds.

        Returns:
            The exit code.

        Raises:
            Timeout: The process did not end in time, and was killed.
        """
        if self.paused:
            self.resume()
        self._signal(signal.SIGTERM)
        return self._reap(timeout_s)

    def pause(self) -> None:
        """Pause the process with SIGSTOP. It hangs, and its sockets stay open."""
        self._signal(signal.SIGSTOP)
        self.paused = True
        wait_until(f"node {self.id} to be suspended", self.is_suspended, 5.0, interval_s=0.001)

    def is_suspended(self) -> bool:
        """Return True if every thread is stopped. A thread that sleeps in the kernel stops a moment later."""
        if self.pid is None:
            return True
        try:
            states = [task / "stat" for task in Path(f"/proc/{self.pid}/task").iterdir()]
            return all(state.read_text().rpartition(")")[2].split()[0] == "T" for state in states)
        except OSError:  # A thread has ended in the meantime.
            return False

    def resume(self) -> None:
        """Resume a paused process with SIGCONT."""
        self._signal(signal.SIGCONT)
        self.paused = False

    def restart(self, timeout_s: float = 120.0) -> None:
        """Stop the process if it runs, start it, and wait until it is ready.

        Args:
            timeout_s: The startup timeout, in seconds.

        Raises:
            StartFailed: A process exited before it was ready.
            Timeout: A node was not ready in time.
        """
        if self.alive:
            self.stop()
        self.start()
        self.wait_ready(timeout_s)

    def status(self, database: str = DEFAULT_DATABASE) -> NodeStatus:
        """Return the ``/status`` response, with the role, term, members, indexes and graph of one database.

        If the node does not serve that database, the role is ``none`` and the numbers are 0.

        Args:
            database: The name of a database, or ``system`` for the Raft group of the cluster itself.

        Raises:
            Unreachable: The node does not respond.
        """
        return Admin(self.http_url).status().for_database(database)

    def try_status(self, database: str = DEFAULT_DATABASE) -> NodeStatus | None:
        """Return what :meth:`status` does, or None if the node does not respond.

        Args:
            database: The name of a database, or ``system`` for the Raft group of the cluster itself.
        """
        if not self.alive or self.paused:
            return None
        try:
            return Admin(self.http_url).status(1.0).for_database(database)
        except SamyamaError:
            return None

    def metrics(self, database: str = DEFAULT_DATABASE) -> dict[str, float]:
        """Return the samples of ``/metrics``, keyed by name and labels as printed.

        Args:
            database: The database whose metrics are named without the label ``database``.

        Raises:
            Unreachable: The node does not respond.
        """
        _, text = Admin(self.http_url).get("/metrics")
        label = f'database="{database}"'
        table: dict[str, float] = {}
        for line in text.splitlines():
            if line and not line.startswith("#"):
                name, _, value = line.rpartition(" ")
                table[name.replace(f",{label}", "").removesuffix(f"{{{label}}}")] = float(value)
        return table

    def panics(self) -> list[str]:
        """Return the lines about panics in the node's log, and one line for each crash of its process.

        There must be none, whatever was done to the node. A crash, such as a segmentation fault, also counts if the
        node has been started again since.
        """
        lines = self.log_text().splitlines() if self.log_file.exists() else []
        return [line for line in lines if "panicked" in line] + [
            f"the process of node {self.id} crashed with exit code {code}"
            for code in (*self._earlier_exit_codes, self.exit_code)
            if code is not None and code not in _EXPECTED_EXIT_CODES
        ]

    def log_text(self) -> str:
        """Return the whole log of the node."""
        return self.log_file.read_text("utf-8", "replace")

    def log_tail(self, lines: int = 30) -> str:
        """Return the last lines of the node's log.

        Args:
            lines: The maximum number of lines.
        """
        if not self.log_file.exists():
            return "(no log)"
        return "\n".join(self.log_text().splitlines()[-lines:])

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None and self._process.poll() is None:
            os.kill(self._process.pid, number)

    def _reap(self, timeout_s: float = 20.0) -> int:
        if self._process is None:
            return 0
        try:
            code = self._process.wait(timeout_s)
            if self._reaper is not None:
                self._reaper.unwatch(self._process.pid)
            return code
        except subprocess.TimeoutExpired:
            self._signal(signal.SIGKILL)
            self._process.wait(10)
            raise Timeout(
                f"node {self.id} did not exit within {timeout_s:g} s:\n{self.log_tail()}"
            ) from None
