"""``samyama cluster``: status, leadership and replica verification."""

import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any

import click
import msgspec
from rich.table import Table
from rich.text import Text

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._base.exit_codes import Exit
from samyama._cli import creation, replicas
from samyama._cli import members as members_commands
from samyama._cli.connection import cluster_options, current_login, http_addresses
from samyama._cli.output import describe_size, echo, echo_json, json_option
from samyama._cli.progress import status_line
from samyama._cli.terminal import Console
from samyama._client.admin import Admin
from samyama._client.retry import Poll
from samyama._ops.cluster.databases import DatabaseState, by_database
from samyama._ops.cluster.diagnosis import Finding, diagnose, is_healthy
from samyama._ops.cluster.state import ClusterState, NodeResponse, fetch_state
from samyama._ops.cluster.upgrade import finalize
from samyama._ops.cluster.verification import VerifyResult, scrub, verify
from samyama.errors import Rejected, Unreachable

__all__ = ["command"]

_STYLES = {"critical": "bold red", "warning": "yellow", "note": "dim"}


@click.group()
def command() -> None:
    """Create, inspect and reconfigure a cluster.

    Commands take the HTTP address (listen.http) of any member: HOST:PORT, or https://HOST:PORT with TLS. The
    default is SAMYAMA_HTTP, or 127.0.0.1:7474. With authentication on, they need the admin role.
    """


@command.command()
@cluster_options
@click.option(
    "--database",
    "name",
    metavar="NAME",
    help="List this database's replicas (default: neo4j if running, or system).",
)
@json_option
def status(addresses: tuple[str, ...], name: str | None, as_json: bool) -> None:
    """Show the health of all members and databases.

    Exits with 1 if the cluster is unhealthy.

    \b
    Example: samyama cluster status 10.0.0.1:7474
    """
    state = _state(addresses)
    database, findings = _database(state, name), diagnose(state)
    if as_json:
        echo_json(
            {**_to_json(state, database), "findings": findings, "healthy": is_healthy(findings)}
        )
    else:
        console = _console()
        _print_replicas(console, state, database)
        _print_databases(console, state)
        _print_versions(console, state)
        _print_findings(console, findings)
    sys.exit(Exit.OK if is_healthy(findings) else Exit.FAILED)


@command.command()
@cluster_options
@json_option
def members(addresses: tuple[str, ...], as_json: bool) -> None:
    """List the members and their addresses.

    \b
    Example: samyama cluster members --json 10.0.0.1:7474
    """
    state = _state(addresses)
    newest = state.require_response()
    versions = {status.id: status.version for status in state.statuses}
    rows = [
        {
            "id": member.id,
            "voter": member.voter,
            "bolt": member.bolt,
            "peer": member.peer,
            "http": member.http,
            "version": versions.get(member.id),
        }
        for member in newest.members
    ]
    if as_json:
        echo_json({"cluster_id": newest.cluster_id, "members": rows})
        return
    table = _table(["id", "votes", "bolt", "peer", "http", "version"], right={"id"})
    for row in rows:
        votes = "yes" if row["voter"] else "no"
        cells = [str(row[key] or "?") for key in ("bolt", "peer", "http", "version")]
        table.add_row(str(row["id"]), votes, *cells)
    _console().print(table)


@command.command("transfer-leader")
@click.argument("target", required=False, metavar="[ID]")
@cluster_options
@click.option("--database", "name", metavar="NAME", help="Transfer only this database.")
@json_option
def transfer_leader(
    target: str | None, addresses: tuple[str, ...], name: str | None, as_json: bool
) -> None:
    """Transfer leadership to another member.

    ID defaults to the most up-to-date follower. Without --database, this moves system and the oldest
    database; the others return to their preferred leaders automatically. Open transactions on the old leader
    fail with a retryable error.

    \b
    Example: samyama cluster transfer-leader 2 10.0.0.1:7474
    """
    if target is not None and ":" in target:
        addresses = (target, *addresses)
        target = None
    if target is not None and not target.isdigit():
        raise click.UsageError(f"expected a node id or HOST:PORT, got {target}")
    state = _state(addresses)
    leader = int(target) if target is not None else None
    chosen = [_database(state, name)] if name else _transferable_databases(state, leader)
    for database in chosen:
        if database.leader is None:
            raise Rejected(f"{database.name} has no leader")
        leader = Admin(state.addresses[database.leader], current_login()).transfer_leadership(
            leader, database=database.name
        )
        if not as_json:
            echo(f"node {leader} leads {database.name}")
        if database.preferred_leader not in (None, leader):
            echo(
                f"it will return to its preferred leader, node {database.preferred_leader}",
                err=True,
            )
    if as_json:
        echo_json({"leader": leader, "databases": [database.name for database in chosen]})


