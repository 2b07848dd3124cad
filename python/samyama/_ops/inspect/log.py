"""Reads a log directory: all segments in order, any corruption, and the resulting state.

``docs/format/wal.md`` describes the format and the rules that are checked here.
"""

import re
from bisect import bisect_right
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import msgspec

from samyama._base.directory import is_rocksdb
from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.identity import read_synced, read_version
from samyama._ops.inspect.records import (
    BLOCK_BYTES,
    RECORD_HEADER_BYTES,
    SYSTEM,
    Checkpoint,
    Entry,
    Kind,
    LogId,
    Record,
    RecordHeader,
    State,
    Vote,
    read_checkpoint,
    read_record,
    read_record_header,
)
from samyama.errors import Rejected

__all__ = [
    "GroupLog",
    "Log",
    "LogFiles",
    "Segment",
    "TornTail",
    "read_header",
    "read_log",
    "reject_newer_release",
    "segment_files",
]

HEADER_BYTES = 512
_NAME = re.compile(r"([0-9a-f]{16})\.wal")


class TornTail(msgspec.Struct, frozen=True):
    """An incomplete write at the end of the log. It was never acknowledged, so nothing is lost."""

    file: str
    offset: int
    bytes: int


@dataclass(slots=True)
class GroupLog:
    """The log of one Raft group, and so of one database."""

    state: Checkpoint
    #: The entries that are not purged.
    entries: list[Entry] = field(default_factory=list)
    #: The entries below this index are in missing segments. They must be purged by the end of the log.
    missing_until: int = 0
    #: The number of the segment with which the known entries begin.
    begins_in: int = 0

    def is_complete(self) -> bool:
        """Return whether no required entry is in a missing segment."""
        return self.missing_until <= _next_index(self.state.purged)


@dataclass(slots=True)
class Segment:
    """One file of the log."""

    file: Path
    number: int
    owner: bytes
    began_with: Checkpoint
    bytes: int
    #: The offset at which the last record that was read ends.
    end: int = HEADER_BYTES
    sealed: bool = False
    records: list[Record] = field(default_factory=list)


@dataclass(slots=True)
class Log:
    """The content of a log directory. If a record or a header is corrupt, this holds everything before it.

    All Raft groups of a node share its log.
    """

    directory: Path
    segments: list[Segment] = field(default_factory=list)
    groups: dict[int, GroupLog] = field(default_factory=dict)
    torn_tail: TornTail | None = None
    corruption: Corruption | None = None

    @property
    def records(self) -> Iterator[Record]:
        """Yield all records in order."""
        for segment in self.segments:
            yield from segment.records


def read_log(
    directory: Path,
    *,
    owner: bytes | None = None,
    progress: Callable[[int, int], None] | None = None,
) -> Log:
    """Read the directory ``log/`` of a node.

    Args:
        directory: The directory that contains the segments.
        owner: The cluster and node that the log must belong to. None accepts the oldest segment's owner.
        progress: Called with the number of bytes read so far and the total.

    Does not raise on corruption: the result describes it, and holds everything that was
    read before it.

    Raises:
        Rejected: a newer release wrote the data directory, or the log is in RocksDB.
    """
    if is_rocksdb(Path(directory)):
        raise Rejected(f"{directory} is in RocksDB: read it with `samyama log`")
    reject_newer_release(Path(directory))
    return _LogReader(Path(directory), owner, progress).read()


def reject_newer_release(directory: Path) -> None:
    """Raise ``Rejected`` if a newer release wrote the directory ``log/``, which would otherwise seem corrupt."""
    with suppress(Corruption):
        read_version(directory.resolve().parent)


class LogFiles(NamedTuple):
    """A log in segment files, which may be a copy of one in RocksDB."""

    directory: Path
    #: Why a copy may lack records of the original.
    corruption: Corruption | None = None

    def read(
        self, *, owner: bytes | None = None, progress: Callable[[int, int], None] | None = None
    ) -> Log:
        """See :func:`read_log`."""
        log = read_log(self.directory, owner=owner, progress=progress)
        log.corruption = self.corruption or log.corruption
        return log


