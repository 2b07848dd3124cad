"""Finds out from a survey what is wrong with a cluster, and says what to do about it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Literal

import msgspec

from samyama._client.status import SYSTEM_DATABASE, Follower
from samyama._ops.cluster.databases import (
    SILENCE_MS_MAX,
    DatabaseSurvey,
    by_database,
    is_lagging,
    is_silent,
)
from samyama._ops.cluster.survey import Survey

__all__ = ["Finding", "diagnose"]

#: A sync of the log that has taken longer than this is reported.
SYNC_PENDING_MS_MAX = 3_000


class Finding(msgspec.Struct, frozen=True, kw_only=True):
    """One problem of a cluster.

    ``critical`` means that nothing can be written or that graphs differ, ``warning`` that the
    cluster works but tolerates fewer failures, and ``note`` that nobody has to act now.
    """

    severity: Literal["critical", "warning", "note"]
    text: str
    advice: str


def diagnose(survey: Survey) -> list[Finding]:
    """Return everything that is wrong, the worst first; an empty list if the cluster is healthy."""
    if len({status.cluster_id for status in survey.statuses}) > 1:
        return [_several_clusters(survey)]
    found = [
        *_silence(survey),
        *_failures(survey),
        *_standings(survey),
        *_databases(survey),
        *_versions(survey),
        *_procedures(survey),
    ]
    order = ("critical", "warning", "note")
    return sorted(found, key=lambda finding: order.index(finding.severity))


def _several_clusters(survey: Survey) -> Finding:
    by_cluster: dict[str, list[str]] = {}
    for answer in survey.answers:
        if answer.status is not None:
            by_cluster.setdefault(answer.status.cluster_id, []).append(answer.http)
    groups = "; ".join(", ".join(addresses) for addresses in by_cluster.values())
    return Finding(
        severity="critical",
        text=f"these are nodes of {len(by_cluster)} clusters: {groups}",
        advice="ask about one cluster at a time; a node that belongs to another has the wrong data directory",
    )


def _voters(survey: Survey) -> list[Follower]:
    newest = survey.newest
    return [member for member in newest.members if member.voter] if newest is not None else []


def _silence(survey: Survey) -> Iterator[Finding]:
    voters = _voters(survey)
    answering = {status.id for status in survey.statuses}
    silent = [voter for voter in voters if voter.id not in answering]
    for voter in voters:
        if not voter.http:
            yield Finding(
                severity="note",
                text=f"node {voter.id} does not say where its HTTP is, so it cannot be asked",
                advice="set advertise.http (or listen.http) in its configuration",
            )
    silent = [voter for voter in silent if voter.http]
    if not silent:
        return
    names = " and ".join(f"{voter.id} ({voter.http})" for voter in silent)
    left, needed = len(voters) - len(silent), len(voters) // 2 + 1
    nodes = "node" if len(silent) == 1 else "nodes"
    if left < needed:
        yield Finding(
            severity="critical",
            text=f"{nodes} {names} do not answer: {left} of {len(voters)} are left, and a write needs {needed}",
            advice=f"start them again with their own data directories; {needed - left} more make a majority",
        )
        return
    verb = "does" if len(silent) == 1 else "do"
    more = left - needed
    yield Finding(
        severity="warning",
        text=f"{nodes} {names} {verb} not answer: {left} of {len(voters)} serve, "
        + (
            f"and survive {more} more failure{'s' * (more != 1)}"
            if more
            else "and survive no failure more"
        ),
        advice="start it again with its own data directory (never with an empty one under its old id): it catches up"
        if len(silent) == 1
        else "start them again with their own data directories: they catch up",
    )


def _failures(survey: Survey) -> Iterator[Finding]:
    for status in survey.statuses:
        if status.fatal is not None:
            yield Finding(
                severity="critical" if len(survey.statuses) == 1 else "warning",
                text=f"node {status.id} has failed: {status.fatal}",
                advice="it must be started again; its log says what to mend first (space on the disk, the disk itself)",
            )
            continue
        leads = any(copy.role == "leader" for copy in (status.system, *status.databases))
        if status.shortage is not None:
            yield Finding(
                severity="critical" if leads else "warning",
                text=f"node {status.id}"
                + (", which leads, takes no writes: " if leads else " has no room: ")
                + status.shortage,
                advice="free space on its disk or enlarge the volume; it goes on by itself",
            )
        if status.memory_is_full:
            yield Finding(
                severity="warning",
                text=f"node {status.id} is at its limit of memory, and refuses new data where it leads",
                advice="delete what is not needed, or raise limits.memory_bytes_max on all nodes",
            )
        if status.sync_pending_ms > SYNC_PENDING_MS_MAX:
            yield Finding(
                severity="critical" if leads else "warning",
                text=f"the disk of node {status.id}{', which leads,' * leads} has not finished a sync of the log for"
                f" {status.sync_pending_ms / 1000:.0f} s",
                advice="look at its disk (dmesg, iostat); if the other nodes are well, kill this one, and they go on",
            )
        if status.draining:
            yield Finding(
                severity="note",
                text=f"node {status.id} is stopping",
                advice="it hands leadership over and ends by itself",
            )


def _standings(survey: Survey) -> Iterator[Finding]:
    for status in survey.statuses:
        if status.membership_state == "waiting":
            yield Finding(
                severity="note",
                text=f"node {status.id} waits to be added to the cluster",
                advice=f"samyama cluster add {status.http} or samyama cluster replace OLD {status.http}",
            )
        elif status.membership_state == "removed":
            yield Finding(
                severity="note",
                text=f"node {status.id} was removed from the cluster and serves nobody",
                advice="stop it; its id is not used again",
            )
    leader = survey.leader
    learners = [m for m in leader.members if not m.voter] if leader is not None else []
    for learner in learners:
        yield Finding(
            severity="note",
            text=f"node {learner.id} is a learner: it gets everything and does not vote",
            advice=f"samyama cluster add {learner.http} goes on with it; samyama cluster remove {learner.id} takes it"
            " out",
        )


def _databases(survey: Survey) -> Iterator[Finding]:
    answering = {status.id for status in survey.statuses if status.fatal is None}
    if survey.leader is not None and survey.leader.is_placement_pending:
        yield Finding(
            severity="warning",
            text="the databases have not been placed on the present members yet",
            advice=f"this takes less than a second; if it stays, see the log of node {survey.leader.id}",
        )
    for database in by_database(survey):
        yield from _contents(database)
        if not database.is_stopped:
            yield from _leadership(database, answering)
            yield from _copies(database, answering)


def _contents(database: DatabaseSurvey) -> Iterator[Finding]:
    name = database.name
    for node, why in database.quarantined.items():
        way_out = f"rebuild {name} {node}" if name != SYSTEM_DATABASE else f"replace {node} NEW"
        yield Finding(
            severity="critical",
            text=f"the copy of {name} on node {node} is quarantined, because {why}",
            advice=f"its files are kept: copy them, and report it; then `samyama cluster {way_out}`",
        )
    at: dict[int, dict[int, str]] = {}
    for node, copy in database.copies.items():
        if copy.fingerprint:
            at.setdefault(copy.applied_index, {})[node] = copy.fingerprint
    for index, fingerprints in at.items():
        if len(set(fingerprints.values())) > 1:
            yield Finding(
                severity="critical",
                text=f"nodes {', '.join(map(str, fingerprints))} have different graphs of {name} at log index {index}",
                advice="this must not happen: keep their data directories, and report it;"
                " `samyama cluster verify` tells which differ",
            )


def _leadership(database: DatabaseSurvey, answering: set[int]) -> Iterator[Finding]:
    name, leader, voters = database.name, database.leader, database.voters
    serving = [node for node in voters if node in database.copies]
    leading = database.copies[leader] if leader is not None else None
    if leading is None or (len(voters) > 1 and (leading.quorum_acked_ms_ago or 0) > SILENCE_MS_MAX):
        down = [str(node) for node in voters if node not in answering]
        yield Finding(
            severity="critical",
            text=f"database {name} has no leader with a majority: nothing is written to it;"
            f" {len(serving)} of its {len(voters)} primaries serve it",
            advice=f"start node {' and '.join(down)} again"
            if down
            else "an election is over within a second, and a large database takes a while to open; if this stays,"
            " see the logs of its nodes, and whether they reach each other's peer ports (listen.peer)",
        )
        return
    for node, copy in database.copies.items():
        if node != leader and copy.role == "leader":
            yield Finding(
                severity="critical" if copy.term >= leading.term else "warning",
                text=f"database {name} has two leaders: node {node} in term {copy.term}, and node {leader}",
                advice=f"node {node} is cut off from the others and acknowledges nothing: check its peer network",
            )


def _copies(database: DatabaseSurvey, answering: set[int]) -> Iterator[Finding]:
    name, leader = database.name, database.leader
    if leader is None:
        return
    members = {member.id: member for member in database.members}
    wanted = [*database.primaries, *database.secondaries]
    for node in sorted((members.keys() | wanted) & answering - database.quarantined.keys()):
        copy, member = database.copies.get(node), members.get(node)
        if copy is None or member is None:
            what = "does not serve it yet"
        elif copy.leader != leader and copy.role != "leader":
            what = f"does not follow its leader, node {leader}"
        elif is_lagging(member):
            what = f"is {member.lag_entries or 0} entries and {(member.lag_ms or 0) / 1000:.1f} s behind"
        elif is_silent(member):
            what = f"does not answer its leader, node {leader}"
        else:
            continue
        yield Finding(
            severity="warning",
            text=f"database {name}: node {node} {what}",
            advice="it catches up by itself; if this stays, see its log, and check its peer network",
        )
    if database.is_moving and name != SYSTEM_DATABASE:
        have, want = (
            ", ".join(map(str, sorted(ids))) for ids in (database.voters, database.primaries)
        )
        yield Finding(
            severity="warning",
            text=f"database {name} is being moved: its primaries are {have}, and should be {want}",
            advice="it goes on by itself while all these nodes run",
        )


def _versions(survey: Survey) -> Iterator[Finding]:
    versions = Counter(status.version for status in survey.statuses if status.version)
    if len(versions) > 1:
        yield Finding(
            severity="note",
            text="the nodes run different versions: "
            + ", ".join(f"{version} on {count}" for version, count in sorted(versions.items())),
            advice="finish the upgrade",
        )


def _procedures(survey: Survey) -> Iterator[Finding]:
    if len({status.procedures_hash for status in survey.statuses}) > 1:
        hashes = (f"node {one.id} has {one.procedures_hash or 'none'}" for one in survey.statuses)
        yield Finding(
            severity="warning",
            text=f"the nodes have different procedures, so answers may depend on the node: {', '.join(hashes)}",
            advice="give all the same procedures.file and procedures.modules, and restart those that differ",
        )


def is_well(findings: list[Finding]) -> bool:
    """Return True if no finding needs attention now."""
    return all(finding.severity == "note" for finding in findings)
