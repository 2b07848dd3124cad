"""The commands with which an operator looks at the members of a cluster, and changes them."""

from __future__ import annotations

from tests.campaign.check import check_everything
from tests.campaign.operations.faults import stopped
from tests.campaign.registry import operation
from tests.campaign.run import LINEARIZABLE, Finding, Run, Skip

from samyama.testing import Node


def _addresses(run: Run) -> list[str]:
    return [node.http for node in run.cluster]


def _start_spare(run: Run) -> Node:
    if not run.cluster.spares:
        raise Skip
    if run.has_fault:
        run.recover()
    return run.cluster.start_spare(run.timeout_s)


def _options(run: Run) -> list[object]:
    return [*_addresses(run), "--timeout", run.timeout_s]


def _has_stopped(run: Run) -> bool:
    """A stopped database cannot leave a node, so the removal of that node is refused."""
    return bool(run.model.stopped())


def _note_members(run: Run) -> None:
    """Stop the process of a node that was removed or not added, as an operator would."""
    before = list(run.cluster)
    run.cluster.note_members()
    for node in [*before, *run.cluster.spares]:
        if node.alive and node not in run.cluster:
            node.stop(run.timeout_s)
    run.wait_caught_up()


@operation(2)
def add_member(run: Run) -> None:
    new = _start_spare(run)
    run.command("cluster add", new.http, *_options(run))
    _note_members(run)


@operation()
def replace_member(run: Run) -> None:
    new, old = _start_spare(run), run.pick(run.cluster)
    arguments = [old.id, new.http, *_options(run)]
    if not run.command("cluster replace", *arguments, may_refuse=_has_stopped(run)):
        # The new node runs by now, so it is added, and the old one stays.
        run.command("cluster add", new.http, *_options(run))
    _note_members(run)


@operation()
def remove_member(run: Run) -> None:
    if len(run.cluster.nodes) == 1:
        raise Skip
    if run.has_fault:
        run.recover()
    old = run.pick(run.cluster)
    run.command("cluster remove", old.id, *_options(run), may_refuse=_has_stopped(run))
    _note_members(run)


@operation()
def transfer_leader(run: Run) -> None:
    """It is refused if the member leads already, or an election comes in between."""
    node, which = run.pick(run.cluster), run.pick([[], ["--database", run.pick_group()]])
    run.command("cluster transfer-leader", node.id, *which, *_addresses(run), may_refuse=True)


@operation()
def restart_if_it_can_stop(run: Run) -> None:
    """After the answer yes, every database goes on without the node."""
    run.recover()
    node = run.pick(run.cluster)
    if run.command("cluster can-stop", node.id, *_addresses(run), may_refuse=True):
        with stopped(run, node):
            for database in run.model.started():
                run.send(
                    run.statement("MATCH (n) RETURN count(n)", db=database.name, **LINEARIZABLE)
                )


@operation(0.3)
def rebuild_a_healthy_copy(run: Run) -> None:
    """Only a quarantined copy may be given up, and nothing in the campaign is a reason for a quarantine."""
    name, node = run.pick(["system", *run.model.databases]), run.pick(run.cluster)
    if run.command("cluster rebuild", name, node.id, *_addresses(run), may_refuse=True):
        raise Finding("no error", f"the copy of {name} on node {node.id} was rebuilt")


@operation()
def ask_for_verdicts(run: Run) -> None:
    """A cluster that the campaign finds in order is in order for the commands, too, if the machine lets it answer."""
    check_everything(run)
    nodes = _addresses(run)
    verdict = run.pick(
        [
            lambda: run.command("cluster wait", *nodes, may_refuse=True),
            lambda: run.command("cluster status", *nodes, may_refuse=True),
            lambda: run.command("cluster verify", *nodes, may_refuse=True),
            lambda: run.command("cluster members", *nodes, may_refuse=True),
        ]
    )
    run.wait("wrong verdict", lambda: None if verdict() else "the trace has the answers")
