"""``samyama cluster can-stop`` and ``rebuild``: commands about the copies of the databases on one node."""

from __future__ import annotations

import sys

import click

from samyama._base.exit_codes import Exit
from samyama._cli.connection import (
    cluster_options,
    current_login,
    http_addresses,
)
from samyama._cli.output import echo
from samyama._client.admin import Admin
from samyama._client.retry import Poll
from samyama._ops.cluster.databases import obstacles_to_stop
from samyama._ops.cluster.survey import Survey, take_survey
from samyama.errors import Rejected, Unreachable

__all__ = ["can_stop", "rebuild"]


def _find(node: str, addresses: tuple[str, ...]) -> tuple[Survey, int]:
    """Ask all members, and return their answers with the id of ``node``, which is an id or an HTTP address."""
    if not node.isdigit() and ":" not in node:
        raise click.UsageError(f"a node is an id or an address HOST:PORT; {node} is neither")
    survey = take_survey(
        (http_addresses(addresses)) if node.isdigit() else (node, *addresses), current_login()
    )
    newest = survey.require_response()
    id = int(node) if node.isdigit() else Admin(node, current_login()).status().id
    known = [member.id for member in newest.members]
    if id not in known:
        raise Rejected(f"there is no node {id}; members are {', '.join(map(str, known))}")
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
    for _ in Poll(wait_s):
        survey, id = _find(node, addresses)
        obstacles = obstacles_to_stop(survey, id)
        if all(one.is_permanent for one in obstacles):
            break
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
    name = database.lower()
    survey, id = _find(node, addresses)
    http = survey.addresses.get(id)
    if http is None:
        raise Unreachable(f"node {id} does not answer")
    Admin(http, current_login()).rebuild_replica(name)
    printed = ""
    for _ in Poll(timeout_s):
        if (step := _progress(http, name)) is None:
            echo(f"the copy of {name} on node {id} is no longer quarantined")
            return
        if step != printed:
            echo(printed := step, err=True)
    raise TimeoutError(f"not done within {timeout_s:g} s: see `samyama cluster status`")


def _progress(http: str, name: str) -> str | None:
    """Return what a node is doing to replace its copy, or None if it is done."""
    status = Admin(http, current_login()).status()
    listed = next((one for one in status.listed if one.name == name), None)
    if listed is None or listed.state == "online":
        return None
    if listed.state == "quarantined":
        return "waiting until a majority of the other primaries has removed the old copy"
    return "receiving a new copy" if status.id in listed.primaries + listed.secondaries else None
