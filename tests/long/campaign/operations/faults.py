"""Process and disk faults. One is active at a time, for a few steps."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from unittest.mock import patch

from tests.long.campaign.registry import operation
from tests.long.campaign.run import Finding, Run, Skip

from samyama.testing import Node
from samyama.testing.faults import FAULT_FACTORIES, Fault
from samyama.testing.faults.disk import FailingDisk, SmallDisk, can_mount, has_compiler

#: The size of a disk that can be filled. It is in memory.
DISK_MEGABYTES = 1_024


def hold_fault(run: Run, undo: Callable[[], None]) -> None:
    """Record an active fault. When it expires, ``undo`` is called and all nodes must recover."""

    def end() -> None:
        run.trace("the fault ends")
        undo()
        run.may_be_down.clear()
        run.wait_caught_up()
        run.has_fault = False

    run.has_fault = True
    run.keep_active(end)


def inject(run: Run, fault: Fault) -> None:
    """Inject a fault from ``samyama.testing``. Leader and followers refer to a random database."""
    if len(run.cluster.nodes) == 1 and "follower" in fault.name:
        raise Skip
    if run.has_fault:
        run.recover()
    database = run.pick_group()
    leader = run.cluster.leader(run.timeout_s, database=database)
    run.trace(f"{fault.name}, while node {leader.id} leads {database}")
    with patch.object(run.cluster, "leader", return_value=leader):
        fault.begin(run.cluster, run.random)
    run.may_be_down |= {node.id for node in getattr(fault, "nodes", ()) if not node.alive}
    hold_fault(run, fault.end)


@contextmanager
def stopped(run: Run, node: Node | None = None) -> Iterator[Node]:
    """Stop a node gracefully (a random one by default), and restart it after the block."""
    run.recover()
    node = node or run.pick(run.cluster)
    run.trace(f"node {node.id} is stopped")
    run.may_be_down.add(node.id)
    if code := node.stop(run.timeout_s):
        raise Finding("node exited", f"node {node.id}, exit code {code} after SIGTERM")
    yield node
    node.start()
    run.may_be_down.clear()
    run.wait_caught_up()


@operation(3)
def kill_or_stop(run: Run) -> None:
    inject(run, run.pick(FAULT_FACTORIES["kills"])())


@operation(2)
def pause(run: Run) -> None:
    inject(run, run.pick(FAULT_FACTORIES["pauses"])())


@operation()
def break_a_disk(run: Run) -> None:
    """The node may exit, and must recover once the disk works again."""
    if not has_compiler():
        raise Skip
    with stopped(run) as node:
        disk = FailingDisk(node)
    disk.fail(run.pick(["fdatasync", "fsync", "pwrite"]))
    run.may_be_down.add(node.id)

    def repair() -> None:
        disk.remove()
        node.kill()
        node.start()

    hold_fault(run, repair)


@operation()
def fill_a_disk(run: Run) -> None:
    """The node moves to a small disk, which is then full for a while. It must not exit."""
    segment_bytes = run.settings.get("storage.segment_bytes", 0)
    is_moved = any((node.directory / "data").is_mount() for node in run.cluster)
    if is_moved or segment_bytes > (DISK_MEGABYTES << 20) // 16 or not can_mount():
        raise Skip
    with stopped(run) as node:
        old = (node.directory / "data").rename(node.directory / "data-before")
        disk = run.cleanup.enter_context(SmallDisk(node, DISK_MEGABYTES))
        shutil.copytree(old, disk.directory, dirs_exist_ok=True)
    disk.fill(run.pick([0, run.magnitude(4_096, 1 << 24)]))
    hold_fault(run, disk.free)


@operation(0.5)
def swap_a_directory(run: Run) -> None:
    """A copy replaces the directory of a running node. The node must exit, and recover on the original."""
    run.recover()
    node = run.pick(run.cluster)
    data, original = node.directory / "data", node.directory / "data-original"
    if data.is_mount():
        raise Skip
    run.trace(f"the directory of node {node.id} is swapped for a copy")
    run.may_be_down.add(node.id)
    node.pause()
    shutil.copytree(data.rename(original), data)
    node.resume()
    run.wait("swap not detected", lambda: f"{node} is running" if node.alive else None)
    if not (data / "REFUSED").exists():
        raise Finding("copy not marked", node.log_tail())
    shutil.rmtree(data)
    original.rename(data)
    node.start()
    run.may_be_down.clear()
    run.wait_caught_up()
