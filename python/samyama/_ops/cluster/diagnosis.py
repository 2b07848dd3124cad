"""Turns the cluster state into findings, each with advice."""

from collections import Counter
from collections.abc import Iterator
from typing import Literal

import msgspec

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._ops.cluster.databases import (
    SILENCE_MS_MAX,
    DatabaseState,
    by_database,
    is_lagging,
    is_unresponsive,
)
from samyama._ops.cluster.state import ClusterState

__all__ = ["Finding", "diagnose"]

#: A sync of the log that has taken longer than this is reported.
SYNC_PENDING_MS_MAX = 3_000


class Finding(msgspec.Struct, frozen=True, kw_only=True):
    """A problem in a cluster.

    ``critical``: writes fail or replicas differ. ``warning``: fault tolerance is reduced. ``note``: no action
    is needed now.
    """

    severity: Literal["critical", "warning", "note"]
    text: str
    advice: str


def diagnose(state: ClusterState) -> list[Finding]:
    """Return all findings, most severe first."""
    if len({status.cluster_id for status in state.statuses}) > 1:
        return [_several_clusters(state)]
    if split := list(_split(state)):
        return split
    found = [
        *_unreachable(state),
        *_failures(state),
        *_integrity(state),
        *_membership(state),
        *_databases(state),
        *_versions(state),
        *_procedures(state),
    ]
    order = ("critical", "warning", "note")
    return sorted(found, key=lambda finding: order.index(finding.severity))


def _several_clusters(state: ClusterState) -> Finding:
    by_cluster: dict[str, list[str]] = {}
    for response in state.responses:
        if response.status is not None:
            by_cluster.setdefault(response.status.cluster_id, []).append(response.http)
    groups = "; ".join(", ".join(addresses) for addresses in by_cluster.values())
    return Finding(
        severity="critical",
        text=f"the nodes belong to {len(by_cluster)} clusters: {groups}",
        advice="query one cluster at a time; a node in the wrong cluster has the wrong data directory",
    )


def _split(state: ClusterState) -> Iterator[Finding]:
    """A node that was bootstrapped again has the same cluster id. Only the operator knows which data is wanted."""
    for new in state.statuses:
        others = [node for node in state.statuses if new.id in node.members_with_another_disk]
        if others and new.leader is not None:
            names = " and ".join(f"node {node.id}" for node in others)
            yield Finding(
                severity="critical",
                text=f"node {new.id} serves a new cluster in place of a member known to {names}",
                advice=f"if node {new.id} has lost its disk, replace it. If it was restored, stop {names}",
            )


def _unreachable(state: ClusterState) -> Iterator[Finding]:
    voters = [member for member in state.newest.members if member.voter] if state.newest else []
    responding = {status.id for status in state.statuses}
    for voter in voters:
        if not voter.http:
            yield Finding(
                severity="note",
                text=f"node {voter.id} advertises no HTTP address, so it cannot be queried",
                advice="set advertise.http (or listen.http) in its configuration",
            )
    down = [voter for voter in voters if voter.http and voter.id not in responding]
    if not down:
        return
    names = " and ".join(f"{voter.id} ({voter.http})" for voter in down)
    left, needed = len(voters) - len(down), len(voters) // 2 + 1
    nodes = "node" if len(down) == 1 else "nodes"
    if left < needed:
        yield Finding(
            severity="critical",
            text=f"{nodes} {names} are unreachable: {left} of {len(voters)} voters are up, and a quorum needs {needed}",
            advice=f"restart at least {needed - left} of them with their own data directories; the log of"
            " a node that does not start says what to do. If those directories are lost, stop all nodes, and"
            " follow docs/operations/disaster_recovery.md",
        )
        return
    verb = "is" if len(down) == 1 else "are"
    tolerated = left - needed
    yield Finding(
        severity="warning",
        text=f"{nodes} {names} {verb} unreachable: {left} of {len(voters)} voters are up,"
        f" and can tolerate {tolerated or 'no'} more failure{'s' * (tolerated != 1)}",
        advice="restart it with its own data directory (never with an empty one under its old id)"
        if len(down) == 1
        else "restart them with their own data directories",
    )


