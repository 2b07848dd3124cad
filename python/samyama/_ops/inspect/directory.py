"""Checks a whole data directory, and rebuilds the graphs that it holds."""

from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.entry import read_membership, read_proposal
from samyama._ops.inspect.graph import Graph, Inconsistent
from samyama._ops.inspect.history import verify_history_file
from samyama._ops.inspect.identity import (
    Identity,
    read_corrections,
    read_generations,
    read_identity,
    read_peers,
    read_replicas,
)
from samyama._ops.inspect.keys import KeyTable
from samyama._ops.inspect.log import Log, LogFiles, read_log
from samyama._ops.inspect.parts import PartStatus, Reassembler
from samyama._ops.inspect.records import SYSTEM, Entry, EntryKind
from samyama._ops.inspect.snapshot import Content, open_snapshot, snapshot_files

__all__ = ["Replay", "Report", "group_of", "groups_in", "replay", "snapshots_of", "verify"]

#: Called with the name of what is being read, the bytes read so far, and the total.
Progress = Callable[[str, int, int], None]


@dataclass(slots=True)
class Replay:
    """The graph of a database, up to a log index."""

    graph: Graph
    #: The last entry that was applied; None if there is none.
    index: int | None
    #: Entries that had no effect, because the fence rejected them or the parts before them are missing.
    fenced: list[int] = field(default_factory=list)
    #: The keys of transactions that are still retained.
    keys: KeyTable = field(default_factory=KeyTable)
    #: The parts of an entry whose last part has not been read yet.
    parts: Reassembler = field(default_factory=Reassembler)

    @classmethod
    def from_snapshot(cls, file: Path, progress: Progress | None = None) -> Replay:
        """Load a snapshot. Raises: Corruption."""
        with open_snapshot(file) as snapshot:
            graph = snapshot.load(None if progress is None else partial(progress, file.name))
            index = snapshot.file_header.last.index if snapshot.file_header.last else None
            return cls(
                graph, index, keys=snapshot.state.keys, parts=Reassembler(snapshot.state.parts)
            )

    def apply(self, entry: Entry, file: Path) -> None:
        """Apply the next entry, unless it is fenced or an out-of-sequence part. Raises: Corruption."""
        index = entry.id.index
        if self.index is not None and index != self.index + 1:
            raise Corruption(file, 0, f"missing entries between {self.index} and {index}")
        self.index = index
        self.parts.observe_leader(entry.id.leader)
        if entry.kind is not EntryKind.proposal or not entry.payload:
            return
        proposal = read_proposal(entry.payload, file)
        header, graph = proposal.header, self.graph
        if header.epoch.leader != entry.id.leader or header.first != graph.transaction_number + 1:
            self.fenced.append(index)
            return
        transactions = self.parts.take(proposal, file)
        if transactions is PartStatus.misplaced:
            self.fenced.append(index)
        if isinstance(transactions, PartStatus):
            return
        for transaction in transactions:
            try:
                for effect in transaction.effects:
                    graph.apply(effect)
                graph.finish_transaction(transaction.number)
            except Inconsistent as error:
                message = f"entry {index}, transaction {transaction.number}: {error}"
                raise Corruption(file, 0, message) from None
            if transaction.keyed is not None:
                self.keys.record(transaction.keyed, index, transaction.number)


@dataclass(slots=True)
class Report:
    """The result of :func:`verify`. ``corruptions`` lists the problems; the other fields hold whatever was readable."""

    directory: Path
    corruptions: list[Corruption] = field(default_factory=list)
    identity: Identity | None = None
    peers: dict[int, int] = field(default_factory=dict)
    log: Log | None = None
    #: The database of each Raft group. Empty if the graph of ``system`` cannot be read.
    names: dict[int, str] = field(default_factory=dict)
    snapshots: dict[Path, Content] = field(default_factory=dict)
    unfinished: list[Path] = field(default_factory=list)


def snapshots_of(directory: Path, group: int) -> Path:
    """Return the directory with the snapshots of a Raft group."""
    root = directory if group == SYSTEM else directory / "groups" / str(group)
    return root / "snapshots"


