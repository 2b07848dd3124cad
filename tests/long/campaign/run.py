"""The context of an operation: the cluster, the model, and clients that validate responses."""

import re
import subprocess
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any

from tests.cluster.query_api.client import QueryConnection
from tests.long.campaign.model import ADMIN, Model, User, Write
from tests.long.campaign.settings import REJECTIONS
from tests.support.command import samyama_command

from samyama._base.exit_codes import Exit
from samyama._client.status import NodeStatus
from samyama.errors import SamyamaError
from samyama.testing import Cluster, Node, classify_error, wait_until_idle
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.bolt.connection import PULL, RUN
from samyama.testing.outcomes import COMMIT_FAILED, ErrorOutcome

__all__ = ["LINEARIZABLE", "Finding", "Outcome", "Run", "Skip"]

#: During a fault, a client waits this long for a response.
FAULT_TIMEOUT_S = 3.0
LINEARIZABLE = {"mode": "r", "tx_metadata": {"samyama.read": "linearizable"}}
NOT_REACHED = "Samyama.ClientNotification.Cluster.MembersNotReached"
#: Leaders also change without a fault. After a committed batch, that error loses its transient code.
LEADER_LOST_BETWEEN_BATCHES = re.compile(
    r"(No leader is known|was closed on this node).*Batches before this one are committed"
)


class Finding(Exception):
    """A bug in the product. Two findings of the same ``kind`` count as the same while shrinking."""

    def __init__(self, kind: str, details: str) -> None:
        super().__init__(f"{kind}: {details}")
        self.kind = kind


class Skip(Exception):
    """The operation cannot be done now, for example because there is no database that it could drop."""


@dataclass
class Outcome:
    status: ErrorOutcome
    #: The action's return value, if it was acknowledged.
    value: Any = None
    #: Otherwise the last part of the error code.
    error: str = ""


