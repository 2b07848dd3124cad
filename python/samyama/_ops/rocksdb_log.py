"""Lets the offline tools, which read segment files, read a log in RocksDB."""

import resource
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from samyama import _core
from samyama._base.directory import is_rocksdb, scratch_directory
from samyama._ops.inspect import Corruption, Log, read_log
from samyama._ops.inspect.identity import read_version
from samyama.errors import Rejected

__all__ = ["Segments", "as_segments"]


class Segments(NamedTuple):
    directory: Path
    #: Why a copy may lack records of the original.
    corruption: Corruption | None = None

    def read(self, progress: Callable[[int, int], None] | None = None) -> Log:
        log = read_log(self.directory, progress=progress)
        log.corruption = self.corruption or log.corruption
        return log


@contextmanager
def as_segments(log: Path) -> Iterator[Segments]:
    """Yield the directory ``log`` itself, or a temporary copy in segment files if it is in RocksDB.

    Raises: Rejected: this build has no RocksDB, or a newer release wrote the directory. OSError.
    """
    if not is_rocksdb(log):
        yield Segments(log)
        return
    if "rocksdb" not in _core.log_stores():
        raise Rejected(f"{log} is in RocksDB: use a build of Samyama that includes it")
    with suppress(Corruption):
        read_version(log.resolve().parent)
    # RocksDB opens all its tables at once.
    with suppress(ValueError, OSError):
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with scratch_directory() as copy:
        reason = _core.export_rocksdb_log(log, copy)
        yield Segments(copy, Corruption(log, 0, reason) if reason else None)
