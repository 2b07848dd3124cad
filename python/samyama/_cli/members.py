"""``samyama cluster add``, ``remove`` and ``replace``: change the members of a running cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

import click
from rich.progress import BarColumn, TextColumn, TimeElapsedColumn
from rich.progress import Progress as Bar

from samyama._cli.connection import (
    cluster_options,
    current_login,
    http_addresses,
)
from samyama._cli.output import echo
from samyama._cli.terminal import Console
from samyama._ops.cluster.change import (
    Members,
    Progress,
    Tell,
    add_member,
    remove_member,
)
from samyama.errors import Unavailable

__all__ = ["add", "remove", "replace"]

F = TypeVar("F", bound=Callable[..., Any])


def _options(function: F) -> F:
    function = click.option(
        "--timeout",
        "timeout_s",
        default=60.0,
        show_default=True,
        help="Seconds for a step, and for a node that catches up without coming further.",
    )(function)
    return cluster_options(function)


@click.command()
@click.argument("new", metavar="NEW")
@_options
def add(new: str, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Add the node at NEW (its HTTP address) to the cluster at HOST:PORT.

    The node must be running, started with --join. It becomes a learner, receives a snapshot and the
    log of each of its databases, and votes once it has caught up. If the command is interrupted, run
    it again: it continues. Exit code 0: the node votes, and every running database is where it
    should be. 1: not done in time. 3: no node answers. 4: the request was refused.

    \b
    Example: samyama cluster add 10.0.0.4:7474 10.0.0.1:7474
    """
    with _progress() as tell:
        members = Members(http_addresses(addresses), current_login(), timeout_s, tell)
        node = add_member(members, new)
    _say(members, f"node {node.id} is a member and votes")


@click.command()
@click.argument("old", type=int, metavar="OLD")
@click.argument("new", metavar="NEW")
@_options
def replace(old: int, new: str, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Replace member OLD by the node at NEW (its HTTP address).

    This works like `add`. When the new node votes, the databases leave member OLD, and it is
    removed. OLD may be lost, wiped or healthy. The exit codes are those of `add`.

    \b
    Example: samyama cluster replace 3 10.0.0.4:7474 10.0.0.1:7474
    """
    with _progress() as tell:
        members = Members(http_addresses(addresses), current_login(), timeout_s, tell)
        node = add_member(members, new, instead_of=old)
    _say(members, f"node {node.id} is a member and votes; node {old} is none any more")


@click.command()
@click.argument("id", type=int, metavar="ID")
@_options
def remove(id: int, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Remove member ID from the cluster at HOST:PORT for ever: an id is used only once.

    Its databases move to the other members first. Stop its process afterwards: it serves no
    clients any more. The request is refused if the remaining members that answer would not be a
    majority. Exit code 0: it is no longer a member. 1: not done in time. 3: no node answers. 4: the
    request was refused.

    \b
    Example: samyama cluster remove 3 10.0.0.1:7474
    """
    with _progress() as tell:
        members = Members(http_addresses(addresses), current_login(), timeout_s, tell)
        remove_member(members, id)
    _say(members, f"node {id} is no member any more: stop it if it runs")


@contextmanager
def _progress() -> Iterator[Tell]:
    """Report progress on standard error: as a bar on a terminal, else as a line after each further tenth."""
    console = Console(stderr=True, highlight=False)
    if not console.is_terminal:
        yield _lines()
        return
    columns = (TextColumn("{task.description}"), BarColumn(), TimeElapsedColumn())
    with Bar(*columns, console=console, transient=True) as bar:
        task = bar.add_task("waiting for the cluster", total=None)

        def tell(progress: Progress) -> None:
            done, total, what = _measure(progress)
            bar.update(task, description=what, completed=done, total=total)

        yield tell


def _lines() -> Tell:
    printed: set[object] = set()

    def tell(progress: Progress) -> None:
        done, total, what = _measure(progress)
        mark = (
            progress.database,
            progress.id,
            progress.snapshot_bytes is not None,
            done * 10 // max(total, 1),
        )
        if mark not in printed:
            printed.add(mark)
            echo(what, err=True)

    return tell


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


def _say(members: Members, what: str) -> None:
    echo(what)
    try:
        _, leader = members.survey()
    except Unavailable:
        return
    voters = [str(member.id) for member in leader.members if member.voter]
    count = len(voters)
    echo(f"voters: {', '.join(voters)}")
    if count == 2:
        why = "or after losing its disk it serves an empty database until a member calls it"
        echo(f"a node that began alone now needs the setting cluster.join, {why}", err=True)
    if count % 2 == 0:
        spare = (count - 1) // 2
        echo(
            f"{count} voters survive {spare} failure{'s' * (spare != 1)}, as {count - 1} do: add or remove one",
            err=True,
        )
