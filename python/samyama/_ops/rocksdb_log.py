"""Lets the offline tools, which read segment files, read a log in RocksDB."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from samyama import _core
from samyama._base.directory import is_rocksdb, scratch_directory
from samyama._ops.inspect import Corruption
from samyama._ops.inspect.identity import read_version
from samyama.errors import Rejected

__all__ = ["as_segments"]


@contextmanager
def as_segments(log: Path) -> Iterator[Path]:
    """Yield the directory ``log`` itself, or a temporary copy in segment files if it is in RocksDB.

    Raises:
        Corruption: RocksDB cannot read the log, or records are missing.
        Rejected: this build has no RocksDB, or a newer release wrote the directory.
    """
    if not is_rocksdb(log):
        yield log
        return
    if "rocksdb" not in _core.log_stores():
        raise Rejected(f"{log} is in RocksDB: use a build of Samyama that includes it")
    with suppress(Corruption):
        read_version(log.resolve().parent)
    with scratch_directory() as copy:
        if reason := _core.export_rocksdb_log(log, copy):
            raise Corruption(log, 0, reason)
        yield copy