def _transferable_databases(state: ClusterState, target: int | None) -> list[DatabaseState]:
    """Return the running databases that the target can lead and that have no preferred leader, then ``system``."""
    *others, system = by_database(state)
    free = (db for db in others if not db.is_stopped and db.preferred_leader is None)
    return [*(db for db in free if len(db.voters) > 1 and target in (None, *db.voters)), system]


@command.command()
@cluster_options
@click.option("--timeout-s", default=60.0, show_default=True, help="How long to wait.")
@click.option(
    "--leader", "leader_only", is_flag=True, help="Wait only until every database has a leader."
)
def wait(addresses: tuple[str, ...], timeout_s: float, leader_only: bool) -> None:
    """Wait until the cluster is healthy.

    Every member must respond, and every running database must have a leader and all its replicas. Exits with
    1 on timeout.

    \b
    Example: samyama cluster wait --timeout-s 120 10.0.0.1:7474
    """
    for _ in Poll(timeout_s):
        state = fetch_state(http_addresses(addresses), current_login())
        findings = diagnose(state)
        # A stalled leader keeps its role if no other member can take it.
        working = {status.id for status in state.statuses if status.stall is None}
        have_leaders = all(db.is_stopped or db.leader in working for db in by_database(state))
        is_placed = state.leader is not None and not state.leader.is_placement_pending
        if is_placed and (have_leaders if leader_only else is_healthy(findings)):
            echo(_leadership(_database(state, None)))
            return
    console = Console(stderr=True, highlight=False)
    try:
        state.require_response()
    except Unreachable as error:
        raise TimeoutError(str(error)) from None
    _print_findings(console, findings)
    sys.exit(Exit.FAILED)


@command.command("finalize")
@cluster_options
@click.option("--timeout-s", default=60.0, show_default=True, help="How long to wait.")
@json_option
def finalize_command(addresses: tuple[str, ...], timeout_s: float, as_json: bool) -> None:
    """Finish a rolling upgrade.

    This cannot be undone. Until then, upgraded nodes write the previous formats, and can be rolled back.
    Every member must be running the new release.

    \b
    Example: samyama cluster finalize 10.0.0.1:7474
    """
    previous = _state(addresses).version
    version = finalize(http_addresses(addresses), current_login(), timeout_s)
    if as_json:
        echo_json({"cluster_version": version, "previous_version": previous})
    elif version == previous:
        echo(f"the cluster already has version {version}")
    else:
        echo(f"the cluster version was raised from {previous} to {version}")


