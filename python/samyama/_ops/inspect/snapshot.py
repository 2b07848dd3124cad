"""Reads snapshot files as a stream, without holding the whole file in memory.

``docs/format`` describes them in ``snapshot_file.md``, ``snapshot_state.md`` and
``snapshot_content.md``.
"""

import re
import struct
from array import array
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Self

import msgspec

from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.effects import (
    CreateConstraint,
    CreateIndex,
    CreateNode,
    CreateRelationship,
    CreateToken,
    Effect,
    read_properties,
)
from samyama._ops.inspect.entry import Epoch, Header, Membership, read_membership
from samyama._ops.inspect.fingerprint import MODULUS
from samyama._ops.inspect.graph import Graph, Inconsistent, node_facts, relationship_facts
from samyama._ops.inspect.keys import KeyTable, read_key_table
from samyama._ops.inspect.parts import Parts
from samyama._ops.inspect.records import Leader, LogId, read_optional_id
from samyama._ops.inspect.schema import read_constraint, read_index

__all__ = [
    "Content",
    "GraphFile",
    "GraphHeader",
    "Range",
    "Snapshot",
    "SnapshotHeader",
    "SnapshotState",
    "open_snapshot",
    "snapshot_files",
]

_NAME = re.compile(r"snap-[0-9a-f]{16}-[0-9a-f]{16}")
HEADER_BYTES_MAX, EPOCHS_MAX, SECTION_BYTES_MAX = 1 << 20, 64, 1 << 28
STATE_VERSION, PART_BYTES_MAX = 6, 768 * 1024
IDS_MAX = 1 << 52
HEADER, TOKENS, NODES, RELATIONSHIPS, SCHEMA, END = range(1, 7)

Progress = Callable[[int, int], None]


class SnapshotHeader(msgspec.Struct, frozen=True):
    """The cluster, the Raft group and the log position that a snapshot belongs to."""

    cluster: bytes
    group: int
    #: The last entry whose effects are in the snapshot.
    last: LogId | None
    membership_id: LogId | None
    membership: Membership
    #: The highest id that a member ever had.
    ids_max: int


class Range(msgspec.Struct, frozen=True):
    """The transactions applied from one epoch of a writer: the first and last number, and the log index of the last."""

    leader: Leader
    opened_at: int
    first: int
    last: int
    index: int
    began_us: int


class SnapshotState(msgspec.Struct, frozen=True):
    """The replicated state besides the graph."""

    applied: int | None
    last_leader: Leader | None
    ranges: tuple[Range, ...]
    parts: Parts | None
    keys: KeyTable


class GraphHeader(msgspec.Struct, frozen=True):
    fingerprint: int
    transaction_number: int
    schema_epoch: int
    next_node: int
    next_relationship: int
    next_index: int
    nodes: int
    relationships: int


class Content(msgspec.Struct, frozen=True):
    """The counts and the fingerprint found by reading the whole file."""

    nodes: int
    relationships: int
    indexes: int
    constraints: int
    tokens: int
    fingerprint: int


def snapshot_files(directory: Path) -> list[Path]:
    """Return the complete snapshots in the directory ``snapshots/`` of a Raft group, newest first."""
    if not directory.is_dir():
        return []
    return sorted((f for f in directory.iterdir() if _NAME.fullmatch(f.name)), reverse=True)


def open_snapshot(file: Path) -> Snapshot:
    """Open a snapshot and read everything before the graph. Raises: Corruption."""
    return Snapshot(Path(file))


@dataclass(slots=True)
class _Section:
    kind: int
    offset: int
    data: bytes


def _read_id(cursor: Cursor, previous: int) -> int:
    if (id := previous + 1 + cursor.uint()) >= IDS_MAX:
        raise cursor.corruption(f"the id {id} is too large")
    return id


def _read_relationship(cursor: Cursor, id: int, nodes: array[int]) -> CreateRelationship:
    start, end, type = cursor.uint(), cursor.uint(), cursor.uint()
    if max(start, end) >= len(nodes):
        raise cursor.corruption(f"no node at position {max(start, end)}")
    return CreateRelationship(id, nodes[start], nodes[end], type, read_properties(cursor))


