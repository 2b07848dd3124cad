"""Private and durable file creation, directory checks, and reading the node id from ``IDENTITY``."""

import errno
import fcntl
import os
import shutil
import stat
import struct
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

__all__ = [
    "ENGINE_DIRECTORIES",
    "REFUSED_FILE",
    "check_not_foreign",
    "create_private",
    "check_new_path",
    "create_durable",
    "staged_directory",
    "staged_file",
    "engine_entries",
    "is_data_directory",
    "is_rocksdb",
    "make_private_directory",
    "node_id_of",
    "scratch_directory",
    "scratch_file",
    "shared_lock",
    "sync_directory",
    "sync_file",
]

ENGINE_DIRECTORIES = ("log", "snapshots", "history", "groups")
#: A node does not start while this file exists. It contains the reason.
REFUSED_FILE = "REFUSED"
_MAGIC = b"SAMYNODE"
#: Magic, version, cluster, node, incarnation, initial member, checksum (see ``docs/format/identity.md``).
_LAYOUT = struct.Struct("<8sH16sQQ?I")


def create_private(path: Path, *, may_exist: bool = False) -> BinaryIO:
    """Open an empty file for writing, which only its owner can read.

    Raises: FileExistsError: it exists, and ``may_exist`` is false.
    """
    flags = os.O_WRONLY | os.O_CREAT | (os.O_TRUNC if may_exist else os.O_EXCL)
    file = os.fdopen(os.open(path, flags, 0o600), "wb")
    # A device, such as /dev/null, keeps its permissions.
    if may_exist and stat.S_ISREG(os.fstat(file.fileno()).st_mode):
        os.fchmod(file.fileno(), 0o600)
    return file


def make_private_directory(path: Path) -> None:
    """Create a directory and its parents with owner-only permissions. Existing ones are unchanged."""
    if not path.parent.exists():
        make_private_directory(path.parent)
    path.mkdir(0o700, exist_ok=True)


def sync_file(descriptor: int) -> None:
    """Make a file's content durable. On macOS, ``fsync`` does not flush the drive's cache."""
    if sys.platform == "darwin":
        fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
    else:
        os.fsync(descriptor)


