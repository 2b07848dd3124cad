"""Determines what is recoverable for each database in a corrupt directory, and builds the new directory."""

import re
import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import msgspec

from samyama import _core
from samyama._base.cluster_version import CLUSTER_VERSION_MAX
from samyama._base.directory import (
    create_private,
    make_private_directory,
    scratch_directory,
    shared_lock,
    sync_directory,
)
from samyama._client.database import Database
from samyama._engine.admin.cluster import DatabaseNode
from samyama._ops.inspect import (
    Corruption,
    Entry,
    EntryKind,
    Graph,
    Identity,
    Leader,
    LogId,
    Replay,
    SnapshotHeader,
    open_snapshot,
    read_log,
    snapshot_files,
)
from samyama._ops.inspect.directory import Progress, groups_in, snapshots_of
from samyama._ops.inspect.entry import Member, read_membership
from samyama._ops.inspect.identity import read_replicas, read_version
from samyama._ops.inspect.log import segment_files
from samyama._ops.inspect.records import SYSTEM
from samyama._ops.rocksdb_log import as_segments
from samyama._ops.salvage.identity import recover_identity, write_version
from samyama._ops.salvage.scan import GroupRecords, scan_log, scan_quarantined
from samyama.errors import Rejected

__all__ = ["Salvage", "SalvagedDatabase", "salvage"]


class SalvagedDatabase(msgspec.Struct, frozen=True, kw_only=True):
    """The recovered and lost entries of one database. Indexes are log indexes."""

    #: None if both its name and its data are lost.
    name: str | None
    group: int
    #: Whether it was given a new name because ``system`` did not list it.
    is_renamed: bool = False
    is_stopped: bool = False
    #: The last entry recovered, or None if nothing was recovered.
    recovered_index: int | None
    #: The number of later entries that it is known to have had.
    lost_entries: int
    #: Whether it may have had even more, in a part of the log that cannot be read.
    may_lose_more: bool
    #: The number of recovered entries that are not known to be committed. Their clients may not have received an
    #: acknowledgement.
    unconfirmed_entries: int = 0


class Salvage(msgspec.Struct, frozen=True, kw_only=True):
    """The result of :func:`salvage`."""

    #: The corruption found. For the log, only the first occurrence is reported.
    corruptions: list[str]
    databases: list[SalvagedDatabase]
    #: The id with which the new directory must be started.
    node: int
    #: Whether the new directory is a cluster of its own, with a new cluster id.
    is_new_cluster: bool
    #: The directories of quarantined replicas that are not included. Each can be salvaged separately.
    quarantined: list[str] = []


@dataclass(slots=True)
class _RecoveredGroup:
    """A group's newest intact snapshot, and the entries that follow it."""

    records: GroupRecords
    snapshot: Path | None
    file_header: SnapshotHeader | None
    entries: list[Entry]
    #: The highest index that the group is known to have had, or -1.
    index_max: int

    @property
    def base(self) -> LogId | None:
        return None if self.file_header is None else self.file_header.last

    @property
    def last(self) -> LogId | None:
        return self.entries[-1].id if self.entries else self.base

    def next_id(self, node: int) -> LogId:
        """Return the id of an entry that ``node`` appends in a new term."""
        assert self.last is not None, "a group without entries is not saved"
        term = max(self.records.term, self.last.leader.term) + 1
        return LogId(Leader(term, node), self.last.index + 1)


