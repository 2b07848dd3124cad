"""Commands that inspect and change cluster membership."""

import json
import shutil

from tests.cluster.recovery.helpers import could_detect_rollback
from tests.long.campaign.check import check_all
from tests.long.campaign.operations.faults import stopped
from tests.long.campaign.registry import operation
from tests.long.campaign.run import LINEARIZABLE, Finding, Run, Skip

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._core import ID_STEP
from samyama.testing import Node
from samyama.testing.faults import RolledBackDisk


def addresses(run: Run) -> list[str]:
    return [node.http for node in run.cluster]


def _start_spare(run: Run) -> Node:
    if not run.cluster.spares:
        raise Skip
    if run.has_fault:
        run.recover()
    return run.cluster.start_spare(run.timeout_s)


def _options(run: Run) -> list[object]:
    return [*addresses(run), "--timeout-s", run.timeout_s]


def _has_stopped(run: Run) -> bool:
    """A stopped database cannot leave a node, so the removal of that node is rejected."""
    return bool(run.model.stopped())


def _refresh_members(run: Run) -> None:
    """Stop the process of a node that was removed or not added, as an operator would."""
    before = list(run.cluster)
    run.cluster.refresh_members()
    for node in [*before, *run.cluster.spares]:
        if node.alive and node not in run.cluster:
            node.stop(run.timeout_s)
    run.wait_caught_up()


@operation(2)
def add_member(run: Run) -> None:
    new = _start_spare(run)
    run.command("cluster add", new.http, *_options(run))
    _refresh_members(run)


@operation()
def replace_member(run: Run) -> None:
    new, old = _start_spare(run), run.pick(run.cluster)
    arguments = [old.id, new.http, *_options(run)]
    if not run.command("cluster replace", *arguments, may_reject=_has_stopped(run)):
        # The new node runs by now, so it is added, and the old one stays.
        run.command("cluster add", new.http, *_options(run))
    _refresh_members(run)


def _has_quorum_without(run: Run, node: Node) -> bool:
    """Return whether every database has a majority of voters without the node."""
    for name in ["system", *run.model.databases]:
        members = run.cluster.leader(run.timeout_s, database=name).status(name).members
        voters = [member.id for member in members if member.voter]
        if node.id in voters and len(voters) < 3:
            return False
    return True


def _pick_replaceable(run: Run) -> tuple[Node, Node]:
    """Return a member that the cluster can lose, and a running spare."""
    check_all(run)
    old = run.pick(run.cluster)
    if (
        _has_stopped(run)
        or (old.directory / "data").is_mount()
        or not _has_quorum_without(run, old)
    ):
        raise Skip
    return old, _start_spare(run)


def _replace_lost(run: Run, old: Node, new: Node) -> None:
    run.command("cluster replace", old.id, new.http, *_options(run))
    _refresh_members(run)
    run.may_be_down.clear()


@operation(2)
def roll_back_a_disk(run: Run) -> None:
    """The node restarts from an older copy of its disk. It must exit, and is then replaced."""
    old, new = _pick_replaceable(run)
    (fault := RolledBackDisk(lambda *_: [old])).begin(run.cluster, run.random)
    for command in ("CREATE OR REPLACE ROLE lost", "DROP ROLE lost IF EXISTS"):
        run.administer(command, may_be_done=True)
    peers = [node for node in run.cluster if node is not old]
    run.wait(
        "no new generation",
        lambda: None if all(could_detect_rollback(peer, old) for peer in peers) else str(peers),
    )
    run.may_be_down.add(old.id)
    fault.end()
    run.wait(
        "rollback not detected",
        lambda: (
            None
            if old.exit_code and (old.directory / "data/REFUSED").exists()
            else f"{old}: {old.log_tail()}"
        ),
    )
    if run.command("cluster status", *addresses(run), may_reject=True):
        raise Finding("wrong verdict", "healthy with a rolled-back member")
    _replace_lost(run, old, new)


def _wipe(run: Run, node: Node) -> None:
    run.trace(f"the disk of node {node.id} is wiped")
    run.may_be_down.add(node.id)
    node.kill()
    shutil.rmtree(node.directory / "data")


