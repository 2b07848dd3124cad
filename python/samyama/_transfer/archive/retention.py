"""The retention period. It is stored in the archive, so that omitting ``--keep`` never shortens it."""

from __future__ import annotations

from typing import Annotated

import msgspec

from samyama._transfer.archive.layout import list_timelines
from samyama._transfer.archive.store import Store
from samyama._transfer.backup.cluster.directory import dump_checked, load_checked
from samyama._transfer.errors import CorruptBackup

__all__ = ["establish", "read"]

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


def establish(store: Store, requested_s: float | None) -> float:
    """Store a requested retention, or the default in a new archive. Return the one that applies, like :func:`read`."""
    if requested_s is not None:
        store.write(NAME, dump_checked(_Retention(*FORMAT, round(requested_s * 1_000))))
    elif not list_timelines(store):
        store.write_if_absent(NAME, dump_checked(_Retention(*FORMAT, KEEP_MS_DEFAULT)))
    return read(store)
