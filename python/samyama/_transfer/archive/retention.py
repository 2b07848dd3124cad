"""The retention period. It is stored in the archive, so that omitting ``--keep`` never shortens it."""

import errno
from typing import Annotated

import msgspec

from samyama._transfer.archive.layout import list_timelines
from samyama._transfer.archive.store import Store
from samyama._transfer.backup.cluster.directory import dump_checked, load_checked
from samyama._transfer.errors import CorruptBackup

__all__ = ["Setting", "read"]

NAME, FORMAT = "RETENTION", ("samyama-archive-retention", 1)
KEEP_MS_DEFAULT = 7 * 86_400_000
_ADVICE = "The archiver cannot start or expire data until `samyama archive --keep` sets the retention again"


class _Retention(msgspec.Struct, forbid_unknown_fields=True):
    format: str
    version: int
    keep_ms: Annotated[int, msgspec.Meta(ge=1)]


def read(store: Store) -> float:
    """Return the retention in seconds. Raises: CorruptBackup, OSError."""
    try:
        return load_checked(store.read(NAME), _Retention, FORMAT, f"{store}/{NAME}").keep_ms / 1_000
    except FileNotFoundError:
        raise CorruptBackup(f"{store}/{NAME} is missing. {_ADVICE}") from None
    except CorruptBackup as error:
        raise CorruptBackup(f"{error}. {_ADVICE}") from None


class Setting:
    """Stores a requested retention, or the default in a new archive."""

    def __init__(self, store: Store, requested_s: float | None) -> None:
        self._store, self._unsaved_s = store, requested_s
        if requested_s is None and not list_timelines(store):
            store.write_if_absent(NAME, dump_checked(_Retention(*FORMAT, KEEP_MS_DEFAULT)))

    def refresh(self) -> float:
        """Return the retention that applies, like :func:`read`. Another archiver may have changed it."""
        if self._unsaved_s is not None:
            try:
                self._store.write(
                    NAME, dump_checked(_Retention(*FORMAT, round(self._unsaved_s * 1_000)))
                )
            except OSError as error:
                if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                    raise
                # Only expiry can make room.
                return self._unsaved_s
            self._unsaved_s = None
        return read(self._store)
