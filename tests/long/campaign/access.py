"""Checks that users can do what the model allows, and nothing else.

An allowed request must succeed. A forbidden one is tried once on each member that has confirmed all commands, and
may fail with any error, because a member may have another reason to reject it first.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from tests.long.campaign.generators import draw_batch, new_batch
from tests.long.campaign.model import Database, User, Write
from tests.long.campaign.run import LINEARIZABLE, Finding, Outcome, Run

from samyama.testing import Node, classify_error
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.bolt.connection import PULL, RUN
from samyama.testing.outcomes import ErrorOutcome

__all__ = ["attempt", "check_access", "expect_rejection", "keep_connections_open", "pull"]

COUNT = "MATCH (n:Item {batch: $batch}) RETURN count(n)"


def attempt(run: Run, node: Node, request: Callable[[], Any]) -> Outcome:
    """Make a request once. The outcome's ``error`` is the full code."""
    try:
        return Outcome("acknowledged", request())
    except (BoltFailure, ConnectionLost) as error:
        run.trace(f"node {node.id}: {str(error)[:200]}")
        status, code = classify_error(error)
        return Outcome(status, error=code)


def pull(connection: BoltConnection) -> None:
    connection.send((PULL, {"n": -1}))
    connection.summary([])


def _confirmed_nodes(run: Run) -> list[Node]:
    return [node for node in run.cluster if node.id not in run.unconfirmed]


def expect_rejection(
    run: Run, user: User, subject: str, action: Callable[[BoltConnection], Any]
) -> ErrorOutcome:
    """Try a forbidden request. Without a response it is ``unknown``: it may arrive after a later GRANT."""

    def request(node: Node) -> None:
        with run.connect(node, user) as connection:
            action(connection)

    run.trace(f"{user.name} must not {subject}")
    for node in _confirmed_nodes(run):
        outcome = attempt(run, node, partial(request, node))
        if outcome.status == "acknowledged":
            raise Finding("not rejected", f"{user.name} could {subject} on node {node.id}")
        if outcome.status == "unknown":
            return "unknown"
    return "rejected"


def check_access(run: Run, user: User, database: Database, actor: User | None = None) -> None:
    """Write and read as the user. ``actor`` is another user, who logs in and impersonates the first."""
    model, client = run.model, actor or user
    aliases = [a for a, name in model.aliases.items() if name == database.name and "." not in a]
    name = run.pick([database.name, *aliases])
    use, extra = run.pick([("", {"db": name}), (f"USE {name} ", {"db": "system"})])
    has_access = model.is_allowed(user, "access", database) and not client.is_suspended
    if actor:
        extra["imp_user"] = user.name
        has_access &= model.is_allowed(actor, "impersonate", user.name)

    write = new_batch(run, database, draw_batch(run, database), (use, extra))
    if has_access and model.can_write(user, database):
        run.write(write, user=client)
    else:
        action = run.statement(write.query, write.parameters, **extra)
        write.record(expect_rejection(run, client, f"write to {name}", action))

    # No batch has the number 0.
    sizes = {number: batch.nodes for number, batch in database.known_batches().items()} or {0: 0}
    number = run.pick(sizes)
    action = run.statement(use + COUNT, {"batch": number}, **extra, **LINEARIZABLE)
    if not has_access:
        expect_rejection(run, client, f"read {name}", action)
    elif nodes := _confirmed_nodes(run):
        visible = sizes[number] if model.is_allowed(user, "match", database) else 0
        outcome = run.send(action, user=client, nodes=nodes)
        if outcome.status == "acknowledged" and outcome.value != [[visible]]:
            details = f"{user.name} counts {outcome.value} nodes of batch {number}, not {visible}"
            raise Finding("wrong view", details)


@dataclass
class _OpenConnection:
    """A connection that stays open during a change, and the request that is made on it afterwards."""

    node: Node
    request: Callable[[], Any]
    #: What the request commits, if anything.
    write: Write | None = None


@contextmanager
def keep_connections_open(
    run: Run, user: User, database: Database, *, expects_fault: bool
) -> Iterator[None]:
    """Keep a connection of the user to each member, and one unfinished write, open during the block. Then use them."""
    generation, before = user.generation, run.model.privileges(user.roles)
    under_fault = run.has_fault or expects_fault
    with ExitStack() as stack:
        connections = _open_connections(replace(run, has_fault=under_fault), stack, user, database)
        # `Run.recover` waits until the nodes are idle, so it must be able to close the connections.
        stack.callback(connections.clear)
        run.ongoing.append((0, stack.close))
        yield
        has_ended = user.generation != generation
        is_unchanged = not has_ended and run.model.privileges(user.roles) == before
        for pending in connections:
            subject = f"the open {'write' if pending.write else 'connection'} of {user.name} on node {pending.node.id}"
            outcome = attempt(run, pending.node, pending.request)
            run.trace(f"{subject} is {outcome.status}")
            is_confirmed = pending.node.id not in run.unconfirmed
            is_forbidden = has_ended or (pending.write and not run.model.can_write(user, database))
            if pending.write:
                pending.write.record("rejected" if has_ended and is_confirmed else outcome.status)
            if is_forbidden and is_confirmed and outcome.status == "acknowledged":
                raise Finding("not terminated", f"{subject} survived the change")
            is_closed = not pending.write and outcome.error == "ConnectionLost"
            is_locked_out = is_closed or ".Security." in outcome.error
            if is_locked_out and is_unchanged and not is_forbidden and not under_fault:
                raise Finding("spurious termination", f"{subject}: {outcome.error}")


def _open_connections(
    run: Run, stack: ExitStack, user: User, database: Database
) -> list[_OpenConnection]:
    """There is only one write, because a second one might wait for the first."""
    connections: list[_OpenConnection] = []
    write = new_batch(run, database, draw_batch(run, database), ("", {"db": database.name}))
    write.record("rejected")
    state = run.pick(["idle", "begun", "written", "written", "not pulled", "not pulled"])
    run.trace(f"{user.name} holds batch {write.batch} of {database.name}: {state}")

    def connect(node: Node) -> None:
        idle = stack.enter_context(run.connect(node, user))
        connections.append(
            _OpenConnection(node, lambda: idle.run("SHOW CURRENT USER", db="system"))
        )
        if not connections[0].write:
            write_connection = stack.enter_context(run.connect(node, user))
            connections.insert(
                0, _OpenConnection(node, _begin(write_connection, write, state), write)
            )

    for node in run.random.sample(run.cluster.nodes, len(run.cluster.nodes)):
        attempt(run, node, partial(connect, node))
    return connections


def _begin(connection: BoltConnection, write: Write, state: str) -> Callable[[], Any]:
    """Advance a write to ``state``, and return the function that completes it."""
    statement = partial(connection.run, write.query, write.parameters)
    if state == "idle":
        return partial(statement, **write.extra)
    if state == "not pulled":
        connection.send((RUN, write.query, write.parameters, write.extra))
        connection.summary()
        return partial(pull, connection)
    connection.begin(**write.extra)
    if state == "begun":
        return lambda: (statement(), connection.commit())
    statement()
    return connection.commit
