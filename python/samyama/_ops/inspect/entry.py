"""Reads what a log entry contains: a membership, or transactions with their effects and keys, whole or in part.

``docs/format/entry.md`` describes the format.
"""

import struct
from pathlib import Path

import msgspec

from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.effects import Effect, read_effect
from samyama._ops.inspect.keys import Keyed, read_keyed
from samyama._ops.inspect.records import Leader

__all__ = [
    "Header",
    "Member",
    "Membership",
    "Epoch",
    "Proposal",
    "Transaction",
    "read_body",
    "read_membership",
    "read_proposal",
]

HEADER_BYTES, CRC_BYTES, VERSION = 56, 4, 5


class Epoch(msgspec.Struct, frozen=True):
    """Identifies the epoch in which an entry was computed: the leader, and the log index at which its writer opened."""

    leader: Leader
    opened_at: int


class Header(msgspec.Struct, frozen=True):
    """What all parts of an entry have in common.

    Attributes: first (number of the first transaction), count (of transactions), has_keys (whether
    any has keys), parts (number of proposals that carry the entry).
    """

    epoch: Epoch
    first: int
    count: int
    has_keys: bool
    parts: int

    @property
    def last(self) -> int:
        return self.first + self.count - 1


class Transaction(msgspec.Struct, frozen=True):
    number: int
    effects: tuple[Effect, ...]
    keyed: Keyed | None = None
    #: Microseconds since 1970, and the fingerprint after it, as the leader has recorded them.
    commit_us: int = 0
    fingerprint: int = 0


class Proposal(msgspec.Struct, frozen=True):
    """A whole entry, or one part of it, numbered from 0. ``body`` is what :func:`read_body` reads, or a piece of it."""

    header: Header
    part: int
    body: bytes

    @property
    def is_whole(self) -> bool:
        return self.header.parts == 1


class Member(msgspec.Struct, frozen=True):
    """A member of the cluster.

    ``incarnation`` identifies its data directory, or is 0 for an initial member until the first membership change.
    """

    id: int
    incarnation: int
    peer: str
    bolt: str
    http: str


class Membership(msgspec.Struct, frozen=True):
    """The members of a cluster. ``voters`` has one set of ids, or two during joint consensus."""

    voters: tuple[tuple[int, ...], ...]
    members: tuple[Member, ...]


def read_proposal(payload: bytes, file: Path | str = "", offset: int = 0) -> Proposal:
    """Read and check a proposal, without its transactions, which :func:`read_body` reads. Raises: Corruption."""
    if len(payload) < HEADER_BYTES + CRC_BYTES or payload[:4] != b"SMYE":
        raise Corruption(file, offset, "bad magic number for a proposal")
    if payload[4] != VERSION:
        what = f"unsupported proposal version {payload[4]} (expected {VERSION})"
        raise Corruption(file, offset + 4, what)
    if crc32c(payload[:-CRC_BYTES]) != int.from_bytes(payload[-CRC_BYTES:], "little"):
        raise Corruption(file, offset, "proposal checksum mismatch")
    cursor = Cursor(payload[:-CRC_BYTES], file, offset)
    cursor.take(5)
    has_keys = bool(cursor.u8() & 1)
    cursor.take(2)
    epoch = Epoch(Leader(cursor.u64(), cursor.u64()), cursor.u64())
    first, count, length, part, parts = struct.unpack("<Q4I", cursor.take(24))
    if length != cursor.left or count == 0:
        raise cursor.corruption("invalid proposal length or count")
    if part >= parts:
        raise cursor.corruption(f"part {part} of an entry of {parts} parts")
    return Proposal(Header(epoch, first, count, has_keys, parts), part, cursor.take(length))


def read_body(
    header: Header, body: bytes, file: Path | str = "", offset: int = 0
) -> tuple[Transaction, ...]:
    """Read an entry's transactions from its body, or from the joined bodies of its parts. Raises: Corruption."""
    cursor = Cursor(body, file, offset)
    transactions = tuple(_read_transaction(cursor, header.first + n) for n in range(header.count))
    cursor.expect_end("the last transaction")
    if not header.has_keys and any(transaction.keyed for transaction in transactions):
        raise cursor.corruption("a transaction has keys, but its entry declares none")
    return transactions


def _read_transaction(cursor: Cursor, number: int) -> Transaction:
    count, length, keys_bytes, description_bytes = (cursor.u32() for _ in range(4))
    keyed = read_keyed(cursor.slice(keys_bytes)) if keys_bytes else None
    inner = cursor.slice(length)
    effects = tuple(read_effect(inner) for _ in range(count))
    inner.expect_end(f"the effects of transaction {number}")
    description = cursor.slice(description_bytes)
    commit_us, fingerprint = description.uint(), int.from_bytes(description.take(16), "little")
    return Transaction(number, effects, keyed, commit_us, fingerprint)


def read_membership(payload: bytes, file: Path | str = "", offset: int = 0) -> Membership:
    """Read the members of a cluster. Raises: Corruption."""
    cursor = Cursor(payload, file, offset)
    if (version := cursor.u8()) != 2:
        raise cursor.corruption(f"unsupported membership version {version} (expected 2)")
    voters = tuple(tuple(cursor.u64() for _ in range(cursor.u32())) for _ in range(cursor.u32()))
    members = tuple(
        Member(cursor.u64(), cursor.u64(), cursor.text32(), cursor.text32(), cursor.text32())
        for _ in range(cursor.u32())
    )
    return Membership(voters, members)
