"""Reads single records of the log. ``docs/format/wal.md`` describes them."""

import struct
from enum import IntEnum

import msgspec

from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.cursor import Cursor

__all__ = [
    "BLOCK_BYTES",
    "Checkpoint",
    "RECORD_HEADER_BYTES",
    "SYSTEM",
    "Entry",
    "EntryKind",
    "RecordHeader",
    "Kind",
    "Leader",
    "LogId",
    "Record",
    "State",
    "Vote",
    "read_checkpoint",
    "read_record_header",
    "read_log_id",
    "read_optional_id",
    "read_record",
]

RECORD_HEADER_BYTES, ALIGN_BYTES, BLOCK_BYTES = 32, 8, 512
PADDING = 0xA5
VERSION = 1
#: The Raft group of the database ``system``.
SYSTEM = 0


class Kind(IntEnum):
    entry = 1
    vote = 2
    truncation = 3
    purge = 4
    commit = 5
    seal = 6
    state = 7
    drop_group = 8


class EntryKind(IntEnum):
    blank = 0
    proposal = 1
    membership = 2


_KINDS = set(Kind)


class Leader(msgspec.Struct, frozen=True, order=True):
    """A term and the node that led in it. Ordered by term, then by node."""

    term: int
    node: int


class LogId(msgspec.Struct, frozen=True, order=True):
    """The index of an entry, and the leader that appended it."""

    leader: Leader
    index: int

    def __str__(self) -> str:
        return f"{self.index} (term {self.leader.term}, node {self.leader.node})"


class Vote(msgspec.Struct, frozen=True, order=True):
    """The candidate that a node voted for. ``committed`` is true if that candidate is known to have won."""

    leader: Leader
    committed: bool


class Entry(msgspec.Struct, frozen=True):
    id: LogId
    kind: EntryKind
    payload: bytes


class RecordHeader(msgspec.Struct, frozen=True):
    """The first 32 bytes of a record, with a verified checksum."""

    body_crc: int
    length: int
    kind: int
    version: int
    mask: int
    group: int
    back: int
    sequence: int

    @property
    def extent(self) -> int:
        """The size of the whole record in bytes."""
        return (RECORD_HEADER_BYTES + self.length) // ALIGN_BYTES * ALIGN_BYTES + ALIGN_BYTES

    @property
    def batch_first(self) -> int:
        """The number of the first record that was flushed together with this one."""
        return max(self.sequence - self.back, 0)


class Checkpoint(msgspec.Struct, frozen=True):
    """The state of a group's log besides its entries, after some record."""

    vote: Vote | None = None
    purged: LogId | None = None
    committed: LogId | None = None
    #: The last entry, or ``purged`` if the log was purged beyond its last entry.
    last: LogId | None = None

    def after(self, record: Record) -> Checkpoint:
        value, last = record.value, self.last
        match record.kind, value:
            case Kind.entry, Entry():
                return msgspec.structs.replace(self, last=value.id)
            case Kind.vote, Vote():
                return msgspec.structs.replace(self, vote=value)
            case Kind.commit, LogId():
                return msgspec.structs.replace(self, committed=value)
            case Kind.purge, LogId():
                is_past_end = last is None or last.index < value.index
                return msgspec.structs.replace(
                    self, purged=value, last=value if is_past_end else last
                )
            case Kind.truncation, (LogId() | None) as keep:
                shorter = last is not None and (keep is None or keep.index < last.index)
                return msgspec.structs.replace(self, last=keep if shorter else last)
            case Kind.state, State(checkpoint=declared):
                # The rewritten entries follow.
                last = declared.purged if value.is_repeated else declared.last
                return msgspec.structs.replace(declared, last=last)
        return self


class State(msgspec.Struct, frozen=True):
    """The state of a group at the beginning of a segment."""

    checkpoint: Checkpoint
    #: Whether the group's remaining entries are rewritten after this record.
    is_repeated: bool


class Record(msgspec.Struct, frozen=True):
    """One record. ``value`` is None for a seal, a dropped group, and a truncation that removes all entries."""

    segment: int
    offset: int
    extent: int
    sequence: int
    batch_first: int
    #: The record's Raft group. A seal applies to all groups.
    group: int
    kind: Kind
    value: Value


#: A record's payload, which depends on its kind.
Value = Entry | Vote | LogId | State | None


def read_record_header(data: bytes, at: int, seed: int) -> RecordHeader | None:
    """Read a record header. Returns None if its checksum is wrong."""
    raw = data[at : at + RECORD_HEADER_BYTES]
    if len(raw) < RECORD_HEADER_BYTES or not any(raw):
        return None
    if crc32c(raw[4:], seed) != int.from_bytes(raw[:4], "little"):
        return None
    return RecordHeader(*struct.unpack("<4x2I3Bx2IQ", raw))


def read_record(
    data: bytes, at: int, header: RecordHeader, seed: int, file: str, segment: int
) -> Record | None:
    """Read the rest of a record after its header. Returns None if payload, padding, kind or version is wrong."""
    start = at + RECORD_HEADER_BYTES
    payload, padding = (
        data[start : start + header.length],
        data[start + header.length : at + header.extent],
    )
    if (
        len(payload) < header.length
        or len(padding) < header.extent - RECORD_HEADER_BYTES - header.length
    ):
        return None
    if padding.strip(bytes([PADDING])) or header.version != VERSION or header.kind not in _KINDS:
        return None
    if crc32c(payload, seed) != header.body_crc:
        return None
    if header.mask:
        payload = payload.translate(bytes(byte ^ header.mask for byte in range(256)))
    kind = Kind(header.kind)
    value = _read_value(kind, Cursor(payload, file, start))
    return Record(
        segment, at, header.extent, header.sequence, header.batch_first, header.group, kind, value
    )


def _read_value(kind: Kind, cursor: Cursor) -> Value:
    match kind:
        case Kind.entry:
            id, entry_kind = read_log_id(cursor), cursor.variant(list(EntryKind), "kind of entry")
            return Entry(id, entry_kind, cursor.take(cursor.left))
        case Kind.vote:
            return Vote(read_leader(cursor), cursor.u8() != 0)
        case Kind.purge | Kind.commit:
            return read_log_id(cursor)
        case Kind.truncation:
            return read_log_id(cursor) if cursor.left else None
        case Kind.state:
            is_repeated = cursor.u8() != 0
            return State(read_checkpoint(cursor), is_repeated)
        case Kind.seal | Kind.drop_group:
            return None


def read_leader(cursor: Cursor) -> Leader:
    return Leader(cursor.u64(), cursor.u64())


def read_log_id(cursor: Cursor) -> LogId:
    return LogId(read_leader(cursor), cursor.u64())


def read_optional_id(cursor: Cursor) -> LogId | None:
    return read_log_id(cursor) if cursor.u8() == 1 else None


def read_checkpoint(cursor: Cursor) -> Checkpoint:
    vote = Vote(read_leader(cursor), cursor.u8() == 1) if cursor.u8() == 1 else None
    return Checkpoint(vote, *(read_optional_id(cursor) for _ in range(3)))
