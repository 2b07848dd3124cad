"""Notices when the data directory of a running node is moved or replaced.

The node writes through open descriptors, which follow the directory. A restart resolves the configured path.
"""

import os
from contextlib import suppress
from pathlib import Path

from samyama._base.directory import REFUSED_FILE, create_durable, sync_directory

__all__ = ["DirectoryWatch"]


def _has_moved(path: Path, original: os.stat_result) -> bool:
    try:
        return not os.path.samestat(path.stat(), original)
    except OSError as error:
        # Any other error, such as a changed permission, says nothing about the open directory.
        return isinstance(error, FileNotFoundError | NotADirectoryError)


class DirectoryWatch:
    """Watches the directory of a node that has just started, and its log."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._originals = {path: path.stat() for path in (directory, directory / "log")}
        self._identity = (directory / "IDENTITY").read_bytes()

    def check(self) -> str | None:
        """Return why the node must stop, if it must. Marks a copy of its files, so that it cannot start on them."""
        moved = next(
            (path for path, status in self._originals.items() if _has_moved(path, status)), None
        )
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