def salvage(
    source: Path, target: Path, *, standalone: bool = False, progress: Progress | None = None
) -> Salvage:
    """Recover as much as possible from the data directory ``source`` into the new directory ``target``.

    Each database keeps its newest intact snapshot, and its entries up to the first one that cannot be read. That does
    not depend on what is left of ``system``. ``target`` appears only when it is complete. If ``source`` is
    ``quarantine/GROUP-INDEX`` in a data directory, that discarded replica replaces the current one.

    Args:
        standalone: Allow salvaging a member of a cluster, corrupt or not. The result is a new cluster of one node.
        progress: Called with the name of what is being read, how much of it was read, and the total.

    Raises:
        Rejected: see its message.
        Corruption: the directory has another format version, or the entries that were saved do not fit the snapshot.
        OSError: a file cannot be read or written.
    """
    source, discarded = _locate(source)
    _check(source, target)
    report_progress: Progress = progress or (lambda *_: None)
    with shared_lock(
        source, Rejected(f"{source}: directory is in use by another process; stop it first")
    ):
        corruptions: list[str] = []
        identity = recover_identity(source, corruptions)
        scanned, is_log_intact = _read_log(source / "log", identity, corruptions, report_progress)
        groups = {SYSTEM, *scanned, *(int(path.name) for path in source.glob("groups/[0-9]*"))}
        by_group = {}
        for group in sorted(groups):
            records = scanned.get(group, GroupRecords(is_last_certain=is_log_intact))
            by_group[group] = _recover_group(
                snapshots_of(source, group), records, identity, corruptions, report_progress
            )
        for group, directory in discarded.items():
            corruptions.append(f"{directory}: {(directory / 'REASON').read_text().strip()}")
            by_group[group] = _recover_group(
                directory / "files/snapshots",
                scan_quarantined(directory / "entries"),
                identity,
                corruptions,
                report_progress,
            )
        try:
            read_replicas(source)
        except Corruption as error:
            corruptions.append(str(error))
        # No single indicator is enough: the log may be unreadable, and a member need not have the file PEERS.
        has_peers = any(member.id != identity.node for member in _members(by_group))
        is_member = has_peers or not identity.initial_member or (source / "PEERS").exists()
        if is_member and not standalone:
            raise Rejected(
                f"{source} belongs to a cluster member. It has lost entries and votes, so it cannot rejoin. If "
                "other members have the data, use `samyama cluster replace`. Otherwise, --standalone turns this "
                "directory into a new single-node cluster, which you can back up"
            )
        if not corruptions and not is_member:
            raise Rejected(f"{source}: no required file is corrupt; start the node on it")
        if all(recovered.last is None for recovered in by_group.values()):
            raise Rejected(
                "\n".join([*corruptions, f"{source}: no database is recoverable; restore a backup"])
            )
        databases, last_group = _repair(by_group, source, identity.node, is_member)
        if is_member:
            identity = Identity(secrets.token_bytes(16), identity.node, identity.incarnation, True)
        _build(target, identity, by_group, last_group, _version(source, by_group[SYSTEM]))
    kept = (entries.parent for entries in source.glob("quarantine/*/entries"))
    return Salvage(
        corruptions=corruptions,
        databases=databases,
        node=identity.node,
        is_new_cluster=is_member,
        quarantined=[str(path) for path in sorted(kept) if path not in discarded.values()],
    )


def _locate(source: Path) -> tuple[Path, dict[int, Path]]:
    """Return the data directory, and the discarded replica that ``source`` selects, by group."""
    path = source.resolve()
    if path.parent.name == "quarantine" and (name := re.fullmatch(r"(\d+)-\d+", path.name)):
        return path.parent.parent, {int(name[1]): path}
    return source, {}


def _check(source: Path, target: Path) -> None:
    if not any((source / name).exists() for name in ("IDENTITY", "log", "groups")):
        raise Rejected(f"{source}: this is not a data directory")
    if target.exists() or target.resolve().is_relative_to(source.resolve()):
        raise Rejected(f"{target}: specify a new directory outside {source}")


def _read_log(
    log: Path, identity: Identity, corruptions: list[str], report_progress: Progress
) -> tuple[dict[int, GroupRecords], bool]:
    """Return the records of each group and whether the log is intact, appending any error to ``corruptions``."""
    with as_segments(log) as (segments, lost):
        if lost:
            corruptions.append(str(lost))
        if not segments.is_dir() or not segment_files(segments):
            corruptions.append(f"{log}: no segment is left")
            return {}, False
        if corruption := read_log(segments, owner=identity.owner).corruption:
            corruptions.append(str(corruption))
        progress = partial(report_progress, "log")
        groups = scan_log(
            segments, identity.owner, progress, is_corrupt=bool(corruption), is_end_lost=bool(lost)
        )
        return groups, not (corruption or lost)


def _recover_group(
    snapshots: Path,
    records: GroupRecords,
    identity: Identity,
    corruptions: list[str],
    report_progress: Progress,
) -> _RecoveredGroup:
    """Recover a group, appending any snapshot errors to ``corruptions``."""
    files = snapshot_files(snapshots)
    index_max = max([records.index_max, *(int(file.name.split("-")[1], 16) for file in files)])
    recovered = _RecoveredGroup(records, None, None, [], index_max)
    for file in files:
        try:
            with open_snapshot(file) as snapshot:
                if snapshot.file_header.cluster != identity.cluster:
                    raise Corruption(file, 17, "it belongs to another cluster")
                snapshot.scan(partial(report_progress, file.name))
                recovered.snapshot, recovered.file_header = file, snapshot.file_header
            break
        except Corruption as corruption:
            corruptions.append(str(corruption))
    recovered.entries = records.entries_after(recovered.base)
    if (
        not corruptions
        and records.is_last_certain
        and (-1 if recovered.last is None else recovered.last.index) < index_max
    ):
        corruptions.append(f"{snapshots}: no snapshot covers the entries that the log has purged")
    return recovered