@command.command("verify")
@cluster_options
@click.option(
    "--timeout-s", default=10.0, show_default=True, help="How long to wait for lagging replicas."
)
@json_option
def verify_command(addresses: tuple[str, ...], timeout_s: float, as_json: bool) -> None:
    """Check that all replicas are intact and equal.

    Recomputes each running replica's fingerprint from its content, reads its files, and compares the
    replicas at one log index, without blocking writes. Exits with 1 if a replica is corrupt, differs, is
    unreachable or is quarantined.

    \b
    Example: samyama cluster verify 10.0.0.1:7474
    """
    from samyama._transfer.backup.cluster.stopped import verify_stopped

    state, deadline = _state(addresses), time.monotonic() + timeout_s
    http_by_id = {response.id: response.http for response in state.responses}
    results: dict[str, dict[str, Any]] = {}
    for database in by_database(state):
        if database.is_stopped:
            with status_line(f"loading {database.name}") as progress:
                problems = verify_stopped(state, current_login(), database.name, progress)
            results[database.name] = {
                "equal": not (database.quarantined or problems),
                "stopped": True,
            }
            lines = ["not compared, because it is stopped"]
        else:
            nodes = {member.id for member in database.members} - database.quarantined.keys()
            endpoints = sorted(http_by_id[node] for node in nodes & http_by_id.keys())
            outcome = verify(endpoints, current_login(), deadline - time.monotonic(), database.name)
            missing = sorted(nodes - outcome.fingerprints.keys())
            began = time.monotonic()
            with status_line(f"scrubbing {database.name}"):
                problems = scrub(
                    {id: http_by_id[id] for id in outcome.fingerprints},
                    current_login(),
                    database.name,
                )
            deadline += time.monotonic() - began
            is_equal = outcome.equal and not (missing or problems or database.quarantined)
            results[database.name] = {"equal": is_equal, **msgspec.to_builtins(outcome)}
            lines = (
                [] if problems and outcome.equal else list(_describe_verification(outcome, missing))
            )

        results[database.name] |= {"quarantined": database.quarantined, "problems": problems}
        lines += [f"node {id}: {text}" for id, found in problems.items() for text in found]
        lines += [
            f"QUARANTINED on node {id}: {reason}" for id, reason in database.quarantined.items()
        ]
        for line in [] if as_json else lines:
            echo(f"{database.name}: {line}")
    is_equal = all(result["equal"] for result in results.values())
    if as_json:
        echo_json({"equal": is_equal, "databases": results})
    sys.exit(Exit.OK if is_equal else Exit.FAILED)


for _subcommand in (
    members_commands.add,
    members_commands.remove,
    members_commands.replace,
    replicas.can_stop,
    replicas.rebuild,
    replicas.promote,
    creation.create,
    creation.renew,
):
    command.add_command(_subcommand)


# ------------------------------------------------------------------------------------------------- printing


def _state(addresses: tuple[str, ...]) -> ClusterState:
    """Query all members. Raises: Unreachable: none responds."""
    state = fetch_state(http_addresses(addresses), current_login())
    state.require_response()
    return state


def _database(state: ClusterState, name: str | None) -> DatabaseState:
    """Return the named database. The default is ``neo4j`` if it is running, otherwise ``system``."""
    databases = {db.name: db for db in by_database(state)}
    if name is None:
        default = databases.get(DEFAULT_DATABASE)
        return default if default and not default.is_stopped else databases[SYSTEM_DATABASE]
    if name.lower() not in databases:
        raise Rejected(f"unknown database {name}; expected any of {', '.join(databases)}")
    return databases[name.lower()]


def _console() -> Console:
    """Make a console as wide as the terminal, or 80 columns wide if the output is not a terminal."""
    return Console(highlight=False) if sys.stdout.isatty() else Console(highlight=False, width=80)


def _to_json(state: ClusterState, database: DatabaseState) -> dict[str, Any]:
    return {
        "cluster_id": state.newest.cluster_id if state.newest else None,
        "cluster_version": state.version,
        "can_finalize": state.can_finalize,
        "database": database.name,
        "leader": database.leader,
        "term": database.newest.term if database.newest else None,
        "nodes": state.responses,
    }


def _table(columns: Sequence[str], right: set[str]) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0))
    for column in columns:
        table.add_column(column, justify="right" if column in right else "left", overflow="fold")
    return table


def _leadership(database: DatabaseState) -> str:
    if database.leader is None:
        return f"{database.name} has no leader"
    return f"node {database.leader} leads {database.name} in term {database.replicas[database.leader].term}"