def _failures(state: ClusterState) -> Iterator[Finding]:
    for status in state.statuses:
        if status.fatal is not None:
            yield Finding(
                severity="critical" if len(state.statuses) == 1 else "warning",
                text=f"node {status.id} has failed: {status.fatal}",
                advice="fix the cause shown in its log (such as a full or failed disk), then restart it",
            )
            continue
        leads = any(replica.role == "leader" for replica in (status.system, *status.databases))
        if status.disk_full_reason is not None:
            yield Finding(
                severity="critical" if leads else "warning",
                text=f"node {status.id}"
                + (", a leader, rejects writes: " if leads else " is out of space: ")
                + status.disk_full_reason,
                advice="free space on its disk or enlarge the volume; it recovers automatically",
            )
        if status.memory_is_full:
            yield Finding(
                severity="warning",
                text=f"node {status.id} is at its memory limit; databases that it leads reject new data",
                advice="delete data, or raise limits.memory_bytes_max on all nodes",
            )
        if status.sync_pending_ms > SYNC_PENDING_MS_MAX:
            yield Finding(
                severity="critical" if leads else "warning",
                text=f"the disk of node {status.id}{', a leader,' * leads} has not completed a log sync for"
                f" {status.sync_pending_ms / 1000:.0f} s",
                advice="check its disk (dmesg, iostat)",
            )
        elif status.stall is not None:
            yield Finding(
                severity="critical" if leads else "warning",
                text=f"node {status.id}{', a leader,' * leads} is stalled: {status.stall}",
                advice="it gives up leadership; restart it if this persists",
            )
        elif (
            status.is_cut_off
            and status.membership_state == "member"
            and state.leader is not None
            and state.leader != status
            and status not in state.outdated
            and status.id not in state.leader.members_with_another_disk
        ):
            yield Finding(
                severity="critical" if leads else "warning",
                text=f"node {status.id} cannot reach the leader of system, so it serves only stale reads",
                advice="check its peer network (listen.peer)",
            )
        if status.draining:
            yield Finding(
                severity="note",
                text=f"node {status.id} is stopping",
                advice="it will transfer leadership and exit",
            )


def _integrity(state: ClusterState) -> Iterator[Finding]:
    for id in sorted({id for status in state.statuses for id in status.rolled_back_members}):
        yield Finding(
            severity="critical",
            text=f"the disk of node {id} was rolled back to an older copy, so it cannot rejoin",
            advice=f"run `samyama cluster replace {id} NEW`. If it ran while another member was down, acknowledged"
            " writes may be lost: copy that member's directory first",
        )
    for id in state.leader.members_with_another_disk if state.leader else ():
        yield Finding(
            severity="warning",
            text=f"node {id} runs on another data directory than the one it had, so it cannot rejoin",
            advice=f"mount its own disk, or run `samyama cluster replace {id} NEW`",
        )
    for status in state.statuses:
        if status.log_corruption is not None:
            yield Finding(
                severity="critical",
                text=f"node {status.id} could not restart, because a file is corrupt: {status.log_corruption}",
                advice=f"keep it running, take a backup, and run `samyama cluster replace {status.id} NEW`",
            )
        if offset_ms := status.clock_offset_ms:
            yield Finding(
                severity="warning",
                text=f"the clock of node {status.id} is {abs(offset_ms) / 1000:,.1f} s"
                f" {'ahead' if offset_ms > 0 else 'behind'}",
                advice="fix its time synchronization; unless a majority outvotes it, commit times are unreliable",
            )
        if status.preserve_error:
            yield Finding(
                severity="warning",
                text=f"node {status.id} cannot move a discarded replica to quarantine/: {status.preserve_error}",
                advice="free disk space, or fix that directory; the node keeps the replica's files and retries",
            )
        for name in status.preserved_replicas:
            yield Finding(
                severity="note",
                text=f"node {status.id} has discarded a quarantined replica, and kept its files in quarantine/{name}",
                advice="check the machine's memory and disk, or report a bug; then delete that directory."
                " After a promotion it may have writes that the database lacks: run `samyama log salvage` on it first",
            )