def _repair(
    by_group: dict[int, _RecoveredGroup], source: Path, node: int, is_member: bool
) -> tuple[list[SalvagedDatabase], int]:
    """Append the entries that let the node open the recovered data. Return the report and the highest group id ever
    used.
    """
    sole_voter = _sole_voter(by_group, node)
    system = by_group[SYSTEM]
    graph = _graph(system, source)
    if is_system_lost := not graph.labelled("Cluster"):
        by_group[SYSTEM] = _RecoveredGroup(system.records, None, None, [], system.index_max)
        system = _RecoveredGroup(system.records, None, None, _initial_entries(), -1)
        graph = _graph(system, source)
    databases = list(_report(by_group, graph))
    by_group[SYSTEM] = system
    for group, recovered in by_group.items():
        if recovered.last is not None and (is_member or (is_system_lost and group == SYSTEM)):
            recovered.entries.append(
                Entry(recovered.next_id(node), EntryKind.membership, sole_voter)
            )
    (cluster,) = graph.labelled("Cluster").values()
    last_group = max(cluster["lastGroup"], *by_group)
    unlisted = [
        DatabaseNode(db.name, db.group, primaries=[node], initial_members=[])
        for db in databases
        if db.name and db.is_renamed
    ]
    id = system.next_id(node)
    payload = _core.encode_catalog_repair(
        system.snapshot, system.entries, id, msgspec.to_builtins(unlisted), last_group
    )
    system.entries.append(Entry(id, EntryKind.proposal, payload))
    return databases, last_group


def _initial_entries() -> list[Entry]:
    """Return the log of a new ``system``, which has the built-in roles, no users, and ``neo4j`` as group 1."""
    with scratch_directory() as directory:
        Database(directory).close()
        return read_log(directory / "log").groups[SYSTEM].entries


def _graph(group: _RecoveredGroup, source: Path) -> Graph:
    replay = Replay.from_snapshot(group.snapshot) if group.snapshot else Replay(Graph(), None)
    for entry in group.entries:
        replay.apply(entry, source / "log")
    return replay.graph


def _report(by_group: dict[int, _RecoveredGroup], system: Graph) -> Iterator[SalvagedDatabase]:
    names = {group: name for name, group in groups_in(system).items()}
    listed = {
        properties["name"]: properties
        for properties in (system.labelled("Database") | system.labelled("Alias")).values()
    }
    for group in sorted({*by_group, *names}):
        recovered = by_group.get(group, _RecoveredGroup(GroupRecords(), None, None, [], -1))
        name, last = names.get(group), None if recovered.last is None else recovered.last.index
        if name is None and recovered.index_max < 0:
            continue  # It was dropped.
        if is_renamed := name is None and last is not None:
            name = f"salvaged{group}"
            while name in listed:
                name += "x"
        committed = -1 if recovered.records.committed is None else recovered.records.committed.index
        yield SalvagedDatabase(
            name=name,
            group=group,
            is_renamed=is_renamed,
            is_stopped=listed.get(name, {}).get("stopped", False),
            recovered_index=last,
            lost_entries=max(0, recovered.index_max - (-1 if last is None else last)),
            may_lose_more=not recovered.records.is_last_certain,
            unconfirmed_entries=sum(entry.id.index > committed for entry in recovered.entries),
        )


def _members(by_group: dict[int, _RecoveredGroup]) -> list[Member]:
    """Return the members of all recovered memberships."""
    known = []
    # `system` has the newest addresses, so it comes last.
    for _, recovered in sorted(by_group.items(), reverse=True):
        known += [] if recovered.file_header is None else [recovered.file_header.membership]
        known += [
            read_membership(e.payload) for e in recovered.entries if e.kind is EntryKind.membership
        ]
    return [member for membership in known for member in membership.members]


def _sole_voter(by_group: dict[int, _RecoveredGroup], node: int) -> bytes:
    """Encode a membership of this node alone, with its last known addresses."""
    matches = [member for member in _members(by_group) if member.id == node]
    addresses = (matches[-1].peer, matches[-1].bolt, matches[-1].http) if matches else ("", "", "")
    return _core.encode_sole_voter(node, *addresses)


def _version(source: Path, system: _RecoveredGroup) -> int:
    """Return the highest cluster version that the recovered data may have."""
    try:
        stored = read_version(source)
    except Corruption:
        return CLUSTER_VERSION_MAX
    (cluster,) = _graph(system, source).labelled("Cluster").values()
    return max(stored, int(cluster.get("version") or stored))


def _build(
    target: Path,
    identity: Identity,
    groups: dict[int, _RecoveredGroup],
    last_group: int,
    version: int,
) -> None:
    logs = {}
    saved = {group: recovered for group, recovered in groups.items() if recovered.last is not None}
    target.parent.mkdir(parents=True, exist_ok=True)
    with scratch_directory(target.parent) as parent:
        directory = parent / "data"
        make_private_directory(directory)
        for group, recovered in saved.items():
            logs[group] = (
                recovered.next_id(identity.node).leader,
                recovered.base,
                recovered.entries,
            )
            if recovered.snapshot is not None:
                copy = snapshots_of(directory, group) / recovered.snapshot.name
                make_private_directory(copy.parent)
                create_private(copy).close()
                _core.copy_snapshot(recovered.snapshot, copy, identity.cluster)
        _core.write_data_directory(
            directory, identity.cluster, identity.node, identity.incarnation, last_group, logs
        )
        write_version(directory, version)
        for path in (*directory.rglob("*"), directory):
            if path.is_dir():
                sync_directory(path)
        directory.rename(target)
    sync_directory(target.parent)
