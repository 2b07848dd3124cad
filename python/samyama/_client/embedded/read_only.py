"""Copies a data directory for a reader.

Recovery writes: it repairs a torn log and holds an election. On a private copy, a reader needs no second
recovery path and no write permission, and a writer only waits for the copy.
"""

import shutil
from pathlib import Path

from samyama._base.directory import ENGINE_DIRECTORIES, is_data_directory, shared_lock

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


def _copy(source: Path, target: Path) -> None:
    """``shutil.copytree`` would also copy read-only permissions."""
    if source.is_dir():
        target.mkdir(0o700)
        for entry in source.iterdir():
            _copy(entry, target / entry.name)
    else:
        shutil.copyfile(source, target)