def segment_files(directory: Path) -> list[tuple[int, Path]]:
    """Return the segments in the directory ``log/`` with their numbers, oldest first."""
    named = ((_NAME.fullmatch(file.name), file) for file in directory.iterdir())
    return sorted((int(found[1], 16), file) for found, file in named if found)


def read_header(file: Path, number: int, data: bytes, owner: bytes | None) -> Segment:
    """Read the header of a segment. ``owner`` None accepts any cluster and node. Raises: Corruption."""
    if len(data) < HEADER_BYTES:
        raise Corruption(file, len(data), "the file is shorter than a header")
    if data[:8] != b"SAMYAWAL":
        raise Corruption(file, 0, "bad magic number for a log segment")
    stored = int.from_bytes(data[HEADER_BYTES - 4 : HEADER_BYTES], "little")
    if crc32c(data[: HEADER_BYTES - 4]) != stored:
        raise Corruption(file, HEADER_BYTES - 4, "header checksum mismatch")
    cursor = Cursor(data[8 : HEADER_BYTES - 4], file, 8)
    version = int.from_bytes(cursor.take(2), "little")
    if version != 1:
        raise Corruption(file, 8, f"format version {version}; this program reads 1")
    if (stored_number := cursor.u64()) != number:
        raise Corruption(
            file,
            10,
            f"it was renamed: its first sequence number is {stored_number}, the name says {number}",
        )
    found = cursor.take(24)
    if owner not in (None, found):
        raise Corruption(file, 18, "it belongs to another cluster or node")
    return Segment(file, number, found, read_checkpoint(cursor), len(data))


