"""Decides what each database of a damaged directory keeps, and builds the new directory."""

from __future__ import annotations

import fcntl
import secrets
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import chain
from pathlib import Path

import msgspec

from samyama._directory import sync_directory
from samyama.inspect import (
    Damage,
    Entry,
    EntryKind,
    Graph,
    Identity,
    Leader,
    LogId,
    Replay,
    SnapshotHead,
    open_snapshot,
    read_identity,
    read_log,
    snapshot_files,
)
from samyama.inspect.directory import Progress, snapshots_of
from samyama.inspect.entry import Member, read_membership
from samyama.inspect.identity import read_replicas
from samyama.inspect.log import segment_files
from samyama.salvage import write
from samyama.salvage.scan import GroupRecords, scan_log

__all__ = ["Refused", "Salvage", "SalvagedDatabase", "salvage"]


class Refused(Exception):
    """The directory is not salvaged, and nothing was written. The message says what to do."""


class SalvagedDatabase(msgspec.Struct, frozen=True, kw_only=True):
    """What one database keeps and loses. Indexes are log indexes."""

    #: None if the entry that has created the database is lost. Its data are then not salvaged.
    name: str | None
    group: int
    is_stopped: bool = False
    #: The last entry that it keeps. None if the new directory has nothing of it.
    kept_index: int | None
    #: The number of later entries that it is known to have had.
    lost_entries: int
    #: Whether it may have had even more, in a part of the log that cannot be read.
    may_lose_more: bool
    #: The number of kept entries that are not known to be committed. Their clients may have been told of no success.
    unconfirmed_entries: int = 0


class Salvage(msgspec.Struct, frozen=True, kw_only=True):
    """The result of :func:`salvage`."""

    #: What was found to be wrong. Of the log this is only the first damaged place.
    damages: list[str]
    databases: list[SalvagedDatabase]
    #: The id with which the new directory has to be started.
    node: int
    #: Whether the new directory is a cluster of its own, with a new cluster id.
    is_new_cluster: bool


@dataclass(slots=True)
class _Kept:
    """The newest snapshot of a group that is whole, and the entries that follow it."""

    records: GroupRecords
    snapshot: Path | None
    head: SnapshotHead | None
    entries: list[Entry]
    #: The highest index that the group is known to have had, or -1.
    index_max: int

    @property
    def base(self) -> LogId | None:
        return None if self.head is None else self.head.last

    @property
    def last(self) -> LogId | None:
        return self.entries[-1].id if self.entries else self.base


def salvage(
    source: Path, target: Path, *, standalone: bool = False, progress: Progress | None = None
) -> Salvage:
    """Copy what can be saved of the data directory ``source`` into the new directory ``target``.

    Each database keeps its newest snapshot that is whole, and its entries up to the first one that cannot be read.
    ``target`` appears only when it is complete.

    Args:
        standalone: Allows to salvage a member of a cluster, damaged or not. The result is a new cluster of one node.
        progress: Called with the name of what is being read, how much of it was read, and the total.

    Raises:
        Refused: see its message.
        Damage: the identity is damaged, or the entries that were saved do not fit the snapshot.
        OSError: a file cannot be read or written.
    """
    is_member = (source / "PEERS").exists()
    _check(source, target, is_member and not standalone)
    note: Progress = progress or (lambda *_: None)
    with _not_in_use(source):
        identity = read_identity(source)
        damage = read_log(source / "log", owner=identity.owner).damage
        damages = [] if damage is None else [str(damage)]
        scanned = scan_log(source / "log", identity.owner, damage is not None, partial(note, "log"))
        groups = {0, *scanned, *(int(one.name) for one in source.glob("groups/[0-9]*"))}
        kept = {}
        for group in sorted(groups):
            records = scanned.get(group, GroupRecords(is_last_certain=damage is None))
            kept[group] = _keep(snapshots_of(source, group), records, identity, damages, note)
        try:
            read_replicas(source)
        except Damage as replicas:
            # The new directory has no such file. A node then writes it from what its log contains.
            damages.append(str(replicas))
        if not damages and not is_member:
            raise Refused(f"{source}: nothing is damaged that a node needs; start the node on it")
        if kept[0].last is None:
            raise Refused(
                f"{source}: nothing is left of the list of databases and the users; restore a backup"
            )
        databases = list(_report(kept, _first_graph(kept[0], source)))
        if is_member:
            identity = Identity(secrets.token_bytes(16), identity.node, identity.incarnation, True)
        saved = {one.group: kept[one.group] for one in databases if one.kept_index is not None}
        _build(target, identity, saved, is_member)
    return Salvage(
        damages=damages, databases=databases, node=identity.node, is_new_cluster=is_member
    )


