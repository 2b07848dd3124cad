"""Copies a data directory for a reader.

Recovery writes: it repairs a torn log and holds an election. On a private copy, a reader needs no second
recovery path and no write permission, and a writer only waits for the copy.
"""

import shutil
import subprocess
import sys
from pathlib import Path

from samyama._base.directory import ENGINE_DIRECTORIES, is_data_directory, is_rocksdb, shared_lock

__all__ = ["copy_database"]


def copy_database(source: Path, target: Path) -> None:
    """Raises: OSError: ``source`` is not a database, or a writer has it open."""
    if not is_data_directory(source):
        raise FileNotFoundError(f"{source} is not a database")
    advice = "close it there, or call serve() there and connect to it"
    with shared_lock(source, OSError(f"{source} is open for writing: {advice}")):
        for entry in source.iterdir():
            # Users keep their own files in such directories. Those of the engine have names in capitals.
            if entry.name in ENGINE_DIRECTORIES or entry.name.isupper():
                _copy(entry, target / entry.name)
    if is_rocksdb(target / "log"):
        # In another process, because the threads of RocksDB would break a later fork.
        command = [
            sys.executable,
            "-P",
            "-m",
            "samyama",
            "log",
            "move",
            str(target),
            "--to",
            "files",
        ]
        if (moved := subprocess.run(command, capture_output=True, text=True)).returncode:
            raise OSError(f"{source}: {moved.stderr.strip()}")


def _copy(source: Path, target: Path) -> None:
    """``shutil.copytree`` would also copy read-only permissions."""
    if source.is_dir():
        target.mkdir(0o700)
        for entry in source.iterdir():
            _copy(entry, target / entry.name)
    else:
        shutil.copyfile(source, target)
