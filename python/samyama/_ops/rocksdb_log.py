"""Lets the offline tools, which read segment files, read a log in RocksDB."""

import resource
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from samyama import _core
from samyama._base.directory import is_rocksdb, scratch_directory
from samyama._ops.inspect import Corruption
from samyama._ops.inspect.log import LogFiles, reject_newer_release
from samyama.errors import Rejected

__all__ = ["as_segments"]


@contextmanager
def as_segments(log: Path) -> Iterator[LogFiles]:
    """Yield the directory ``log`` itself, or a temporary copy in segment files if it is in RocksDB.

    Raises: Rejected: this build has no RocksDB, or a newer release wrote the directory. OSError.
    """
    if not is_rocksdb(log):
        yield LogFiles(log)
        return
    if "rocksdb" not in _core.log_stores():
        raise Rejected(f"{log} is in RocksDB: use a build of Samyama that includes it")
    reject_newer_release(log)
    # RocksDB opens all its tables at once.
    with suppress(ValueError, OSError):
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with scratch_directory() as copy:
        reason = _core.export_rocksdb_log(log, copy)
        yield LogFiles(copy, Corruption(log, 0, reason) if reason else None)