@dataclass
class Run:
    cluster: Cluster
    settings: dict[str, Any]
    directory: Path
    #: The timeout when no fault is active. It is not a performance check.
    timeout_s: float
    model: Model = field(default_factory=Model)
    #: Seeded per step, so that removing other steps does not change its choices.
    random: Random = field(default_factory=Random)
    #: Background activities such as faults: the remaining steps, and the function that ends each.
    ongoing: list[tuple[int, Callable[[], None]]] = field(default_factory=list)
    has_fault: bool = False
    #: The ids of the nodes whose processes may have exited.
    may_be_down: set[int] = field(default_factory=set)
    #: The ids of members that may not have applied an acknowledged command yet.
    unconfirmed: set[int] = field(default_factory=set)
    #: Releases the run's resources, such as threads and mounts, even after a finding.
    cleanup: ExitStack = field(default_factory=ExitStack)
    #: State that operations keep between steps, by kind.
    state: dict[str, Any] = field(default_factory=dict)
    #: Called after the last step, when all databases are started.
    last_checks: list[Callable[[], None]] = field(default_factory=list)
    #: Called with each statement and command, and its outcome.
    trace: Callable[[str], None] = lambda _: None

    def pick[T](self, items: Iterable[T]) -> T:
        """Return a random item. Raises: Skip: there is none."""
        if not (listed := list(items)):
            raise Skip
        return self.random.choice(listed)

    def pick_group(self) -> str:
        """Return the name of a database that has a leader: ``system`` in half of the cases, else a started one."""
        started = [database.name for database in self.model.started()]
        return self.pick(self.pick([["system"], started or ["system"]]))

    def magnitude(self, low: int, high: int) -> int:
        """Return a log-uniform number in the range."""
        return round(low * (high / low) ** self.random.random())

    # ---------------------------------------------------------------------------------------------- clients

    def connect(self, node: Node, user: User = ADMIN, kind: Any = BoltConnection) -> BoltConnection:
        auth = {"scheme": "basic", "principal": user.name, "credentials": user.password}
        timeout_s = FAULT_TIMEOUT_S if self.has_fault else self.timeout_s
        address = node.http if kind is QueryConnection else node.bolt
        # Older versions of Bolt only report the type of a vector or a UUID.
        options = {"version": (6, 1)} if kind is BoltConnection else {}
        connection: BoltConnection = kind(address, timeout_s=timeout_s, auth=auth, **options)
        return connection

    def send(
        self,
        action: Callable[[BoltConnection], Any],
        *,
        user: User = ADMIN,
        expected: str | None = None,
        nodes: list[Node] | None = None,
        kind: Any = BoltConnection,
    ) -> Outcome:
        """Call ``action`` on each node in turn, for as long as a driver would retry.

        During a fault each node is tried once, and any error is allowed. Otherwise only those are allowed that a
        busy machine or the randomized limits can cause, and the one whose code ends in ``expected``.
        """
        nodes = list(nodes or self.cluster.nodes)
        # How often this is called depends on the timing, so it must not use up the step's random numbers.
        Random(hash(self.random.getstate()[1])).shuffle(nodes)
        deadline = time.monotonic() + self.timeout_s
        while True:
            under_fault, errors = self.has_fault, {}
            for node in nodes:
                try:
                    with self.connect(node, user, kind) as connection:
                        return Outcome("acknowledged", action(connection))
                except (BoltFailure, ConnectionLost) as error:
                    self.trace(f"node {node.id}: {str(error)[:200]}")
                    errors[node.id] = str(error)
                    if outcome := self._classify(error, expected, under_fault or self.has_fault):
                        return outcome
            if under_fault:
                return Outcome("rejected", error="fault")
            if time.monotonic() > deadline:
                raise Finding("unavailable", f"for {self.timeout_s:g} s: {errors}")
            time.sleep(0.2)

    def _classify(
        self, error: BoltFailure | ConnectionLost, expected: str | None, under_fault: bool
    ) -> Outcome | None:
        """Return the outcome that an error implies, or None to retry."""
        self.check_processes()
        status, code = classify_error(error)
        code_name = code.rpartition(".")[2]
        if code_name == expected or code_name in self.allowed_rejections():
            return Outcome(status, error=code_name)
        if under_fault:
            return Outcome(status, error=code_name) if status == "unknown" else None
        if isinstance(error, ConnectionLost) and "timed out" in str(error):
            raise Finding("no response", f"within {self.timeout_s:g} s: {error}")
        is_interrupted = code_name == "ExecutionFailed" and LEADER_LOST_BETWEEN_BATCHES.search(
            str(error)
        )
        if isinstance(error, ConnectionLost) or code == COMMIT_FAILED or is_interrupted:
            return Outcome(status, error=code_name) if status == "unknown" else None
        if ".TransientError." in code or code_name in ("NotALeader", "AuthenticationRateLimit"):
            return None
        raise Finding(f"unexpected {code_name}", str(error))

    def allowed_rejections(self) -> set[str]:
        """Return the last parts of the error codes that the randomized limits allow."""
        return {code_name for name in self.settings for code_name in REJECTIONS.get(name, ())}

    def statement(
        self, query: str, parameters: dict[str, Any] | None = None, **extra: Any
    ) -> Callable[[BoltConnection], Any]:
        """Return an action for :meth:`send` that runs one statement and returns its rows."""
        self.trace(f"{query[:300]} {str(parameters or '')[:120]} {extra or ''}")
        return lambda connection: connection.run(query, parameters, **extra).rows

    def write(self, write: Write, **options: Any) -> Outcome:
        """Send a write in its own transaction and record the outcome. ``options`` go to :meth:`send`."""
        outcome = self.send(self.statement(write.query, write.parameters, **write.extra), **options)
        write.record(outcome.status)
        return outcome

    def write_pipelined(self, writes: list[Write], **options: Any) -> None:
        """Pipeline the writes, each in its own transaction, and record their outcomes."""
        waiting = list(writes)

        def send_all(connection: BoltConnection) -> None:
            self.trace(f"pipelined: {[(w.query[:24], w.batch, w.extra) for w in waiting]}")
            pairs = [((RUN, w.query, w.parameters, w.extra), (PULL, {"n": -1})) for w in waiting]
            connection.send(*(message for pair in pairs for message in pair))
            while waiting:
                connection.summary()
                connection.summary([])
                waiting.pop(0).record("acknowledged")

        outcome = self.send(send_all, **options)
        for write in waiting:
            write.record(outcome.status)

    def read(self, query: str, parameters: dict[str, Any] | None = None, **extra: Any) -> Any:
        """Return the rows of a linearizable read. Raises: Skip: a fault or a limit has prevented it."""
        outcome = self.send(self.statement(query, parameters, **LINEARIZABLE | extra))
        if outcome.status != "acknowledged":
            raise Skip
        return outcome.value

    def expect_failure(self, code_name: str, action: Callable[[Any], Any], **options: Any) -> None:
        """Send something that must fail with the error whose code ends in ``code_name``."""
        if self.send(action, expected=code_name, **options).status == "acknowledged":
            raise Finding("no error", f"expected {code_name}, but the statement succeeded")

    def administer(
        self,
        query: str,
        *,
        db: str = "system",
        waits: bool = True,
        may_be_done: bool = False,
        **parameters: Any,
    ) -> None:
        """Send a command until it is acknowledged, as an operator would. It must be safe to repeat.

        Unless a fault is active, all members have then applied it. Without ``waits``, this relies on the response.
        ``may_be_done`` means that an earlier attempt may have taken effect, so the command cannot be abandoned.

        Raises: Skip: one of the randomized limits rejects it.
        """
        self.trace(f"{query} {parameters} on {db}")
        for _ in range(10):
            outcome = self.send(lambda connection: connection.run(query, parameters, db=db).summary)
            if outcome.status == "acknowledged":
                if lagging := _not_reached(outcome.value):
                    self.trace(f"not confirmed by nodes {lagging}")
                    self.unconfirmed |= lagging
                if not self.has_fault and (waits or lagging or may_be_done):
                    self.wait_caught_up()
                return
            may_be_done |= outcome.status == "unknown"
            if not may_be_done and not self.has_fault:
                raise Skip
            self.recover()
        raise Finding("unavailable", f"`{query}` failed ten times, last with {outcome.error}")

    def command(
        self,
        name: str,
        *arguments: object,
        may_reject: bool = False,
        unless: str = "",
        harmless: Iterable[str] = (),
    ) -> bool:
        """Run ``samyama NAME ARGUMENTS``. Return false after an allowed failure.

        A failure is also allowed if its message contains ``unless``, and counts as a success with one of ``harmless``.
        """
        argv = [*name.split(), *map(str, arguments)]
        try:
            result = samyama_command(
                *argv,
                cwd=self.directory,
                timeout_s=4 * self.timeout_s,
                SAMYAMA_PASSWORD=ADMIN.password,
                NEO4J_PASSWORD=ADMIN.password,
            )
        except subprocess.TimeoutExpired as error:
            raise Finding("no response", str(error)) from None
        output = f"samyama {' '.join(argv)}: exit code {result.returncode}"
        output += f"\n{result.stdout[-1_500:]}{result.stderr[-1_500:]}" if result.returncode else ""
        self.trace(output)
        self.check_processes()
        if any(text in output for text in harmless):
            return True
        is_transient = any(
            w in output for w in ("TransientError", "NotALeader", *self.allowed_rejections())
        )
        is_transient |= bool(unless) and unless in output
        is_unknown = result.returncode == Exit.UNKNOWN
        is_allowed = may_reject or is_transient or self.has_fault or is_unknown
        if result.returncode in (Exit.BUG, Exit.USAGE) or (result.returncode and not is_allowed):
            raise Finding(f"{name} failed", output)
        return result.returncode == 0

    # ---------------------------------------------------------------------------------------------- waiting

    def wait(self, kind: str, find_problem: Callable[[], str | None]) -> None:
        """Wait until there is no problem. Raises: Finding: one remains after ``timeout_s``."""
        deadline = time.monotonic() + self.timeout_s
        while True:
            self.check_processes()
            try:
                problem = find_problem()
            except SamyamaError as error:
                problem = str(error)
            if not problem:
                return
            if time.monotonic() > deadline:
                raise Finding(kind, f"after {self.timeout_s:g} s: {problem}")
            time.sleep(0.1)

    def statuses(self) -> list[NodeStatus]:
        """Return the status of every member, whose top-level fields are about ``system``. Raises: Unreachable."""
        return [node.status(database="system") for node in self.cluster]

    def wait_caught_up(self) -> None:
        """Wait until all members know of the newest databases, aliases and users."""
        newest: list[int] = []

        def find_lag() -> str | None:
            statuses = self.statuses()
            if any(status.leader is None for status in statuses):
                return f"a member knows no leader: {statuses}"
            newest[:] = newest or [max(status.committed_index for status in statuses)]
            lagging = [status.id for status in statuses if status.applied_index < newest[0]]
            return f"nodes {lagging} have not applied index {newest[0]}" if lagging else None

        self.wait("unavailable", find_lag)
        self.unconfirmed.clear()

    def check_processes(self) -> None:
        for node in self.cluster:
            if not node.alive and node.id not in self.may_be_down:
                raise Finding("node exited", f"node {node.id}, exit code {node.exit_code}")

    def keep_active(self, end: Callable[[], None]) -> None:
        """Keep an activity running for the next few steps, then call ``end``."""
        self.ongoing.append((self.random.randint(1, 4), end))

    def end_step(self) -> None:
        """End the activities that have expired."""
        expired = [end for steps, end in self.ongoing if steps == 0]
        self.ongoing = [(steps - 1, end) for steps, end in self.ongoing if steps > 0]
        for end in expired:
            end()
        self.check_processes()
        if panics := self.cluster.panics():
            raise Finding("panic", panics[0])

    def recover(self) -> None:
        """End all activities, and wait until every node is caught up and idle."""
        while self.ongoing:
            self.ongoing.pop()[1]()
        self.wait_caught_up()
        for node in self.cluster:
            if problems := wait_until_idle(node, self.timeout_s):
                raise Finding("panic" if node.panics() else "not idle", "; ".join(problems))


def _not_reached(summary: dict[str, Any]) -> set[int]:
    """Return the ids of the members that have not confirmed a command, according to its summary."""
    return {
        int(id)
        for status in summary.get("statuses", [])
        if status.get("neo4j_code") == NOT_REACHED
        for id in re.findall(r"\d+", status["status_description"].partition(".")[0])
    }