class _LogReader:
    def __init__(
        self, directory: Path, owner: bytes | None, progress: Callable[[int, int], None] | None
    ) -> None:
        self.log = Log(directory)
        self.owner, self.progress = owner, progress
        self.sequence = 0
        #: For each segment that follows a gap, by number: the error to raise if data in the gap is needed.
        self.gaps: dict[int, Corruption] = {}
        self.before_gap: dict[int, GroupLog] = {}

    def read(self) -> Log:
        log = self.log
        # A running node advances the marker after the segments.
        synced, files = read_synced(log.directory), segment_files(log.directory)
        total, done = sum(file.stat().st_size for _, file in files), 0
        try:
            for position, (number, file) in enumerate(files):
                data = file.read_bytes()
                self._read_segment(file, number, data)
                if position == len(files) - 1:
                    log.torn_tail = self._check_tail(log.segments[-1], data)
                done += len(data)
                if self.progress is not None:
                    self.progress(done, total)
            self._check()
            if log.segments and self.sequence < synced:
                message = f"it ends before record {self.sequence}, but {synced} records were synced"
                raise Corruption(log.segments[-1].file, log.segments[-1].end, message)
        except Corruption as corruption:
            log.corruption = corruption
        return log

    def _read_segment(self, file: Path, number: int, data: bytes) -> None:
        log = self.log
        segment = read_header(file, number, data, self.owner)
        if log.segments and not (last := log.segments[-1]).sealed:
            message = f"record {self.sequence} cannot be read, and later segments exist"
            raise Corruption(last.file, last.end, message)
        self.owner = segment.owner
        if not log.segments or number != self.sequence:
            self.gaps[number] = self._describe_gap(segment)
            # A group whose state does not follow was deleted in the meantime.
            self.before_gap, log.groups = log.groups, {}
            log.groups[SYSTEM] = _bridge_gap(
                self.before_gap.pop(SYSTEM, None), segment.began_with, number
            )
            self.sequence = number
        elif segment.began_with != log.groups[SYSTEM].state:
            raise Corruption(file, 0, "its header disagrees with the segments before it")
        log.segments.append(segment)
        self._read_records(segment, data)

    def _read_records(self, segment: Segment, data: bytes) -> None:
        seed = _seed(segment)
        at = HEADER_BYTES
        while True:
            header = read_record_header(data, at, seed)
            if header is None or header.sequence != self.sequence:
                break
            record = read_record(data, at, header, seed, str(segment.file), segment.number)
            if record is None:
                break
            if segment.sealed:
                raise Corruption(segment.file, at, "found records after the seal")
            self._apply_record(segment, record)
            segment.records.append(record)
            at += header.extent
            self.sequence += 1
            segment.end, segment.sealed = at, record.kind is Kind.seal

    def _apply_record(self, segment: Segment, record: Record) -> None:
        groups = self.log.groups
        group = groups.get(record.group)
        if record.kind is Kind.drop_group:
            groups.pop(record.group, None)
            return
        if isinstance(record.value, State):
            recorded = record.value.checkpoint
            if group is None and segment.number in self.gaps:
                group = _bridge_gap(
                    self.before_gap.pop(record.group, None), recorded, segment.number
                )
            elif group is None or group.state != recorded:
                message = (
                    f"the state of Raft group {record.group} disagrees with the segments before it"
                )
                raise Corruption(segment.file, record.offset, message)
        elif group is None:
            group = GroupLog(Checkpoint())
        groups[record.group] = group
        try:
            _append(group, record)
        except ValueError as error:
            raise Corruption(segment.file, record.offset, str(error)) from None

    def _check_tail(self, segment: Segment, data: bytes) -> TornTail | None:
        """Classify what follows the last good record: return None for zeros, or a torn tail. Raises: Corruption."""
        at, expected = segment.end, self.sequence
        rest = data[at:].rstrip(b"\0")
        if not rest:
            return None
        torn_tail = TornTail(str(segment.file), at, len(rest))
        seed = _seed(segment)
        for distance in range(8, len(rest) - RECORD_HEADER_BYTES + 1, 8):
            later = read_record_header(data, at + distance, seed)
            if later is not None and later.batch_first > expected:
                raise Corruption(
                    segment.file,
                    at,
                    f"record {expected} cannot be read, but record {later.sequence} of a later flush follows "
                    f"{distance} bytes after it",
                )
        header = read_record_header(data, at, seed)
        if header is None:
            if not any(data[at : at + RECORD_HEADER_BYTES]):
                return torn_tail
            extent = RECORD_HEADER_BYTES + 8
        else:
            self._reject_header(segment, header)
            extent = header.extent
        end_is_missing = len(rest) < extent or len(data) - at < extent
        if end_is_missing or _has_empty_block(data, at, extent):
            return torn_tail
        raise Corruption(
            segment.file,
            at,
            f"record {expected} has the wrong checksum and is not a torn write",
        )

    def _reject_header(self, segment: Segment, header: RecordHeader) -> None:
        at, expected = segment.end, self.sequence
        if header.sequence != expected:
            raise Corruption(
                segment.file, at, f"found record {header.sequence}, expected {expected}"
            )
        if header.version != 1:
            raise Corruption(
                segment.file,
                at,
                f"record {expected} has format version {header.version}: a newer release wrote it",
            )

    def _describe_gap(self, following: Segment) -> Corruption:
        """Return the error to raise if data is needed from the gap before a segment."""
        if not self.log.segments:
            message = f"the log begins with record {following.number}, and the segments before it are missing"
            return Corruption(following.file, 0, message)
        last = self.log.segments[-1]
        message = (
            f"the segment that begins with record {self.sequence} is missing; the next one begins "
            f"with {following.number}"
        )
        return Corruption(last.file, last.end, message)

    def _check(self) -> None:
        log = self.log
        if not log.segments:
            return
        newest = log.segments[-1]
        for group in log.groups.values():
            if not group.is_complete():
                raise self.gaps[group.begins_in]
        for number, group in log.groups.items():
            try:
                _check_group(group)
            except ValueError as error:
                raise Corruption(newest.file, newest.end, f"Raft group {number}: {error}") from None


