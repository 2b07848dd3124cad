"""Syncs and checks a directory, and reads the node id from the file ``IDENTITY`` (see ``docs/format/identity.md``)."""

from __future__ import annotations

import os
import struct
from pathlib import Path

__all__ = ["check_not_foreign", "node_id_of", "sync_directory"]

_MAGIC = b"SAMYNODE"
#: Magic, version, cluster, node, incarnation, initial member, checksum.
_LAYOUT = struct.Struct("<8sH16sQQ?I")


def sync_directory(directory: Path) -> None:
    """Make the names in a directory durable."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def check_not_foreign(directory: Path) -> None:
    """Refuse to begin a database where somebody else has files in the folders that the engine cleans up.

    Raises: OSError: there is such a file.
    """
    # The engine itself judges a directory that it has used before.
    if any(any(directory.glob(own)) for own in ("IDENTITY", "REPLICAS", "log/*.wal")):
        return
    for folder in ("log", "snapshots", "groups"):
        if names := {one.name for one in directory.glob(f"{folder}/*")} - {"lost+found"}:
            raise OSError(
                f"{directory} is no database, and has {folder}/{min(names)}: give a new or an empty directory"
            )


def node_id_of(directory: Path) -> int | None:
    """Return the id of the node that the directory was made for, or None if the directory is new.

    Also returns None if the file is damaged: the engine, which opens the directory next, reports
    the damage.

    >>> node_id_of(Path("/nowhere")) is None
    True
    """
    try:
        content = (directory / "IDENTITY").read_bytes()
    except OSError:
        return None
    if len(content) != _LAYOUT.size:
        return None
    magic, _, _, node, _, _, _ = _LAYOUT.unpack(content)
    return node if magic == _MAGIC and node > 0 else None
