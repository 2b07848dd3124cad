"""Notices when the data directory of a running node is moved or replaced.

The node writes through open descriptors, which follow the directory. A restart resolves the configured path.
"""

from contextlib import suppress
from pathlib import Path

from samyama._base.directory import REFUSED_FILE, create_durable, sync_directory

__all__ = ["DirectoryWatch"]


def _inode(path: Path) -> tuple[int, int] | None:
    try:
        status = path.stat()
    except FileNotFoundError, NotADirectoryError:
        return None
    return status.st_dev, status.st_ino


class DirectoryWatch:
    """Watches the directory of a node that has just started, and its log."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._inodes = {path: _inode(path) for path in (directory, directory / "log")}
        self._identity = (directory / "IDENTITY").read_bytes()

    def check(self) -> str | None:
        """Return why the node must stop, if it must. Marks a copy of its files, so that it cannot start on them."""
        moved = next((path for path, inode in self._inodes.items() if _inode(path) != inode), None)
        if moved is None:
            return None
        reason = (
            f"{moved} was deleted, moved or replaced while the node was running, and a copy would lack"
            " the latest writes. Put the original back, or replace the node"
        )
        marker = self._directory / REFUSED_FILE
        with suppress(OSError):
            # A volume that was mounted late has another identity, and is intact.
            if (self._directory / "IDENTITY").read_bytes() == self._identity:
                with create_durable(marker) as file:
                    file.write(f"{reason}. Delete this file once the original is back".encode())
                sync_directory(self._directory)
        return reason
