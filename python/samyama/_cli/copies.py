"""``samyama cluster can-stop`` and ``rebuild``: commands about the copies of the databases on one node."""

from __future__ import annotations

import sys
import time

import click

from samyama._base.exit_codes import Exit
from samyama._cli.addresses import HTTP_DEFAULT, cluster_options
from samyama._cli.members import failures
from samyama._cli.output import echo
from samyama._ops.cluster.client import NodeUnreachable, Refused, fetch_status, rebuild_copy
from samyama._ops.cluster.databases import obstacles_to_stop
from samyama._ops.cluster.survey import Survey, take_survey

__all__ = ["can_stop", "rebuild"]

_PAUSE_S = 0.2


def _find(node: str, addresses: tuple[str, ...]) -> tuple[Survey, int]:
    """Ask all members, and return their answers with the id of ``node``, which is an id or an HTTP address."""
    if not node.isdigit() and ":" not in node:
        raise click.UsageError(f"a node is an id or an address HOST:PORT; {node} is neither")
    survey = take_survey((addresses or (HTTP_DEFAULT,)) if node.isdigit() else (node, *addresses))
    if survey.newest is None:
        raise NodeUnreachable("; ".join(str(answer.error) for answer in survey.answers))
    id = int(node) if node.isdigit() else fetch_status(node).id
    known = [member.id for member in survey.newest.members]
    if id not in known:
        raise Refused(f"there is no node {id}; members are {', '.join(map(str, known))}")
    return survey, id


@click.command("can-stop")
@click.argument("node")
@cluster_options
@click.option(
    "--wait", "wait_s", default=0.0, show_default=True, help="Seconds to wait for the answer yes."
)
@click.option(
    "--allow-downtime",
    is_flag=True,
    help="Accept that databases with one or two primaries stop with the node.",
)
def can_stop(node: str, addresses: tuple[str, ...], wait_s: float, allow_downtime: bool) -> None:
    """Tell whether every running database keeps its majority if NODE stops now.

    NODE is an id, or the node's HTTP address. Exit code 0: it can be stopped. 1: it cannot; the
    databases are printed. 3: no node answers. 4: there is no such node.

    \b
    Example: samyama cluster can-stop 2 --wait 300 10.0.0.1:7474
    """
    deadline = time.monotonic() + wait_s
    while True:
        with failures():
            survey, id = _find(node, addresses)
        obstacles = obstacles_to_stop(survey, id)
        if all(one.is_permanent for one in obstacles) or time.monotonic() > deadline:
            break
        time.sleep(_PAUSE_S)
    is_possible = all(one.is_permanent and allow_downtime for one in obstacles)
    echo(f"node {id} {'can' if is_possible else 'cannot'} be stopped now")
    for one in obstacles:
        echo(f"  database {one.database} would be unavailable: {one.text}")
    if not allow_downtime and any(one.is_permanent for one in obstacles):
        echo("A database survives a stop with 3 primaries or more. Or pass --allow-downtime.")
    sys.exit(Exit.DONE if is_possible else Exit.NO)


@click.command()
@click.argument("database")
@click.argument("node")
@cluster_options
@click.option("--timeout", "timeout_s", default=600.0, show_default=True, help="Seconds.")
def rebuild(database: str, node: str, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Replace the quarantined copy of DATABASE on NODE by a new one from its leader.

    The files of the old copy are deleted, but only after a majority of the other primaries has
    removed it. Exit code 0: done. 1: not done in time; the node goes on trying. 3: no node answers.
    4: refused.

    \b
    Example: samyama cluster rebuild films 2 10.0.0.1:7474
    """
    name, deadline = database.lower(), time.monotonic() + timeout_s
    with failures():
        survey, id = _find(node, addresses)
        http = survey.addresses.get(id)
        if http is None:
            raise NodeUnreachable(f"node {id} does not answer")
        rebuild_copy(http, name)
        said = ""
        while (doing := _progress(http, name)) is not None:
            if doing != said:
                echo(said := doing, err=True)
            if time.monotonic() > deadline:
                echo(f"not done within {timeout_s:g} s: see `samyama cluster status`", err=True)
                sys.exit(Exit.NO)
            time.sleep(_PAUSE_S)
    echo(f"the copy of {name} on node {id} is no longer quarantined")


def _progress(http: str, name: str) -> str | None:
    """Return what a node is doing to replace its copy, or None if it is done."""
    status = fetch_status(http)
    listed = next((one for one in status.listed if one.name == name), None)
    if listed is None or listed.state == "online":
        return None
    if listed.state == "quarantined":
        return "waiting until a majority of the other primaries has removed the old copy"
    return "receiving a new copy" if status.id in listed.primaries + listed.secondaries else None