@operation()
def wipe_rejoining_member(run: Run) -> None:
    """With ``cluster.rejoin``, the node must wait under a new id, and stay out while another one replaces it."""
    old, new = _pick_replaceable(run)
    _wipe(run, old)
    old.environment["SAMYAMA_CLUSTER__REJOIN"] = json.dumps(addresses(run))
    old.start()

    def obstacle() -> str | None:
        status = old.try_status(SYSTEM_DATABASE)
        if status and status.membership_state == "member":
            raise Finding("wiped node accepted", old.log_tail())
        return None if status and status.id == old.id + ID_STEP else old.log_tail()

    run.wait("no new id", obstacle)
    _replace_lost(run, old, new)


@operation()
def wipe_member(run: Run) -> None:
    """The node is started under its old id on an empty disk. It must be rejected, and is then replaced."""
    old, new = _pick_replaceable(run)
    _wipe(run, old)
    old.start()
    rejections = (
        f"node {old.id} previously connected with a different disk",
        "ids cannot be reused",
        "has no database",
    )
    run.wait(
        "wiped node not rejected",
        lambda: (
            None if any(message in old.log_text() for message in rejections) else old.log_tail()
        ),
    )
    _replace_lost(run, old, new)


@operation(0.5)
def bootstrap_a_wiped_member(run: Run) -> None:
    """The node founds a new cluster at its old peer address. It must stop permanently, and is then replaced."""
    old, new = _pick_replaceable(run)
    _wipe(run, old)
    lines = old.config_file.read_text().split("[[cluster.members]]")[0].splitlines(keepends=True)
    old.config_file.write_text("".join(line for line in lines if not line.startswith("join =")))
    # No client of the campaign may write to it meanwhile.
    old.environment["SAMYAMA_LISTEN__BOLT"] = "127.0.0.1:0"
    old.bootstraps = True
    old.start()
    run.wait("new cluster not stopped", lambda: f"{old} is running" if old.alive else None)
    if not (old.directory / "data/REFUSED").exists():
        raise Finding("new cluster not marked", old.log_tail())
    _replace_lost(run, old, new)


@operation()
def remove_member(run: Run) -> None:
    if len(run.cluster.nodes) == 1:
        raise Skip
    if run.has_fault:
        run.recover()
    old = run.pick(run.cluster)
    run.command("cluster remove", old.id, *_options(run), may_reject=_has_stopped(run))
    _refresh_members(run)


@operation()
def transfer_leader(run: Run) -> None:
    """Rejected if the member already leads, or an election intervenes."""
    node, options = run.pick(run.cluster), run.pick([[], ["--database", run.pick_group()]])
    run.command("cluster transfer-leader", node.id, *options, *addresses(run), may_reject=True)


@operation()
def restart_if_it_can_stop(run: Run) -> None:
    """If the command says that it is safe, every database stays available without the node."""
    run.recover()
    node = run.pick(run.cluster)
    if run.command("cluster can-stop", node.id, *addresses(run), may_reject=True):
        with stopped(run, node):
            for database in run.model.started():
                run.send(
                    run.statement("MATCH (n) RETURN count(n)", db=database.name, **LINEARIZABLE)
                )


@operation(0.3)
def finalize_upgrade(run: Run) -> None:
    """All nodes have one build, so this changes nothing. It is refused while a member is down."""
    run.command("cluster finalize", *_options(run), may_reject=run.has_fault)


@operation(0.3)
def rebuild_a_healthy_replica(run: Run) -> None:
    """Only a quarantined replica may be discarded."""
    name, node = run.pick(["system", *run.model.databases]), run.pick(run.cluster)
    if run.command("cluster rebuild", name, node.id, *addresses(run), may_reject=True):
        raise Finding("no error", f"the replica of {name} on node {node.id} was rebuilt")


@operation()
def check_health_commands(run: Run) -> None:
    """The commands must agree with the campaign that a cluster is healthy, unless the machine is too slow."""
    check_all(run)
    nodes = addresses(run)
    verdict = run.pick(
        [
            lambda: run.command("cluster wait", *nodes, may_reject=True),
            lambda: run.command("cluster status", *nodes, may_reject=True),
            lambda: run.command("cluster verify", *nodes, may_reject=True),
            lambda: run.command("cluster members", *nodes, may_reject=True),
        ]
    )
    run.wait("wrong verdict", lambda: None if verdict() else "see the trace")
