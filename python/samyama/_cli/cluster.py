"""``samyama cluster``: shows the state of a cluster, moves its leadership, and compares the graphs of its nodes."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

import click
import msgspec
from rich.table import Table
from rich.text import Text

from samyama._base.exit_codes import Exit
from samyama._cli import copies, creation
from samyama._cli import members as members_commands
from samyama._cli.connection import (
    cluster_options,
    current_login,
    http_addresses,
)
from samyama._cli.output import echo
from samyama._cli.terminal import Console
from samyama._client.admin import Admin
from samyama._client.retry import Poll
from samyama._client.status import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._ops.cluster.databases import DatabaseSurvey, by_database
from samyama._ops.cluster.diagnosis import Finding, diagnose, is_well
from samyama._ops.cluster.survey import NodeAnswer, Survey, take_survey
from samyama._ops.cluster.verification import Verdict, verify
from samyama.errors import Rejected, Unreachable

__all__ = ["command"]

_STYLES = {"critical": "bold red", "warning": "yellow", "note": "dim"}

F = TypeVar("F", bound=Callable[..., Any])


def _json_flag(function: F) -> F:
    return click.option("--json", "as_json", is_flag=True, help="One JSON object.")(function)


@click.group()
def command() -> None:
    """Create a cluster, inspect it, move its leadership, and change its members.

    Addresses are those of HTTP (listen.http). Without any, the command uses SAMYAMA_HTTP, or else
    127.0.0.1:7474. One address is enough, because members name each other. Nodes with TLS are asked
    at https://HOST:PORT. If clients have to log on, these commands do as well: as a user with the
    role admin.
    """


@command.command()
@cluster_options
@click.option("--database", "name", metavar="NAME", help="The database whose copies are listed.")
@_json_flag
def status(addresses: tuple[str, ...], name: str | None, as_json: bool) -> None:
    """Show the status of every member and every database, and what is wrong.

    The first table lists the copies of one database: by default neo4j, or system if neo4j is stopped
    or dropped. Exit code 0: the cluster is healthy. 1: it is not. 3: no node answers. 4: there is no
    such database.

    \b
    Example: samyama cluster status 10.0.0.1:7474
    """
    survey = _survey(addresses)
    database, findings = _database(survey, name), diagnose(survey)
    if as_json:
        _print_json(
            {**_as_data(survey, database), "findings": findings, "healthy": is_well(findings)}
        )
    else:
        console = _console()
        _print_copies(console, survey, database)
        _print_databases(console, survey)
        _print_findings(console, findings)
    sys.exit(Exit.DONE if is_well(findings) else Exit.NO)


@command.command()
@cluster_options
@_json_flag
def members(addresses: tuple[str, ...], as_json: bool) -> None:
    """List the members of the cluster with their addresses.

    \b
    Example: samyama cluster members --json 10.0.0.1:7474
    """
    survey = _survey(addresses)
    newest = survey.require_response()
    versions = {status.id: status.version for status in survey.statuses}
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
        _print_json({"cluster_id": newest.cluster_id, "members": rows})
        return
    table = _table(["id", "votes", "bolt", "peer", "http", "version"], right={"id"})
    for row in rows:
        votes = "yes" if row["voter"] else "no"
        addresses_of = [str(row[key] or "?") for key in ("bolt", "peer", "http", "version")]
        table.add_row(str(row["id"]), votes, *addresses_of)
    _console().print(table)


@command.command("transfer-leader")
@click.argument("target", required=False, metavar="[ID]")
@cluster_options
@click.option("--database", "name", metavar="NAME", help="Only this database; it may be system.")
@_json_flag
def transfer_leader(
    target: str | None, addresses: tuple[str, ...], name: str | None, as_json: bool
) -> None:
    """Transfer leadership to member ID, or to the most advanced follower.

    By default this moves system and the oldest database, which is neo4j in a new cluster. The other
    databases have preferred leaders, to which leadership returns by itself.

    Open transactions on the leader fail with a retryable error, and drivers run them again. Exit
    code 0: another node leads. 3: no node answers. 4: the request was refused.

    \b
    Example: samyama cluster transfer-leader 2 10.0.0.1:7474
    """
    if target is not None and ":" in target:
        addresses = (target, *addresses)
        target = None
    if target is not None and not target.isdigit():
        raise click.UsageError(
            f"a member's id is a number, an address is HOST:PORT; {target} is neither"
        )
    survey = _survey(addresses)
    leader = int(target) if target is not None else None
    chosen = [_database(survey, name)] if name else _transferable(survey, leader)
    for one in chosen:
        if one.leader is None:
            raise Rejected(f"nobody leads {one.name} now")
        leader = Admin(survey.addresses[one.leader], current_login()).transfer_leadership(
            leader, database=one.name
        )
        if not as_json:
            echo(f"node {leader} leads {one.name}")
        if one.preferred_leader not in (None, leader):
            echo(f"it will return to its preferred leader, node {one.preferred_leader}", err=True)
    if as_json:
        _print_json({"leader": leader, "databases": [one.name for one in chosen]})


def _transferable(survey: Survey, target: int | None) -> list[DatabaseSurvey]:
    """Return the running databases whose leadership can go to the target and stays there, and then ``system``."""
    *others, system = by_database(survey)
    free = (one for one in others if not one.is_stopped and one.preferred_leader is None)
    return [*(one for one in free if len(one.voters) > 1 and target in (None, *one.voters)), system]


@command.command()
@cluster_options
@click.option("--timeout", "timeout_s", default=60.0, show_default=True, help="Seconds.")
@click.option("--leader", "leader_only", is_flag=True, help="Wait for a leader of each, no more.")
def wait(addresses: tuple[str, ...], timeout_s: float, leader_only: bool) -> None:
    """Wait until every member answers, and every running database has a leader and all its copies.

    Exit code 0: all of this is reached. 1: it is not reached in time; what is wrong is printed.

    \b
    Example: samyama cluster wait --timeout 120 10.0.0.1:7474
    """
    for _ in Poll(timeout_s):
        survey = take_survey(http_addresses(addresses), current_login())
        findings = diagnose(survey)
        are_led = all(one.is_stopped or one.leader is not None for one in by_database(survey))
        is_placed = survey.leader is not None and not survey.leader.is_placement_pending
        if is_placed and (are_led if leader_only else is_well(findings)):
            echo(_leadership(_database(survey, None)))
            return
    console = Console(stderr=True, highlight=False)
    try:
        survey.require_response()
    except Unreachable as error:
        raise TimeoutError(str(error)) from None
    _print_findings(console, findings)
    sys.exit(Exit.NO)


@command.command("verify")
@cluster_options
@click.option("--timeout", "timeout_s", default=10.0, show_default=True, help="Seconds.")
@_json_flag
def verify_command(addresses: tuple[str, ...], timeout_s: float, as_json: bool) -> None:
    """Compare all copies of every database at one log index, while writes go on.

    A stopped database cannot be compared, and is named. Exit code 0: all copies of all running
    databases are equal. 1: a copy did not answer or is quarantined, or graphs differ. 3: no node
    answers.

    \b
    Example: samyama cluster verify 10.0.0.1:7474
    """
    survey, deadline = _survey(addresses), time.monotonic() + timeout_s
    https = {answer.id: answer.http for answer in survey.answers}
    results: dict[str, dict[str, Any]] = {}
    for database in by_database(survey):
        if database.is_stopped:
            results[database.name] = {"equal": not database.quarantined, "stopped": True}
            lines = ["not compared, because it is stopped"]
        else:
            nodes = {member.id for member in database.members} - database.quarantined.keys()
            asked = sorted(https[node] for node in nodes & https.keys())
            verdict = verify(asked, current_login(), deadline - time.monotonic(), database.name)
            missing = sorted(nodes - verdict.fingerprints.keys())
            is_equal = verdict.equal and not missing and not database.quarantined
            results[database.name] = {"equal": is_equal, **msgspec.to_builtins(verdict)}
            lines = list(_describe_verdict(verdict, missing))
        results[database.name]["quarantined"] = database.quarantined
        lines += [f"QUARANTINED on node {id}: {why}" for id, why in database.quarantined.items()]
        for line in [] if as_json else lines:
            echo(f"{database.name}: {line}")
    is_equal = all(result["equal"] for result in results.values())
    if as_json:
        _print_json({"equal": is_equal, "databases": results})
    sys.exit(Exit.DONE if is_equal else Exit.NO)


for _each in (
    members_commands.add,
    members_commands.remove,
    members_commands.replace,
    copies.can_stop,
    copies.rebuild,
    creation.create,
    creation.renew,
):
    command.add_command(_each)


# ------------------------------------------------------------------------------------------------- printing


def _survey(addresses: tuple[str, ...]) -> Survey:
    """Ask all members for their status. Exits the program if no node answers."""
    survey = take_survey(http_addresses(addresses), current_login())
    survey.require_response()
    return survey


def _database(survey: Survey, name: str | None) -> DatabaseSurvey:
    """Return the named database, or exit. Without a name, return the default one if it runs, or else ``system``."""
    databases = {one.name: one for one in by_database(survey)}
    if name is None:
        default = databases.get(DEFAULT_DATABASE)
        return default if default and not default.is_stopped else databases[SYSTEM_DATABASE]
    if name.lower() not in databases:
        raise Rejected(f"{name} is not among {', '.join(databases)}")
    return databases[name.lower()]


def _console() -> Console:
    """Make a console as wide as the terminal, or 80 columns wide if the output is not a terminal."""
    return Console(highlight=False) if sys.stdout.isatty() else Console(highlight=False, width=80)


def _print_json(data: Any) -> None:
    echo(msgspec.json.format(msgspec.json.encode(data), indent=2).decode())


def _as_data(survey: Survey, database: DatabaseSurvey) -> dict[str, Any]:
    return {
        "cluster_id": survey.newest.cluster_id if survey.newest else None,
        "database": database.name,
        "leader": database.leader,
        "term": database.newest.term if database.newest else None,
        "nodes": survey.answers,
    }


def _table(columns: Sequence[str], right: set[str]) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0))
    for column in columns:
        table.add_column(
            column, justify="right" if column in right else "left", overflow="fold", no_wrap=False
        )
    return table


def _leadership(database: DatabaseSurvey) -> str:
    if database.leader is None:
        return f"nobody leads {database.name}"
    return f"node {database.leader} leads {database.name} in term {database.copies[database.leader].term}"


def _print_copies(console: Console, survey: Survey, database: DatabaseSurvey) -> None:
    """Show the leader and the size of one database, and its copy on each node."""
    heading = _leadership(database)
    if (newest := database.newest) is not None:
        nodes = f"{newest.nodes:,} node{'s' * (newest.nodes != 1)}"
        relationships = f"{newest.relationships:,} relationship{'s' * (newest.relationships != 1)}"
        heading += f"; {nodes}, {relationships} at log index {newest.applied_index:,}"
    console.print(Text(heading))
    table = _table(
        ["id", "role", "http", "term", "applied", "behind", "for"],
        right={"id", "term", "applied", "behind", "for"},
    )
    lags = {m.id: (m.lag_entries, m.lag_ms) for m in database.members if m.id != database.leader}
    for answer in survey.answers:
        entries, ms = lags.get(answer.id or 0, (None, None))
        behind = "" if entries is None else f"{entries:,}"
        table.add_row(*_cells(answer, database), behind, "" if ms is None else _duration(ms))
    console.print(table)


def _print_databases(console: Console, survey: Survey) -> None:
    """Show who leads which database, and where its copies are."""
    columns = ["database", "leader", "on", "applied", "nodes", "relationships"]
    table = _table(columns, right=set(columns[3:]))
    for database in by_database(survey):
        leader = "nobody" if database.leader is None else f"node {database.leader}"
        newest = database.newest
        numbers = (newest.applied_index, newest.nodes, newest.relationships) if newest else ()
        on = ", ".join(map(str, sorted(database.copies)))
        state = "stopped" if database.is_stopped else leader
        table.add_row(database.name, state, on, *(f"{number:,}" for number in numbers))
    console.print()
    console.print(table)


def _cells(answer: NodeAnswer, database: DatabaseSurvey) -> list[Text | str]:
    id = "?" if answer.id is None else str(answer.id)
    status = answer.status
    if status is None:
        return [id, Text("no answer", "red"), answer.http, "", ""]
    copy = database.copies.get(status.id)
    if status.fatal is not None or status.id in database.quarantined:
        role = Text("failed" if status.fatal else "quarantined", "bold red")
    elif copy is None:
        role = Text("not served")
    else:
        role = Text(copy.role, "bold green" if copy.role == "leader" else "")
    numbers = (str(copy.term), f"{copy.applied_index:,}") if copy else ("", "")
    return [id, role, answer.http, *numbers]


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


def _describe_verdict(verdict: Verdict, missing: Sequence[int]) -> Iterator[str]:
    for address, why in verdict.silent.items():
        yield f"no answer from {address}: {why}"
    if missing and not verdict.silent:
        yield f"not compared: node {', '.join(map(str, missing))}"
    if verdict.index is None:
        yield "no entry that all nodes remember was found in time: one of them is far behind"
        return
    groups: dict[str, list[int]] = {}
    for id, fingerprint in sorted(verdict.fingerprints.items()):
        groups.setdefault(fingerprint, []).append(id)
    if len(groups) == 1:
        fingerprint, ids = next(iter(groups.items()))
        nodes = "node" if len(ids) == 1 else "nodes"
        same = "has this graph" if len(ids) == 1 else "have the same graph"
        names = ", ".join(map(str, ids))
        yield f"{nodes} {names} {same} at log index {verdict.index}: {fingerprint}"
        return
    yield f"DIFFERENT graphs at log index {verdict.index}:"
    for fingerprint, ids in groups.items():
        yield f"  {fingerprint}  node {', '.join(map(str, ids))}"
    yield "keep the data directories of all nodes, and report it"