def _check(source: Path, target: Path, lacks_consent: bool) -> None:
    if not (source / "log").is_dir() or not segment_files(source / "log"):
        raise Refused(f"{source}: this is no data directory with a log in segment files")
    if target.exists() or target.resolve().is_relative_to(source.resolve()):
        raise Refused(f"{target}: give a directory that does not exist, outside of {source}")
    if lacks_consent:
        raise Refused(
            f"{source} belongs to a member of a cluster. It has forgotten entries and votes, so it can never be"
            " a member again. If other members have the data, use `samyama cluster replace`. If not, --standalone makes"
            " a new cluster of one node from this directory, from which you can take backups"
        )


@contextmanager
def _not_in_use(source: Path) -> Iterator[None]:
    """Keep nodes from starting on the directory. Raises: Refused."""
    if not (source / "LOCK").exists():
        yield
        return
    with (source / "LOCK").open("rb") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Refused(f"{source}: a process uses this directory; stop it first") from None
        yield


def _keep(
    snapshots: Path, records: GroupRecords, identity: Identity, damages: list[str], note: Progress
) -> _Kept:
    """Find what a group keeps, and add what is wrong with its snapshots to ``damages``."""
    files = snapshot_files(snapshots)
    index_max = max([records.index_max, *(int(file.name.split("-")[1], 16) for file in files)])
    kept = _Kept(records, None, None, [], index_max)
    for file in files:
        try:
            with open_snapshot(file) as snapshot:
                if snapshot.head.cluster != identity.cluster:
                    raise Damage(file, 17, "it belongs to another cluster")
                snapshot.scan(partial(note, file.name))
                kept.snapshot, kept.head = file, snapshot.head
            break
        except Damage as damage:
            damages.append(str(damage))
    kept.entries = records.entries_after(kept.base)
    if (
        not damages
        and records.is_last_certain
        and (-1 if kept.last is None else kept.last.index) < index_max
    ):
        damages.append(f"{snapshots}: no snapshot covers the entries that the log has purged")
    return kept


def _first_graph(kept: _Kept, source: Path) -> Graph:
    """Return the graph of group 0, which has the list of databases."""
    replay = Replay(Graph(), None) if kept.snapshot is None else Replay.of_snapshot(kept.snapshot)
    for entry in kept.entries:
        replay.apply(entry, source / "log")
    return replay.graph


def _report(kept: dict[int, _Kept], graph: Graph) -> Iterator[SalvagedDatabase]:
    listed = {
        one.group: (name, one) for name, one in graph.databases.items() if not one.is_composite
    }
    for group in sorted({*kept, *listed}):
        name, listing = listed.get(group, (None if group else "neo4j", None))
        one = kept.get(group, _Kept(GroupRecords(), None, None, [], -1))
        last = None if name is None or one.last is None else one.last.index
        if name is None and one.index_max < 0:
            continue  # It was dropped.
        committed = -1 if one.records.committed is None else one.records.committed.index
        yield SalvagedDatabase(
            name=name,
            group=group,
            is_stopped=listing is not None and listing.is_stopped,
            kept_index=last,
            lost_entries=max(0, one.index_max - (-1 if last is None else last)),
            may_lose_more=not one.records.is_last_certain,
            unconfirmed_entries=sum(entry.id.index > committed for entry in one.entries),
        )


def _own_member(first: _Kept, node: int) -> Member:
    """Return the node as the only member of a new cluster, with the addresses that it had last."""
    memberships = [
        read_membership(e.payload) for e in first.entries if e.kind is EntryKind.membership
    ]
    known = [*([] if first.head is None else [first.head.membership]), *memberships]
    own = [member for membership in known for member in membership.members if member.id == node]
    return msgspec.structs.replace(own[-1], incarnation=0) if own else Member(node, 0, "", "", "")


def _build(target: Path, identity: Identity, saved: dict[int, _Kept], is_new_cluster: bool) -> None:
    records = []
    sole_voter = write.sole_voter(_own_member(saved[0], identity.node))
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=f".{target.name}-", dir=target.parent) as parent:
        directory = Path(parent, "data")
        directory.mkdir()
        for group, kept in saved.items():
            assert kept.last is not None, "a group without entries is not saved"
            leader = Leader(max(kept.records.term, kept.last.leader.term) + 1, identity.node)
            alone = Entry(LogId(leader, kept.last.index + 1), EntryKind.membership, sole_voter)
            entries = [*kept.entries, alone] if is_new_cluster else kept.entries
            records.append(write.group_records(group, leader, kept.base, entries))
            if kept.snapshot is not None:
                write.copy_snapshot(kept.snapshot, snapshots_of(directory, group), identity.cluster)
        write.write_log(directory / "log", identity.owner, chain.from_iterable(records))
        write.write_identity(directory, identity)
        for one in (*directory.rglob("*"), directory):
            if one.is_dir():
                sync_directory(one)
        directory.rename(target)
    sync_directory(target.parent)
