"""``samyama cluster add``, ``remove`` and ``replace``: change the members of a running cluster."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import click
from rich.progress import BarColumn, TextColumn, TimeElapsedColumn
from rich.progress import Progress as Bar

from samyama._cli.connection import (
    check_ca,
    cluster_options,
    current_login,
    http_addresses,
)
from samyama._cli.output import echo
from samyama._cli.terminal import Console
from samyama._ops.cluster.change import (
    Members,
    OnProgress,
    Progress,
    add_member,
    predecessors,
    remove_member,
)
from samyama.errors import Unavailable

__all__ = ["add", "remove", "replace"]


def _options[F: Callable[..., Any]](function: F) -> F:
    function = click.option(
        "--timeout-s",
        default=60.0,
        show_default=True,
        help="Timeout for each step. It restarts while a replica is catching up.",
    )(function)
    return cluster_options(function)


@click.command()
@click.argument("new", metavar="NEW")
@_options
def add(new: str, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Add a node to the cluster.

    NEW is the HTTP address of a node started with --join. It catches up as a learner and then becomes a
    voter. If interrupted, run the command again to resume.

    \b
    Example: samyama cluster add 10.0.0.4:7474 10.0.0.1:7474
    """
    check_ca(new)
    with _progress() as on_progress:
        members = Members(http_addresses(addresses), current_login(), timeout_s, on_progress)
        node = add_member(members, new)
    _report(members, f"node {node.id} is a voting member", has_grown=True)


@click.command()
@click.argument("first", metavar="[OLD] NEW")
@_options
def replace(first: str, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Replace a member with a new node.

    Adds NEW as `add` does, then moves the databases off member OLD and removes it. OLD may be down. It
    defaults to the member whose peer address NEW has taken over.

    \b
    Example: samyama cluster replace 3 10.0.0.4:7474 10.0.0.1:7474
    """
    old, new = list[int](), first
    if first.isdecimal():
        if not addresses:
            raise click.UsageError("NEW, the HTTP address of the new node, is missing")
        old, new, addresses = [int(first)], addresses[0], addresses[1:]
    check_ca(new)
    with _progress() as on_progress:
        members = Members(http_addresses(addresses), current_login(), timeout_s, on_progress)
        old = old or predecessors(members, new)
        node = add_member(members, new, instead_of=min(old, default=None))
        # An earlier replacement was lost before it became a voter.
        for id in old[1:]:
            remove_member(members, id)
    removed = "; ".join(f"node {id} was removed" for id in old)
    outcome = removed or "nothing was replaced, because no other member has its address"
    _report(members, f"node {node.id} is a voting member; {outcome}")


@click.command()
@click.argument("id", type=int, metavar="ID")
@_options
def remove(id: int, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Remove a member permanently.

    Its databases move to other members first; stop its process afterwards. Its id cannot be reused. The
    request is rejected if the cluster would lose quorum.

    \b
    Example: samyama cluster remove 3 10.0.0.1:7474
    """
    with _progress() as on_progress:
        members = Members(http_addresses(addresses), current_login(), timeout_s, on_progress)
        remove_member(members, id)
    _report(members, f"node {id} was removed: stop it if it is running")


@contextmanager
def _progress() -> Iterator[OnProgress]:
    """Report progress on stderr: as a bar on a terminal, otherwise as a line every 10%."""
    console = Console(stderr=True, highlight=False)
    print_line = _lines()
    if not console.is_terminal:
        yield print_line
        return
    columns = (TextColumn("{task.description}"), BarColumn(), TimeElapsedColumn())
    with Bar(*columns, console=console, transient=True) as bar:
        task = bar.add_task("waiting for the cluster", total=None)

        def on_progress(progress: Progress | str) -> None:
            if isinstance(progress, str):
                print_line(progress)
                return
            done, total, message = _measure(progress)
            bar.update(task, description=message, completed=done, total=total)

        yield on_progress


def _lines() -> OnProgress:
    printed: set[object] = set()

    def on_progress(progress: Progress | str) -> None:
        mark: object
        if isinstance(progress, str):
            mark = message = progress
        else:
            done, total, message = _measure(progress)
            has_snapshot = progress.snapshot_bytes is not None
            mark = (progress.database, progress.id, has_snapshot, done * 10 // max(total, 1))
        if mark not in printed:
            printed.add(mark)
            echo(message, err=True)

    return on_progress


def _measure(progress: Progress) -> tuple[int, int, str]:
    """
    >>> _measure(Progress(database="films", id=4, applied=0, last=9, snapshot_bytes=(1 << 20, 4 << 20)))
    (1048576, 4194304, 'films on node 4: 1.0 of 4.0 MiB of the snapshot')
    >>> _measure(Progress(database="films", id=4, applied=7, last=9, snapshot_bytes=None))
    (7, 9, 'films on node 4: 7 of 9 log entries')
    """
    if progress.snapshot_bytes is not None:
        done, total = progress.snapshot_bytes
        text = f"{done / (1 << 20):.1f} of {total / (1 << 20):.1f} MiB of the snapshot"
    else:
        done, total = progress.applied, progress.last
        text = f"{done:,} of {total:,} log entries"
    return done, total, f"{progress.database} on node {progress.id}: {text}"


def _report(members: Members, message: str, *, has_grown: bool = False) -> None:
    echo(message)
    try:
        state, leader = members.state()
    except Unavailable:
        return
    voters = [
        str(member.id) if member.id in state.addresses else f"{member.id} (not responding)"
        for member in leader.members
        if member.voter
    ]
    count = len(voters)
    echo(f"voters: {', '.join(voters)}")
    if has_grown and count == 2:
        echo("if the first node was started with --bootstrap, remove that option now", err=True)
    if count % 2 == 0:
        spare = (count - 1) // 2
        echo(
            f"{count} voters tolerate {spare} failure{'s' * (spare != 1)}, the same as {count - 1}: add or remove one",
            err=True,
        )