def _next_index(id: LogId | None) -> int:
    """Return the index that follows an entry, or 0 for none."""
    return 0 if id is None else id.index + 1


def _truncate(group: GroupLog, keep: LogId | None) -> None:
    group.missing_until = min(group.missing_until, _next_index(keep))
    while group.entries and group.entries[-1].id.index >= _next_index(keep):
        group.entries.pop()


def _bridge_gap(before: GroupLog | None, state: Checkpoint, segment: int) -> GroupLog:
    """Return the log of a group that has ``state`` after missing segments.

    If its last entry was read before them, all earlier ones are valid too. Otherwise they are no longer needed.
    """
    if before is not None and _next_index(before.state.purged) <= _next_index(state.purged):
        _truncate(before, state.last)
        if before.entries and before.entries[-1].id == state.last:
            before.state = state
            before.entries = [e for e in before.entries if e.id.index >= _next_index(state.purged)]
            return before
    return GroupLog(state, missing_until=_next_index(state.last), begins_in=segment)


def _append(group: GroupLog, record: Record) -> None:
    """Add a record to the log of its group. Raises: ValueError: it cannot follow the ones before it."""
    state, value = group.state, record.value
    match record.kind, value:
        case Kind.entry, Entry():
            expected = None if state.last is None else state.last.index + 1
            if expected not in (None, value.id.index):
                raise ValueError(f"found entry {value.id.index}, expected {expected}")
            term = value.id.leader.term
            if term and (state.vote is None or state.vote.leader < value.id.leader):
                raise ValueError(f"an entry of term {term} precedes a vote of that term")
            group.entries.append(value)
        case Kind.vote, Vote():
            if state.vote is not None and state.vote > value:
                raise ValueError("the vote moves backwards")
        case Kind.truncation, (LogId() | None) as keep:
            _truncate(group, keep)
        case Kind.purge, LogId():
            del group.entries[: bisect_right(group.entries, value.index, key=lambda e: e.id.index)]
        case Kind.state, State(is_repeated=True):
            group.entries.clear()
            group.missing_until = 0
    group.state = state.after(record)


def _check_group(group: GroupLog) -> None:
    """Check that a group's log is complete. Raises: ValueError."""
    state = group.state
    if state.purged and group.entries and group.entries[0].id.index != state.purged.index + 1:
        raise ValueError(
            f"entries begin with {group.entries[0].id.index} and are purged up to "
            f"{state.purged.index}: some are missing"
        )
    last = group.entries[-1].id if group.entries else state.purged
    if last != state.last:
        raise ValueError(f"the last entry, {state.last}, is missing from the log")
    if state.committed is not None:
        _check_committed(group, state.committed)


def _check_committed(group: GroupLog, committed: LogId) -> None:
    last, entries = group.state.last, group.entries
    if last is None or last.index < committed.index:
        end = "nothing" if last is None else str(last.index)
        raise ValueError(
            f"entry {committed.index} is marked as committed, and the log ends with {end}"
        )
    position = committed.index - entries[0].id.index if entries else -1
    if 0 <= position < len(entries) and entries[position].id != committed:
        raise ValueError(
            f"entry {committed.index} is marked as committed with term {committed.leader.term}, but the "
            f"stored entry has term {entries[position].id.leader.term}"
        )


def _seed(segment: Segment) -> int:
    return crc32c(segment.owner + segment.number.to_bytes(8, "little"))


def _has_empty_block(data: bytes, at: int, extent: int) -> bool:
    end = min(at + extent, len(data))
    while at < end:
        block_end = min((at // BLOCK_BYTES + 1) * BLOCK_BYTES, end)
        if not any(data[at:block_end]):
            return True
        at = block_end
    return False
