"""Reads every record with valid checksums from a corrupt log, including those after the corruption."""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from samyama._ops.inspect import Corruption, Entry, EntryKind, Kind, LogId, Record, Vote, crc32c
from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.identity import read_synced
from samyama._ops.inspect.log import HEADER_BYTES, read_header, segment_files
from samyama._ops.inspect.records import (
    ALIGN_BYTES,
    SYSTEM,
    Checkpoint,
    State,
    read_log_id,
    read_record,
    read_record_header,
)

__all__ = ["GroupRecords", "scan_log", "scan_quarantined"]

#: Bytes 12 to 15 of a record header: its kind, the version, the mask, and zero.
_HEADER_PATTERN = re.compile(rb"(?=[\x01-\x08]\x01.\x00)", re.DOTALL)
_HEADER_PATTERN_OFFSET = 12


@dataclass(slots=True)
class GroupRecords:
    """The state of one Raft group, reconstructed from the readable records."""

    #: Entries keyed by their predecessor's id, or None for the first in the log. Purged entries are included.
    following: dict[LogId | None, Entry] = field(default_factory=dict)
    #: The last entry according to the records read so far.
    last: LogId | None = None
    #: False if records are missing that may have changed ``last``.
    is_last_certain: bool = True
    committed: LogId | None = None
    purged: LogId | None = None
    term: int = 0

    def entries_after(self, base: LogId | None) -> list[Entry]:
        """Return the entries that certainly follow ``base`` without a gap. None means the start of the log."""
        expected, entries = (0 if base is None else base.index + 1), []
        entry = self.following.get(base) or self.following.get(None)
        while entry is not None and entry.id.index == expected:
            entries.append(entry)
            entry, expected = self.following.get(entry.id), expected + 1
        return entries

    def record_state(self, state: Checkpoint) -> None:
        self._end_with(state.last)
        self.committed = state.committed
        self.term = max(self.term, state.vote.leader.term if state.vote else 0)

    def _end_with(self, last: LogId | None) -> None:
        self.following.pop(last, None)
        self.last, self.is_last_certain = last, True

    def apply(self, record: Record) -> None:
        match record.kind, record.value:
            case Kind.entry, Entry(id=id) as entry:
                # One leader never has two entries with the same index, whatever records are missing.
                if id.index == 0:
                    self.following[None] = entry
                elif self.is_last_certain or self.last == LogId(id.leader, id.index - 1):
                    self.following[self.last] = entry
                elif self.purged is not None and id.index == self.purged.index + 1:
                    # What a snapshot covers is committed, so no missing record has replaced it.
                    self.following[self.purged] = entry
                self.last, self.is_last_certain = id, True
                self.term = max(self.term, id.leader.term)
            case Kind.vote, Vote(leader=leader):
                self.term = max(self.term, leader.term)
            case Kind.truncation, (LogId() | None) as keep:
                self._end_with(keep)
            case Kind.purge, LogId() as id:
                self.purged = id
                if self.last is None or self.last.index < id.index:
                    self.last = id
            case Kind.commit, LogId() as id:
                self.committed = id
            case Kind.state, State(checkpoint=state, is_repeated=is_repeated):
                self.record_state(state)
                self.last = state.purged if is_repeated else state.last

    @property
    def index_max(self) -> int:
        """The highest index that the group is known to have had, or -1."""
        return max((id.index for id in (self.last, self.committed) if id is not None), default=-1)


def scan_log(
    directory: Path,
    owner: bytes,
    progress: Callable[[int, int], None],
    *,
    is_corrupt: bool,
    is_end_lost: bool,
) -> dict[int, GroupRecords]:
    """Read the directory ``log/``, and return each group's records.

    Args:
        owner: The cluster id and the node id, which seed the checksums.
        progress: Called with the number of segments read so far, and the total.
        is_corrupt: Whether an unreadable end of the log may have been acknowledged.
        is_end_lost: Whether the segments are an incomplete copy.
    """
    scan, files = _Scan(owner), segment_files(directory)
    for done, (number, file) in enumerate(files, 1):
        scan.read_segment(file, number)
        progress(done, len(files))
    is_end_lost |= scan.next_sequence < read_synced(directory)
    if is_end_lost or (is_corrupt and not scan.is_end_readable):
        scan.skip_records()
    return scan.groups


def scan_quarantined(file: Path) -> GroupRecords:
    """Read the file ``entries`` of a discarded replica. It ends at the first entry that was unreadable."""
    records, cursor = GroupRecords(is_last_certain=False), Cursor(file.read_bytes(), file)
    with suppress(Corruption):
        while cursor.left:
            block = cursor.block("an entry")
            id, kind = read_log_id(block), block.variant(list(EntryKind), "kind of entry")
            records.following[records.last] = Entry(id, kind, block.take(block.u32()))
            records.last = id
    return records


@dataclass(slots=True)
class _Scan:
    owner: bytes
    groups: dict[int, GroupRecords] = field(default_factory=lambda: {SYSTEM: GroupRecords()})
    is_end_readable: bool = True
    #: The expected sequence number of the next record.
    next_sequence: int = 0

    def skip_records(self) -> None:
        for group in self.groups.values():
            group.is_last_certain = False

    def read_segment(self, file: Path, number: int) -> None:
        data, end, is_intact, seen = file.read_bytes(), 0, True, {SYSTEM}
        if number != self.next_sequence:
            self.skip_records()
        self.next_sequence, is_sealed = number, False
        # The records can be read without the header.
        with suppress(Corruption):
            self.groups[SYSTEM].record_state(read_header(file, number, data, self.owner).began_with)
            end = HEADER_BYTES
        for record in _records(data, crc32c(self.owner + number.to_bytes(8, "little")), number):
            if record.sequence < self.next_sequence:
                continue
            if record.sequence > self.next_sequence:
                self.skip_records()
                is_intact = False
            self.next_sequence, end = record.sequence + 1, record.offset + record.extent
            is_sealed = record.kind is Kind.seal
            # A segment begins with the state of every group that exists.
            is_new = is_intact and record.group not in seen and record.kind is not Kind.state
            if is_new or record.kind is Kind.drop_group:
                self.groups[record.group] = GroupRecords()
            seen.add(record.group)
            self.groups.setdefault(record.group, GroupRecords(is_last_certain=False)).apply(record)
            if is_intact and is_sealed:
                self.groups = {
                    group: records for group, records in self.groups.items() if group in seen
                }
        # A sealed segment may have had a successor that is lost.
        self.is_end_readable = not is_sealed and end > 0 and len(data.rstrip(b"\0")) <= end


def _records(data: bytes, seed: int, segment: int) -> Iterator[Record]:
    """Yield the records of a segment that have valid checksums."""
    at = HEADER_BYTES
    while (found := _HEADER_PATTERN.search(data, at + _HEADER_PATTERN_OFFSET)) is not None:
        at = found.start() - _HEADER_PATTERN_OFFSET
        header = None if at % ALIGN_BYTES else read_record_header(data, at, seed)
        if header is not None and (record := read_record(data, at, header, seed, "", segment)):
            yield record
        at += 1 if header is None else header.extent