def sync_directory(directory: Path) -> None:
    """Make a directory's entries durable."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)


@contextmanager
def shared_lock(directory: Path, if_busy: Exception) -> Iterator[None]:
    """Keep nodes from opening a data directory (``docs/format/identity.md``). Raises ``if_busy`` if one has."""
    with ExitStack() as stack:
        # A directory that no process has opened yet has no lock file.
        for path in filter(Path.exists, (directory, directory / "LOCK")):
            stack.callback(os.close, descriptor := os.open(path, os.O_RDONLY))
            try:
                fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                raise if_busy from None
            # A forked child would share the lock after the file is closed.
            stack.callback(fcntl.flock, descriptor, fcntl.LOCK_UN)
        yield


@contextmanager
def _naming_full_disk(parent: Path | None) -> Iterator[None]:
    """A failed write names no file, so a full TMPDIR would be mistaken for the target or the server."""
    try:
        yield
    except OSError as error:
        if os.strerror(errno.ENOSPC) in str(error) and not error.filename:
            where = parent or f"{tempfile.gettempdir()}; set TMPDIR to change that"
            note = f"Temporary files are written to {where}."
            if note not in getattr(error, "__notes__", ()):
                error.add_note(note)
        raise


@contextmanager
def scratch_file() -> Iterator[BinaryIO]:
    """Yield an anonymous file in TMPDIR."""
    with _naming_full_disk(None), tempfile.TemporaryFile() as file:
        yield file


@contextmanager
def _temporary_directory(parent: Path | None) -> Iterator[str]:
    """Unlike ``TemporaryDirectory``, it survives the exit of a forked child."""
    root, owner = tempfile.mkdtemp(".part", "samyama-staging-", parent), os.getpid()
    try:
        yield root
    finally:
        if os.getpid() == owner:
            shutil.rmtree(root, ignore_errors=True)


@contextmanager
def scratch_directory(parent: Path | None = None) -> Iterator[Path]:
    """Yield a private temporary directory, after deleting any that killed processes left in ``parent`` or TMPDIR."""
    # The lock is on a file, because NFS does not show directory locks to other hosts.
    for orphan in Path(parent or tempfile.gettempdir()).glob("samyama-staging-*.part/data"):
        with suppress(OSError):
            with orphan.with_name("lock").open("r+b") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            shutil.rmtree(orphan.parent)
    with (
        _naming_full_disk(parent),
        _temporary_directory(parent) as root,
        create_private(Path(root, "lock")) as own_lock,
    ):
        # A file system without locks also fails the loop above.
        with suppress(OSError):
            fcntl.flock(own_lock, fcntl.LOCK_EX)
        (path := Path(root, "data")).mkdir(0o700)
        yield path


@contextmanager
def create_durable(path: Path, *, may_exist: bool = False) -> Iterator[BinaryIO]:
    """Like :func:`create_private`, and sync the file at the end of the block."""
    with create_private(path, may_exist=may_exist) as file:
        yield file
        file.flush()
        sync_file(file.fileno())


def check_new_path(path: Path) -> None:
    """Raises: FileExistsError: the path exists. FileNotFoundError: its parent does not."""
    if os.path.lexists(path):
        raise FileExistsError(f"{path} already exists; specify a new path")
    if not path.parent.is_dir():
        raise FileNotFoundError(f"no such directory: {path.parent}")


@contextmanager
def _staged(target: Path) -> Iterator[Path]:
    check_new_path(target)
    with scratch_directory(target.parent) as parent:
        yield (path := parent / target.name)
        check_new_path(target)
        path.rename(target)
    sync_directory(target.parent)


@contextmanager
def staged_file(target: Path) -> Iterator[BinaryIO]:
    """Yield a private file that becomes the new file ``target``, atomically and durably, if the block succeeds."""
    with _staged(target) as path, create_durable(path) as file:
        yield file


@contextmanager
def staged_directory(target: Path) -> Iterator[Path]:
    """Like :func:`staged_file` for a directory. The caller syncs the files that it writes."""
    with _staged(target) as path:
        path.mkdir(0o700)
        yield path
        sync_directory(path)


def is_rocksdb(log: Path) -> bool:
    """Return whether the directory of a log has a RocksDB database."""
    return (log / "CURRENT").exists()


def is_data_directory(directory: Path) -> bool:
    """Return whether a node has used a directory."""
    return any(any(directory.glob(pattern)) for pattern in ("IDENTITY", "REPLICAS", "log/*.wal"))


def check_not_foreign(directory: Path) -> None:
    """Fail if the directories that the engine cleans up contain unrelated files.

    Raises: OSError: there is such a file.
    """
    # The engine itself validates a directory that it has used before.
    if is_data_directory(directory):
        return
    if entries := engine_entries(directory):
        raise OSError(
            f"{directory} is not a database, but contains {entries[0].relative_to(directory)}:"
            " specify a new or empty directory"
        )


def engine_entries(directory: Path) -> list[Path]:
    """Return the contents of the subdirectories that belong to the engine."""
    entries = (path for name in ENGINE_DIRECTORIES for path in sorted(directory.glob(f"{name}/*")))
    return [path for path in entries if path.name != "lost+found"]


def node_id_of(directory: Path) -> int | None:
    """Return the id of the node that the directory was made for, or None if the directory is new.

    Also returns None if the file is corrupt: the engine reports that when it opens the
    directory.

    >>> node_id_of(Path("/nowhere")) is None
    True
    """
    try:
        content = (directory / "IDENTITY").read_bytes()
    except OSError:
        return None
    if len(content) != _LAYOUT.size:
        return None
    magic, _, _, node, _, _, _ = _LAYOUT.unpack(content)
    return node if magic == _MAGIC and node > 0 else None
