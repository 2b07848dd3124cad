"""Writes the files of a data directory, in the formats of ``docs/format``. Each file is synced."""

from __future__ import annotations

import os
import shutil
import struct
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import BinaryIO

from samyama._base.directory import create_private, make_private_directory
from samyama._ops.inspect import Entry, Identity, Kind, Leader, LogId, crc32c
from samyama._ops.inspect.entry import VERSION as ENTRY_VERSION
from samyama._ops.inspect.entry import Member
from samyama._ops.inspect.identity import IDENTITY_VERSION
from samyama._ops.inspect.log import HEADER_BYTES
from samyama._ops.inspect.records import ALIGN_BYTES, HEAD_BYTES, PADDING, VERSION

__all__ = [
    "copy_snapshot",
    "group_records",
    "proposal",
    "sole_voter",
    "write_identity",
    "write_log",
    "write_replicas",
]

#: A record before it has its place in a segment: its Raft group, its kind and its payload.
Unplaced = tuple[int, Kind, bytes]


def _with_checksum(content: bytes) -> bytes:
    return content + struct.pack("<I", crc32c(content))


def _log_id(id: LogId) -> bytes:
    return struct.pack("<3Q", id.leader.term, id.leader.node, id.index)


def _sync(file: BinaryIO) -> None:
    file.flush()
    os.fsync(file.fileno())


def write_identity(directory: Path, identity: Identity) -> None:
    """Write the file ``IDENTITY``."""
    fields = (
        IDENTITY_VERSION,
        identity.cluster,
        identity.node,
        identity.incarnation,
        identity.initial_member,
    )
    with create_private(directory / "IDENTITY") as file:
        file.write(_with_checksum(b"SAMYNODE" + struct.pack("<H16sQQ?", *fields)))
        _sync(file)


def write_replicas(directory: Path, last_group: int, groups: Iterable[int]) -> None:
    """Write the file ``REPLICAS`` of a node that is a member of ``groups``."""
    records = [struct.pack("<IB?", group, 1, False) for group in sorted(groups)]
    content = struct.pack("<HII", 2, last_group, len(records)) + b"".join(records)
    with create_private(directory / "REPLICAS") as file:
        file.write(_with_checksum(b"SAMYREPL" + content))
        _sync(file)


def copy_snapshot(source: Path, directory: Path, cluster: bytes) -> None:
    """Copy a snapshot into ``directory``, changing its cluster id to ``cluster``."""
    make_private_directory(directory)
    with source.open("rb") as old, create_private(directory / source.name) as new:
        magic, length, _ = struct.unpack("<8sII", old.read(16))
        head = old.read(length)
        head = head[:1] + cluster + head[1 + len(cluster) :]
        new.write(struct.pack("<8sII", magic, length, crc32c(head)) + head)
        shutil.copyfileobj(old, new)
        _sync(new)


def sole_voter(member: Member) -> bytes:
    """Return the payload of a membership entry in which ``member`` is the only member."""
    addresses = (address.encode() for address in (member.peer, member.bolt, member.http))
    voters = struct.pack("<BIIQ", 2, 1, 1, member.id)
    members = struct.pack("<IQQ", 1, member.id, member.incarnation)
    return (
        voters
        + members
        + b"".join(struct.pack("<I", len(encoded)) + encoded for encoded in addresses)
    )


def proposal(id: LogId, number: int, effects: list[bytes], description: bytes) -> bytes:
    """Return the payload of the entry ``id``, with one transaction."""
    lengths = struct.pack("<4I", len(effects), sum(map(len, effects)), 0, len(description))
    body = lengths + b"".join(effects) + description
    fields = (
        ENTRY_VERSION,
        id.leader.term,
        id.leader.node,
        id.index - 1,
        number,
        1,
        len(body),
        0,
        1,
    )
    return _with_checksum(b"SMYE" + struct.pack("<B3x4Q4I", *fields) + body)


def group_records(
    group: int, vote: Leader, purged: LogId | None, entries: list[Entry]
) -> Iterator[Unplaced]:
    """Yield the records of a group whose entries are all committed."""
    yield group, Kind.vote, struct.pack("<2Q?", vote.term, vote.node, False)
    if purged is not None:
        yield group, Kind.purge, _log_id(purged)
    for entry in entries:
        yield group, Kind.entry, _log_id(entry.id) + bytes([entry.kind]) + entry.payload
    if entries:
        yield group, Kind.commit, _log_id(entries[-1].id)


def write_log(directory: Path, owner: bytes, records: Iterable[Unplaced]) -> None:
    """Write a log of one sealed segment. Nothing is appended to such a segment, so its records need no mask."""
    make_private_directory(directory)
    seed = crc32c(owner + bytes(8))
    header = b"SAMYAWAL" + struct.pack("<HQ", 1, 0) + owner
    with create_private(directory / f"{0:016x}.wal") as file:
        file.write(_with_checksum(header.ljust(HEADER_BYTES - 4, b"\0")))
        for sequence, (group, kind, payload) in enumerate((*records, (0, Kind.seal, b""))):
            fields = (crc32c(payload, seed), len(payload), kind, VERSION, group, 0, sequence)
            head = struct.pack("<IIBBxxIIQ", *fields)
            padding = bytes([PADDING]) * (ALIGN_BYTES - (HEAD_BYTES + len(payload)) % ALIGN_BYTES)
            file.write(struct.pack("<I", crc32c(head, seed)) + head + payload + padding)
        _sync(file)