def _membership(state: ClusterState) -> Iterator[Finding]:
    for status in state.statuses:
        if status.membership_state == "waiting":
            members = state.newest.members if state.newest else []
            yield Finding(
                severity="note",
                text=f"node {status.id} is waiting to be added to the cluster",
                advice=f"it has the address of a member: samyama cluster replace {status.http}"
                if any(member.peer == status.peer for member in members)
                else f"samyama cluster add {status.http} or samyama cluster replace OLD {status.http}",
            )
        elif status.membership_state == "removed":
            yield Finding(
                severity="note",
                text=f"node {status.id} was removed from the cluster and serves no clients",
                advice="stop it; its id cannot be reused. If a database was promoted while it was down, it may have"
                " writes that the database lacks: run `samyama log salvage --standalone`"
                " on its directory before you delete that",
            )
    leader = state.leader
    learners = [m for m in leader.members if not m.voter] if leader is not None else []
    for learner in learners:
        is_down = bool(learner.http) and learner.id not in state.addresses
        yield Finding(
            severity="warning" if is_down else "note",
            text=f"node {learner.id} is a learner: "
            + ("it is unreachable" if is_down else "it replicates but does not vote"),
            advice=f"finish with `samyama cluster add {learner.http}`, or run `samyama cluster remove {learner.id}`",
        )


def _databases(state: ClusterState) -> Iterator[Finding]:
    responding = {status.id for status in state.statuses if status.fatal is None}
    if state.leader is not None and not state.leader.is_initialized:
        yield Finding(
            severity="critical",
            text="the cluster has no databases until all its initial members have connected to each other",
            advice="start the missing members; replace those that are lost or have a different disk with"
            " `samyama cluster replace`",
        )
    elif state.leader is not None and state.leader.is_placement_pending:
        yield Finding(
            severity="warning",
            text="database placement is pending",
            advice=f"this takes less than a second; if it persists, see the log of node {state.leader.id}",
        )
    for database in by_database(state):
        yield from _contents(database)
        if database.is_seeding and not database.lost_seed:
            yield Finding(
                severity="warning",
                text=f"database {database.name} is read-only: its restore, import or promotion has not finished",
                advice=database.seeding_advice,
            )
        if not database.is_stopped:
            yield from _leadership(database, responding)
            yield from _replicas(database, responding)
        elif database.is_unreplicated:
            yield Finding(
                severity="warning",
                text=f"database {database.name} was stopped before it was copied to its primaries",
                advice=f"run START DATABASE {database.name} WAIT, or drop it",
            )


def _contents(database: DatabaseState) -> Iterator[Finding]:
    name = database.name
    for node, reason in database.quarantined.items():
        advice = (
            f"run `samyama cluster replace {node} NEW`, and keep its files for a bug report"
            if name == SYSTEM_DATABASE
            else "corruption is repaired automatically;"
            f" otherwise `samyama cluster rebuild {name} {node}` discards the replica"
        )
        yield Finding(
            severity="critical",
            text=f"the replica of {name} on node {node} is quarantined, because {reason}",
            advice=advice,
        )
    by_index: dict[int, dict[int, str]] = {}
    for node, replica in database.replicas.items():
        if replica.fingerprint:
            by_index.setdefault(replica.applied_index, {})[node] = replica.fingerprint
    for index, fingerprints in by_index.items():
        if len(set(fingerprints.values())) > 1:
            yield Finding(
                severity="critical",
                text=f"nodes {', '.join(map(str, fingerprints))} have different graphs of {name} at log index {index}",
                advice="this is a bug: keep their data directories and report it;"
                " `samyama cluster verify` shows which differ",
            )


_ELECTION_ADVICE = (
    "an election takes a second, and opening a large database longer; if this persists,"
    " check the nodes' logs, and that they can reach each other's peer ports (listen.peer)"
)


