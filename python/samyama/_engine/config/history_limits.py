"""Stores the size limits of the history in the data directory, so that tools which open it evict nothing."""

import errno
import struct
import zlib
from pathlib import Path

from samyama._base.directory import create_durable, sync_directory
from samyama._engine.config.schema import HISTORY_BYTES_MAX, History

__all__ = ["read_history_limits", "write_history_limits"]

_NAME = "HISTORY_LIMITS"
_LIMITS = struct.Struct("<QQ")


def _with_checksum(content: bytes) -> bytes:
    return content + zlib.crc32(content).to_bytes(4, "little")


def read_history_limits(directory: Path) -> tuple[int, int] | None:
    """Return the last ``bytes_max`` and ``unarchived_bytes_max``, or their maxima if the file is corrupt."""
    try:
        stored = (directory / _NAME).read_bytes()
    except FileNotFoundError, NotADirectoryError:
        return None
    if len(stored) > _LIMITS.size and stored == _with_checksum(stored[: _LIMITS.size]):
        return _LIMITS.unpack_from(stored)
    return HISTORY_BYTES_MAX, HISTORY_BYTES_MAX


def write_history_limits(directory: Path, history: History) -> None:
    """The caller must hold the lock of the directory. Raises: OSError."""
    path, limits = directory / _NAME, (history.bytes_max, history.unarchived_bytes_max)
    if read_history_limits(directory) == limits:
        return
    try:
        with create_durable(temporary := path.with_suffix(".tmp"), may_exist=True) as file:
            file.write(_with_checksum(_LIMITS.pack(*limits)))
        temporary.replace(path)
        sync_directory(directory)
    except OSError as error:
        # A node must start on a full disk, especially with a lower limit.
        if error.errno not in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG):
            raise