def groups_in(system: Graph) -> dict[str, int]:
    """Return the Raft group of each database that has one, from the graph of ``system`` (``docs/format/system.md``)."""
    listed = system.labelled("Database").values()
    return {"system": SYSTEM} | {db["name"]: db["group"] for db in listed if "group" in db}


def group_of(directory: Path, database: str | None = None, log: Log | None = None) -> int:
    """Return the Raft group that stores a database.

    Args:
        database: A name or an alias. None means ``neo4j``.
        log: The log of the directory, if it was read already.

    Raises:
        Corruption: the graph of ``system`` cannot be read.
        ValueError: there is no such database, or it is composite.
    """
    name = (database or "neo4j").lower()
    if name == "system":
        return SYSTEM
    system = replay(directory, group=SYSTEM, log=log).graph
    aliases = {alias["name"]: alias["database"] for alias in system.labelled("Alias").values()}
    groups = groups_in(system)
    if (group := groups.get(aliases.get(name, name))) is None:
        raise ValueError(f"unknown database {name}; expected one of {', '.join(sorted(groups))}")
    return group


def verify(
    directory: Path, progress: Progress | None = None, log: LogFiles | None = None
) -> Report:
    """Read and check everything: the identity, log records, snapshots with their fingerprints, and history files.

    ``log`` has the segments, if they are not in ``directory``.

    Raises: Rejected: see :func:`read_log`.
    """
    report = Report(Path(directory))
    try:
        report.identity = read_identity(report.directory)
        report.peers = read_peers(report.directory)
        read_replicas(report.directory)
        read_generations(report.directory)
        read_corrections(report.directory)
    except Corruption as corruption:
        report.corruptions.append(corruption)
    except FileNotFoundError:
        report.corruptions.append(Corruption(report.directory / "IDENTITY", 0, "it is missing"))
    _verify_log(report, log or LogFiles(report.directory / "log"), progress)
    _verify_snapshots(report, progress)
    _verify_snapshot_coverage(report)
    _verify_peers_file(report)
    _verify_histories(report)
    with suppress(Corruption, OSError):
        system = replay(directory, group=SYSTEM, log=report.log).graph
        report.names = {group: name for name, group in groups_in(system).items()}
    return report


def _verify_log(report: Report, files: LogFiles, progress: Progress | None) -> None:
    if not (directory := files.directory).is_dir():
        report.corruptions.append(Corruption(directory, 0, "it is missing"))
        return
    owner = report.identity.owner if report.identity else None
    report_progress = None if progress is None else lambda done, total: progress("log", done, total)
    report.log = log = files.read(owner=owner, progress=report_progress)
    if log.corruption is not None:
        report.corruptions.append(log.corruption)
    elif not log.segments and _had_log(report.directory):
        report.corruptions.append(Corruption(directory, 0, "it is empty, but the node had a log"))
    parts: defaultdict[int, Reassembler] = defaultdict(Reassembler)
    for segment in log.segments:
        for record in segment.records:
            if isinstance(record.value, Entry):
                try:
                    _verify_entry(record.value, parts[record.group], segment.file, record.offset)
                except Corruption as corruption:
                    report.corruptions.append(corruption)


def _verify_peers_file(report: Report) -> None:
    """An initial member needs the file until its log names the incarnations of the others."""
    identity, file = report.identity, report.directory / "PEERS"
    if identity is None or not identity.initial_member or report.log is None or file.exists():
        return
    memberships = []
    with suppress(Corruption):
        for path in snapshot_files(snapshots_of(report.directory, SYSTEM))[:1]:
            with open_snapshot(path) as snapshot:
                memberships.append(snapshot.file_header.membership)
        entries = report.log.groups[SYSTEM].entries if SYSTEM in report.log.groups else []
        memberships += [
            read_membership(e.payload) for e in entries if e.kind is EntryKind.membership
        ]
    members = memberships[-1].members if memberships else ()
    if any(member.id != identity.node and not member.incarnation for member in members):
        report.corruptions.append(Corruption(file, 0, "it is missing"))


