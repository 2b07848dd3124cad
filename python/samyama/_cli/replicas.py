"""``samyama cluster can-stop``, ``rebuild`` and ``promote``."""

import sys
from pathlib import Path
from typing import NamedTuple

import click

from samyama._base.exit_codes import Exit
from samyama._cli.connection import cluster_options, connect, current_login, http_addresses
from samyama._cli.output import echo
from samyama._cli.progress import status_line
from samyama._client.admin import Admin
from samyama._client.retry import Poll, RetryPolicy
from samyama._ops.cluster.change import Members
from samyama._ops.cluster.databases import stop_blockers
from samyama._ops.cluster.state import HTTPS, ClusterState, fetch_state
from samyama.errors import Rejected, Unreachable

__all__ = ["can_stop", "promote", "rebuild"]

#: A node that is silent for longer is not merely slow, and `can-stop` must not delay its restart.
_SILENCE_S_MAX = 30


class _Target(NamedTuple):
    id: int
    #: Where to ask about its cluster.
    addresses: tuple[str, ...]
    is_waiting: bool = False


def _resolve(node: str, addresses: tuple[str, ...]) -> _Target:
    """Resolve ``node``, an id or an HTTP address."""
    if node.isdigit():
        return _Target(int(node), http_addresses(addresses))
    if ":" not in node:
        raise click.UsageError(f"expected a node id or HOST:PORT, got {node}")
    addresses = http_addresses((node, *addresses))
    status = Admin(node, current_login()).status()
    return _Target(status.id, addresses, status.membership_state == "waiting")


def _cluster_of(target: _Target) -> ClusterState:
    """Query the cluster. Raises: Rejected: the target is not a member."""
    state = fetch_state(target.addresses, current_login())
    known = [member.id for member in state.require_response().members]
    if target.id not in known:
        raise Rejected(f"there is no node {target.id}; members are {', '.join(map(str, known))}")
    return state


@click.command("can-stop")
@click.argument("node")
@cluster_options
@click.option(
    "--timeout-s", default=0.0, show_default=True, help="How long to wait for it to become safe."
)
@click.option(
    "--allow-downtime",
    is_flag=True,
    help="Accept downtime for databases with fewer than three primaries.",
)
def can_stop(node: str, addresses: tuple[str, ...], timeout_s: float, allow_downtime: bool) -> None:
    """Check whether a node can stop without losing quorum.

    NODE is an id or an HTTP address. Exits with 1 and lists the affected databases if it cannot.

    \b
    Example: samyama cluster can-stop 2 --timeout-s 300 10.0.0.1:7474
    """
    retry = RetryPolicy(min(max(timeout_s, 0), _SILENCE_S_MAX))
    target = retry.call(lambda: _resolve(node, addresses))
    if target.is_waiting:
        echo(f"node {target.id} can be stopped now: it is not a member yet")
        return
    for _ in Poll(timeout_s):
        blockers = stop_blockers(retry.call(lambda: _cluster_of(target)), target.id)
        if all(blocker.is_permanent for blocker in blockers):
            break
    is_possible = all(blocker.is_permanent and allow_downtime for blocker in blockers)
    echo(f"node {target.id} {'can' if is_possible else 'cannot'} be stopped now")
    for blocker in blockers:
        echo(f"  database {blocker.database} would be unavailable: {blocker.text}")
    if not allow_downtime and any(blocker.is_permanent for blocker in blockers):
        echo(
            "A database needs at least 3 primaries to stay available. Add some, or use --allow-downtime."
        )
    sys.exit(Exit.OK if is_possible else Exit.FAILED)


@click.command()
@click.argument("database")
@click.argument("node")
@cluster_options
@click.option(
    "--timeout-s", default=600.0, show_default=True, help="How long to wait for the new replica."
)
def rebuild(database: str, node: str, addresses: tuple[str, ...], timeout_s: float) -> None:
    """Rebuild a quarantined replica from its leader.

    A node does this by itself, up to three times. The old files move to its quarantine directory once a
    majority of the other primaries has removed the replica. After a timeout, the node continues in the
    background.

    \b
    Example: samyama cluster rebuild films 2 10.0.0.1:7474
    """
    name, target = database.lower(), _resolve(node, addresses)
    http = _cluster_of(target).addresses.get(target.id)
    if http is None:
        raise Unreachable(f"node {target.id} is unreachable")
    Admin(http, current_login()).rebuild_replica(name)
    printed = ""
    for _ in Poll(timeout_s):
        if (step := _progress(http, name)) is None:
            echo(f"the replica of {name} on node {target.id} is no longer quarantined")
            return
        if step != printed:
            echo(printed := step, err=True)
    raise TimeoutError(f"not done within {timeout_s:g} s: see `samyama cluster status`")


def _progress(http: str, name: str) -> str | None:
    """Return what a node is doing to replace its replica, or None if it is done."""
    status = Admin(http, current_login()).status()
    placement = next((entry for entry in status.placements if entry.name == name), None)
    if placement is None or placement.state == "online":
        return None
    if placement.state == "quarantined":
        return "waiting until a majority of the other primaries has removed the old replica"
    return (
        "receiving a new replica"
        if status.id in placement.primaries + placement.secondaries
        else None
    )


@click.command()
@click.argument("database")
@cluster_options
@click.option(
    "--accept-data-loss",
    "is_accepted",
    is_flag=True,
    help="Promote it. Without this, nothing is changed.",
)
@click.option(
    "--keep-transaction",
    default=0,
    type=click.IntRange(0),
    help="Fail unless the replica has this transaction, such as the one that an earlier run has shown.",
)
@click.option(
    "--backup-to",
    type=click.Path(path_type=Path),
    help="Where the replica is saved first (default: DATABASE-TRANSACTION).",
)
@click.option(
    "--timeout-s", default=600.0, show_default=True, help="How long to wait for replication."
)
def promote(
    database: str,
    addresses: tuple[str, ...],
    is_accepted: bool,
    keep_transaction: int,
    backup_to: Path | None,
    timeout_s: float,
) -> None:
    """Recover a database whose primaries are lost.

    Replaces it with its most advanced surviving replica, such as a secondary, after showing what may be
    lost. A majority of the cluster must be up.

    \b
    Example: samyama cluster promote films 10.0.0.1:7474
    """
    from samyama._transfer.backup.cluster.promotion import Promotion

    name, members = database.lower(), Members(http_addresses(addresses), current_login())
    promotion = Promotion(members, name)
    echo(promotion.describe_loss())
    if (number := promotion.replica.transaction_number) < keep_transaction:
        raise Rejected(
            f"nothing was changed: no reachable replica has transaction {keep_transaction}"
        )
    if not is_accepted:
        raise Rejected(
            f"nothing was changed: add --accept-data-loss --keep-transaction {number} to promote it"
        )
    state, leader = members.wait_for(lambda *found: found)
    client = connect(f"neo4j{'+s' * state.addresses[leader.id].startswith(HTTPS)}://{leader.bolt}")
    backup = backup_to or Path(f"{name}-{number}")
    echo(f"Saving the replica in {backup.absolute()}. Keep that until `{name}` is writable again.")
    with status_line("saving the replica") as progress:
        lines = promotion.run(client, backup, progress, timeout_s)
    for line in lines:
        echo(line)