def _print_replicas(console: Console, state: ClusterState, database: DatabaseState) -> None:
    """Show the leader and the size of one database, and its replica on each node."""
    heading = _leadership(database)
    if (newest := database.newest) is not None:
        heading += f"; {describe_size(newest.nodes, newest.relationships)} at log index {newest.applied_index:,}"
    console.print(Text(heading))
    table = _table(
        ["id", "role", "http", "term", "applied", "behind", "for"],
        right={"id", "term", "applied", "behind", "for"},
    )
    lags = {m.id: (m.lag_entries, m.lag_ms) for m in database.members if m.id != database.leader}
    for response in state.responses:
        entries, ms = lags.get(response.id or 0, (None, None))
        behind = "" if entries is None else f"{entries:,}"
        table.add_row(*_cells(response, database), behind, "" if ms is None else _duration(ms))
    console.print(table)


def _print_databases(console: Console, state: ClusterState) -> None:
    """Show each database's leader and replicas."""
    columns = ["database", "leader", "on", "applied", "nodes", "relationships"]
    table = _table(columns, right=set(columns[3:]))
    for database in by_database(state):
        leader = "none" if database.leader is None else f"node {database.leader}"
        newest = database.newest
        numbers = (newest.applied_index, newest.nodes, newest.relationships) if newest else ()
        on = ", ".join(map(str, sorted(database.replicas)))
        label = "stopped" if database.is_stopped else leader
        table.add_row(database.name, label, on, *(f"{number:,}" for number in numbers))
    console.print()
    console.print(table)


def _print_versions(console: Console, state: ClusterState) -> None:
    """Show the cluster version and, during an upgrade, what each node supports."""
    text = f"cluster version {state.version}"
    if any(status.cluster_version_max > (state.version or 0) for status in state.statuses):
        supported = (f"{node.cluster_version_max} on node {node.id}" for node in state.statuses)
        text += f", not finalized; the newest supported is {', '.join(supported)}"
    console.print()
    console.print(Text(text))


def _cells(response: NodeResponse, database: DatabaseState) -> list[Text | str]:
    id = "?" if response.id is None else str(response.id)
    status = response.status
    if status is None:
        return [id, Text("unreachable", "red"), response.http, "", ""]
    replica = database.replicas.get(status.id)
    if status.fatal is not None or status.id in database.quarantined:
        role = Text("failed" if status.fatal else "quarantined", "bold red")
    elif replica is None:
        role = Text("not served")
    else:
        role = Text(replica.role, "bold green" if replica.role == "leader" else "")
    numbers = (str(replica.term), f"{replica.applied_index:,}") if replica else ("", "")
    return [id, role, response.http, *numbers]


def _duration(ms: int) -> str:
    """
    >>> _duration(0), _duration(950), _duration(61_000)
    ('0 ms', '950 ms', '61.0 s')
    """
    return f"{ms} ms" if ms < 1_000 else f"{ms / 1000:.1f} s"


def _print_findings(console: Console, findings: Sequence[Finding]) -> None:
    for finding in findings:
        console.print()
        console.print(Text(f"{finding.severity}: {finding.text}", _STYLES[finding.severity]))
        console.print(Text(f"  {finding.advice}"))


def _describe_verification(outcome: VerifyResult, missing: Sequence[int]) -> Iterator[str]:
    for address, reason in outcome.unreachable.items():
        yield f"no response from {address}: {reason}"
    if missing and not outcome.unreachable:
        yield f"not compared: node {', '.join(map(str, missing))}"
    if outcome.index is None:
        yield "timed out finding a common log index: a replica is far behind"
        return
    groups: dict[str, list[int]] = {}
    for id, fingerprint in sorted(outcome.fingerprints.items()):
        groups.setdefault(fingerprint, []).append(id)
    if len(groups) == 1:
        fingerprint, ids = next(iter(groups.items()))
        nodes = "node" if len(ids) == 1 else "nodes"
        same = "has this graph" if len(ids) == 1 else "have the same graph"
        names = ", ".join(map(str, ids))
        yield f"{nodes} {names} {same} at log index {outcome.index}: {fingerprint}"
        return
    yield f"DIFFERENT graphs at log index {outcome.index}:"
    for fingerprint, ids in groups.items():
        yield f"  {fingerprint}  node {', '.join(map(str, ids))}"
    yield "keep the data directories of all nodes, and report a bug"