def _had_log(directory: Path) -> bool:
    """Return whether a data directory has anything that a node writes only after its log."""
    return any(
        any(directory.glob(pattern)) for pattern in ("PEERS", "snapshots/snap-*", "groups/*")
    )


def _verify_entry(entry: Entry, parts: Reassembler, file: Path, offset: int) -> None:
    """Check one entry. Raises: Corruption.

    Fencing is not checked: the entry's parts must be consistent regardless.
    """
    parts.observe_leader(entry.id.leader)
    if entry.kind is EntryKind.proposal and entry.payload:
        parts.take(read_proposal(entry.payload, file, offset), file, offset)


def _verify_snapshots(report: Report, progress: Progress | None) -> None:
    for group in sorted({SYSTEM, *report.log.groups}) if report.log else [SYSTEM]:
        directory = snapshots_of(report.directory, group)
        if directory.is_dir():
            report.unfinished += sorted(
                f for f in directory.iterdir() if f.suffix in (".tmp", ".recv")
            )
        for file in snapshot_files(directory):
            try:
                report.snapshots[file] = _verify_snapshot(report, group, file, progress)
            except Corruption as corruption:
                report.corruptions.append(corruption)


def _verify_snapshot(report: Report, group: int, file: Path, progress: Progress | None) -> Content:
    with open_snapshot(file) as snapshot:
        if report.identity and snapshot.file_header.cluster != report.identity.cluster:
            raise Corruption(file, 17, "it belongs to another cluster")
        if (owner := snapshot.file_header.group) != group:
            raise Corruption(file, 33, f"it belongs to another database, Raft group {owner}")
        return snapshot.scan(None if progress is None else partial(progress, file.name))


def _verify_histories(report: Report) -> None:
    roots = [report.directory, *report.directory.glob("groups/*")]
    for file in sorted(file for root in roots for file in root.glob("history/*.history")):
        try:
            # A running node may have evicted it.
            with suppress(FileNotFoundError):
                verify_history_file(file)
        except Corruption as corruption:
            report.corruptions.append(corruption)


def _verify_snapshot_coverage(report: Report) -> None:
    """Check that everything purged from the log is in a snapshot."""
    for number, group in report.log.groups.items() if report.log else ():
        if (purged := group.state.purged) is None:
            continue
        directory = snapshots_of(report.directory, number)
        files = snapshot_files(directory)
        newest = int(files[0].name.split("-")[1], 16) if files else None
        if newest is None or newest < purged.index:
            message = (
                f"the log is purged up to {purged.index}, and the newest snapshot ends at {newest}"
            )
            report.corruptions.append(Corruption(directory, 0, message))


def replay(
    directory: Path,
    at: int | None = None,
    progress: Progress | None = None,
    group: int | None = None,
    log: Log | None = None,
) -> Replay:
    """Rebuild the graph after log entry ``at`` from the newest snapshot and the log.

    Args:
        at: A log index, not before the snapshot's. None means the end of the log, whether committed
            or not.
        group: The Raft group that stores the database; see :func:`group_of`. The default is ``neo4j``.
        log: The log of the directory, if it was read already.

    Raises:
        Corruption: a required file is corrupt.
        ValueError: the log does not have ``at``, the snapshot is newer, or there is no ``neo4j``.
    """
    directory = Path(directory)
    log = log or read_log(directory / "log")
    if log.corruption is not None:
        raise log.corruption
    if group is None:
        group = group_of(directory, log=log)
    files = snapshot_files(snapshots_of(directory, group))
    result = Replay.from_snapshot(files[0], progress) if files else Replay(Graph(), None)
    if at is not None and result.index is not None and at < result.index:
        raise ValueError(f"the newest snapshot ends at {result.index}, after {at}")
    for entry in log.groups[group].entries if group in log.groups else ():
        if result.index is not None and entry.id.index <= result.index:
            continue
        if at is not None and entry.id.index > at:
            break
        result.apply(entry, directory / "log")
    if at is not None and result.index != at:
        raise ValueError(f"the log ends at {result.index}, before {at}")
    return result