def _leadership(database: DatabaseState, responding: set[int]) -> Iterator[Finding]:
    name, leader, voters = database.name, database.leader, database.voters
    serving = [node for node in voters if node in database.replicas]
    leading = database.replicas[leader] if leader is not None else None
    if leading is None or (len(voters) > 1 and (leading.quorum_acked_ms_ago or 0) > SILENCE_MS_MAX):
        down = [str(node) for node in voters if node not in responding]
        can_promote = (
            name != SYSTEM_DATABASE and bool(database.replicas) and not database.has_quorum
        )
        restart = f"restart node {' and '.join(down)}"
        restart += f"; if that is impossible, see `samyama cluster promote {name}`" * can_promote
        yield Finding(
            severity="critical",
            text=f"database {name} has no leader with a quorum, so writes fail;"
            f" {len(serving)} of its {len(voters)} primaries serve it",
            advice=database.lost_seed or (restart if down else _ELECTION_ADVICE),
        )
        return
    for node, replica in database.replicas.items():
        if node != leader and replica.role == "leader":
            yield Finding(
                severity="critical" if replica.term >= leading.term else "warning",
                text=f"database {name} has two leaders: node {node} in term {replica.term}, and node {leader}",
                advice=f"node {node} is partitioned and cannot commit: check its peer network",
            )


def _replicas(database: DatabaseState, responding: set[int]) -> Iterator[Finding]:
    name, leader = database.name, database.leader
    if leader is None:
        return
    members = {member.id: member for member in database.members}
    assigned = [*database.primaries, *database.secondaries]
    for node in sorted((members.keys() | assigned) & responding - database.quarantined.keys()):
        replica, member = database.replicas.get(node), members.get(node)
        if replica is None or member is None:
            problem = "does not serve it yet"
        elif replica.leader != leader and replica.role != "leader":
            problem = f"does not follow its leader, node {leader}"
        elif is_lagging(member):
            problem = f"is {member.lag_entries or 0} entries and {(member.lag_ms or 0) / 1000:.1f} s behind"
        elif is_unresponsive(member):
            problem = f"is not responding to its leader, node {leader}"
        else:
            continue
        yield Finding(
            severity="warning",
            text=f"database {name}: node {node} {problem}",
            advice="it should catch up; if this persists, check its log, its free disk space and its peer network",
        )
    if database.is_moving and name != SYSTEM_DATABASE:
        actual, intended = (
            ", ".join(map(str, sorted(ids))) for ids in (database.voters, database.primaries)
        )
        yield Finding(
            severity="warning",
            text=f"database {name} is being moved: its primaries are {actual}, and should be {intended}",
            advice="the move continues as long as all these nodes are running",
        )


def _versions(state: ClusterState) -> Iterator[Finding]:
    versions = Counter(status.version for status in state.statuses if status.version)
    if state.outdated:
        for status in state.outdated:
            yield Finding(
                severity="warning",
                text=f"node {status.id} is locked out: the cluster has version {state.version}, and its release"
                f" supports at most {status.cluster_version_max}",
                advice="upgrade it; a finalized upgrade cannot be rolled back",
            )
    elif len(versions) > 1:
        yield Finding(
            severity="note",
            text="the nodes run different versions: "
            + ", ".join(f"{version} on {count}" for version, count in sorted(versions.items())),
            advice="upgrade the other nodes, or roll back",
        )
    elif state.can_finalize:
        yield Finding(
            severity="note",
            text=f"all nodes are upgraded, but the cluster still has version {state.version}",
            advice="run `samyama cluster finalize` once you no longer want to roll back",
        )


def _procedures(state: ClusterState) -> Iterator[Finding]:
    if len({status.procedures_hash for status in state.statuses}) > 1:
        hashes = (f"node {node.id} has {node.procedures_hash or 'none'}" for node in state.statuses)
        yield Finding(
            severity="warning",
            text=f"the nodes have different procedures, so results may depend on the node: {', '.join(hashes)}",
            advice="use the same procedures.file and procedures.modules everywhere, and restart the nodes that differ",
        )


def is_healthy(findings: list[Finding]) -> bool:
    """Return True if no finding needs attention now."""
    return all(finding.severity == "note" for finding in findings)
