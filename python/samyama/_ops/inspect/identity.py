"""Reads ``IDENTITY``, ``PEERS``, ``GENERATIONS``, ``CLOCK`` and ``REPLICAS`` (``docs/format/identity.md``)."""

import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from uuid import UUID

import msgspec

from samyama._base.cluster_version import CLUSTER_VERSION_MAX
from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.corruption import Corruption, UnsupportedVersion
from samyama._ops.inspect.cursor import Cursor

__all__ = [
    "Identity",
    "read_corrections",
    "read_generations",
    "read_identity",
    "read_peers",
    "read_replicas",
    "read_synced",
    "read_version",
]

IDENTITY_VERSION = 8
_TOMBSTONE_BYTES = 40
_PHASES = ("initial_member", "member", "removed", "quarantined", "discarded", "sole_copy", "closed")


class Identity(msgspec.Struct, frozen=True):
    """The node that a data directory belongs to."""

    cluster: bytes
    node: int
    incarnation: int
    #: True if the node was one of the initial members of its cluster.
    initial_member: bool

    @property
    def cluster_id(self) -> str:
        """The cluster's id in the form that ``/status`` shows."""
        return str(UUID(bytes=self.cluster))

    @property
    def owner(self) -> bytes:
        """The cluster id and node id as every segment of the log repeats them."""
        return self.cluster + self.node.to_bytes(8, "little")


@contextmanager
def _open_checked(file: Path, magic: bytes, version: int) -> Iterator[Cursor]:
    """Check magic, version and checksum, and yield a cursor over the content, which must be read to its end."""
    raw = file.read_bytes()
    if len(raw) < 12 or raw[:8] != magic:
        raise Corruption(file, 0, f"it does not begin with {magic.decode()}")
    if crc32c(raw[:-4]) != int.from_bytes(raw[-4:], "little"):
        raise Corruption(file, len(raw) - 4, "checksum mismatch")
    cursor = Cursor(raw[8:-4], file, 8)
    if (found := cursor.u16()) != version:
        raise UnsupportedVersion(
            f"{file}: format version {found}; this program reads {version}: take a backup with the version"
            " of Samyama that wrote it, and restore that into a new directory"
        )
    yield cursor
    cursor.expect_end("its content")


def read_version(directory: Path) -> int:
    """Read the cluster version of a node's data directory. Raises: Corruption, UnsupportedVersion."""
    if not (file := directory / "VERSION").exists():
        return 1
    with _open_checked(file, b"SAMYVERS", 1) as cursor:
        if (version := cursor.u8()) > CLUSTER_VERSION_MAX:
            raise UnsupportedVersion(f"{file}: cluster version {version} needs a newer release")
        return version


def read_synced(log: Path) -> int:
    """Return how many records of a log were certainly synced. The file may be torn or missing."""
    with (
        suppress(Corruption, FileNotFoundError),
        _open_checked(log / "SYNCED", b"SAMYSYNC", 1) as cursor,
    ):
        return cursor.u64()
    return 0


def read_identity(directory: Path) -> Identity:
    """Read the identity of a node's data directory. Raises: Corruption, UnsupportedVersion, FileNotFoundError."""
    read_version(directory)
    with _open_checked(directory / "IDENTITY", b"SAMYNODE", IDENTITY_VERSION) as cursor:
        return Identity(cursor.take(16), cursor.u64(), cursor.u64(), cursor.flag())


def read_peers(directory: Path) -> dict[int, int]:
    """Return the node's known peers, as node ids with their incarnations. May be empty."""
    file = directory / "PEERS"
    if not file.exists():
        return {}
    with _open_checked(file, b"SAMYKNWN", IDENTITY_VERSION) as cursor:
        return {cursor.u64(): cursor.u64() for _ in range(cursor.u32())}


def read_generations(directory: Path) -> dict[int, tuple[int, int]]:
    """Return for each peer the generation announced to it, and the highest that it has announced. May be empty."""
    file = directory / "GENERATIONS"
    if not file.exists():
        return {}
    with _open_checked(file, b"SAMYGENS", 1) as cursor:
        generations = {cursor.u64(): (cursor.u64(), cursor.u64()) for _ in range(cursor.u32())}
        cursor.take(cursor.u32())  # Padding.
        return generations


def read_corrections(directory: Path) -> list[tuple[int, ...]]:
    """Return the start, the end and the offset of each period before a clock step, in microseconds."""
    file = directory / "CLOCK"
    if not file.exists():
        return []
    with _open_checked(file, b"SAMYCLCK", 1) as cursor:
        return [struct.unpack("<QQq", cursor.take(24)) for _ in range(cursor.u32())]


def read_replicas(directory: Path) -> dict[int, str]:
    """Return the phase of the node's replica of each group, such as member or quarantined.

    Raises: Corruption.
    """
    file = directory / "REPLICAS"
    if not file.exists():
        if any(directory.glob("log/*")):
            raise Corruption(file, 0, "it is missing, but the node has a log")
        return {}
    with _open_checked(file, b"SAMYREPL", 2) as cursor:
        cursor.u32()
        phases = {}
        for _ in range(cursor.u32()):
            group = cursor.u32()
            phases[group] = cursor.variant(_PHASES, "replica phase")
            if phases[group] in ("quarantined", "discarded"):
                cursor.take(cursor.u32())
            if cursor.flag():
                cursor.take(_TOMBSTONE_BYTES)
    return phases