class GraphFile:
    """An open file with a graph, which can be read only once, with :meth:`items`, :meth:`scan` or :meth:`load`.

    Raises: Corruption: the graph's header cannot be read.
    """

    def __init__(self, file: Path) -> None:
        self.file = file
        self.bytes = file.stat().st_size
        self._stream: BinaryIO = file.open("rb")
        try:
            self._read_prefix()
            self.header = self._read_graph_header()
        except BaseException:
            self._stream.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._stream.close()

    def _read_prefix(self) -> None:
        """Read the data that precedes the graph. Backup files have none."""

    def _take(self, count: int, what: str) -> tuple[int, bytes]:
        offset = self._stream.tell()
        chunk = self._stream.read(count)
        if len(chunk) < count:
            raise Corruption(self.file, offset + len(chunk), f"the file ends in {what}")
        return offset, chunk

    def _cursor(self, count: int, what: str) -> Cursor:
        offset, chunk = self._take(count, what)
        return Cursor(chunk, self.file, offset)

    def _read_graph_header(self) -> GraphHeader:
        offset, start = self._take(10, "the graph's magic")
        if start[:8] != b"SAMYGRPH":
            raise Corruption(self.file, offset, "bad magic number for a graph")
        if (version := int.from_bytes(start[8:], "little")) != 3:
            raise Corruption(
                self.file, offset + 8, f"unsupported graph version {version} (expected 3)"
            )
        section = self._read_section()
        if section.kind != HEADER:
            raise Corruption(self.file, section.offset, "the graph's header is missing")
        cursor = Cursor(section.data, self.file, section.offset)
        fingerprint = int.from_bytes(cursor.take(16), "little")
        return GraphHeader(fingerprint, *struct.unpack("<4QI2Q", cursor.take(52)))

    def _read_section(self) -> _Section:
        cursor = self._cursor(9, "a section header")
        kind, length, crc = cursor.u8(), cursor.u32(), cursor.u32()
        if length > SECTION_BYTES_MAX:
            raise Corruption(self.file, cursor.offset - 9, f"a section of {length} bytes")
        offset, data = self._take(length, "a section")
        if crc32c(data, crc32c(bytes([kind]))) != crc:
            raise Corruption(self.file, offset, f"checksum mismatch in a section of kind {kind}")
        return _Section(kind, offset, data)

    def items(self, progress: Progress | None = None) -> Iterator[Effect]:
        """Yield the graph as the effects that would create it. Raises: Corruption."""
        tokens, nodes, relationship = [0, 0, 0], array("Q"), -1
        while (section := self._read_section()).kind != END:
            cursor = Cursor(section.data, self.file, section.offset)
            while cursor.left:
                match section.kind:
                    case 2:  # TOKENS
                        kind = cursor.variant(range(3), "token kind")
                        yield CreateToken(kind, tokens[kind], cursor.text())
                        tokens[kind] += 1
                    case 3:  # NODES
                        nodes.append(_read_id(cursor, nodes[-1] if nodes else -1))
                        labels = tuple(cursor.uint() for _ in range(cursor.count()))
                        yield CreateNode(nodes[-1], labels, read_properties(cursor))
                    case 4:  # RELATIONSHIPS
                        relationship = _read_id(cursor, relationship)
                        yield _read_relationship(cursor, relationship, nodes)
                    case 5:  # SCHEMA
                        if cursor.flag():
                            yield CreateConstraint(*read_constraint(cursor))
                        elif cursor.flag():
                            yield CreateIndex(read_index(cursor))
                        else:
                            raise cursor.corruption("neither an index nor a constraint")
                    case _:
                        raise cursor.corruption(f"unknown section kind {section.kind}")
            if progress is not None:
                progress(self._stream.tell(), self.bytes)

    def scan(self, progress: Progress | None = None) -> Content:
        """Count everything and recompute the fingerprint, without keeping the graph in memory.

        Raises: Corruption: the file is corrupt, or counts or fingerprint differ from those in the header.
        """
        nodes = relationships = fingerprint = 0
        # Collects tokens, indexes and constraints, of which there are few.
        rest = Graph()
        for item in self.items(progress):
            match item:
                case CreateNode(id=id, labels=labels, properties=properties):
                    nodes += 1
                    fingerprint += node_facts(id, labels, properties)
                case CreateRelationship(id=id, properties=properties):
                    relationships += 1
                    ends = (item.start, item.end, item.type)
                    fingerprint += relationship_facts(id, ends, properties)
                case _:
                    rest.apply(item)
        content = Content(
            nodes,
            relationships,
            len(rest.indexes),
            len(rest.constraints),
            sum(map(len, rest.tokens)),
            (fingerprint + rest.fingerprint) % MODULUS,
        )
        self._compare(content.nodes, content.relationships, content.fingerprint)
        return content

    def load(self, progress: Progress | None = None) -> Graph:
        """Read the whole graph into memory. Raises: Corruption."""
        graph = Graph(next_node=self.header.next_node)
        for item in self.items(progress):
            try:
                graph.apply(item)
            except Inconsistent as problem:
                raise Corruption(self.file, self._stream.tell(), str(problem)) from None
        graph.transaction_number = self.header.transaction_number
        self._compare(len(graph.nodes), len(graph.relationships), graph.fingerprint)
        return graph

    def _compare(self, nodes: int, relationships: int, fingerprint: int) -> None:
        header, offset = self.header, self._stream.tell()
        if (nodes, relationships) != (header.nodes, header.relationships):
            raise Corruption(
                self.file,
                offset,
                f"{nodes} nodes and {relationships} relationships, but the header says "
                f"{header.nodes} and {header.relationships}",
            )
        if fingerprint != header.fingerprint:
            raise Corruption(
                self.file,
                offset,
                f"the content has fingerprint {fingerprint:032x}, but the header says "
                f"{header.fingerprint:032x}",
            )


class Snapshot(GraphFile):
    """An open snapshot, which has a header and a state before its graph."""

    def _read_prefix(self) -> None:
        self.file_header = self._read_file_header()
        self.state = self._read_state()

    def _read_block(self, what: str, bytes_max: int) -> Cursor:
        """Read a length and a checksum, and return a cursor over the bytes that they describe."""
        start = self._cursor(8, what)
        length, crc = start.u32(), start.u32()
        if length > bytes_max:
            raise Corruption(self.file, start.offset - 8, f"{length} bytes are declared for {what}")
        return self._cursor(length, what).verified(crc, what)

    def _read_file_header(self) -> SnapshotHeader:
        if self._cursor(8, "the header").take(8) != b"SAMYSNAP":
            raise Corruption(self.file, 0, "bad magic number for a snapshot")
        cursor = self._read_block("the header", HEADER_BYTES_MAX)
        offset = cursor.offset
        if (version := cursor.u8()) != 3:
            raise Corruption(self.file, offset, f"format version {version}; this program reads 3")
        cluster, group = cursor.take(16), cursor.u32()
        last, membership_id = read_optional_id(cursor), read_optional_id(cursor)
        count = cursor.u32()
        membership_offset = cursor.offset
        membership = read_membership(cursor.take(count), self.file, membership_offset)
        ids_max = cursor.u64()
        index, term = (last.index, last.leader.term) if last else (0, 0)
        if self.file.name != (name := f"snap-{index:016x}-{term:016x}"):
            raise Corruption(
                self.file, offset, f"it was renamed: its header identifies it as {name}"
            )
        return SnapshotHeader(cluster, group, last, membership_id, membership, ids_max)

    def _read_state(self) -> SnapshotState:
        offset, fixed = self._take(5, "the state before the graph")
        if fixed[:4] != b"SMYC":
            raise Corruption(self.file, offset, "bad magic number for the state")
        if fixed[4] != STATE_VERSION:
            what = f"unsupported state version {fixed[4]} (expected {STATE_VERSION})"
            raise Corruption(self.file, offset + 4, what)
        cursor = self._read_block("the state before the graph", HEADER_BYTES_MAX)
        applied = cursor.u64() if cursor.flag() else None
        leader = Leader(cursor.u64(), cursor.u64()) if cursor.flag() else None
        if (count := cursor.u32()) > EPOCHS_MAX:
            raise cursor.corruption(f"{count} epochs")
        ranges = tuple(
            Range(Leader(cursor.u64(), cursor.u64()), *(cursor.u64() for _ in range(5)))
            for _ in range(count)
        )
        parts = self._read_parts(cursor) if cursor.flag() else None
        keys = read_key_table(self._read_block("the keys", self.bytes))
        self._read_block("the history checkpoint", HEADER_BYTES_MAX)
        return SnapshotState(applied, leader, ranges, parts, keys)

    def _read_parts(self, cursor: Cursor) -> Parts:
        epoch = Epoch(Leader(cursor.u64(), cursor.u64()), cursor.u64())
        header = Header(epoch, cursor.u64(), cursor.u32(), cursor.flag(), cursor.u32())
        if not 0 < (count := cursor.u32()) < header.parts:
            raise cursor.corruption(f"{count} of {header.parts} parts of an incomplete entry")
        blocks = (self._read_block("a part", PART_BYTES_MAX + 4) for _ in range(count))
        return Parts(header, tuple(block.take(block.u32()) for block in blocks))
