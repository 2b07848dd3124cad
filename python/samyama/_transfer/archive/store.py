"""Object storage for an archive: a directory or an S3 bucket.

All methods raise OSError, and FileNotFoundError for an object that does not exist.
Writes are atomic.
"""

import errno
import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from pathlib import Path
from typing import Protocol

from samyama._base.directory import (
    create_private,
    make_private_directory,
    sync_directory,
    sync_file,
)
from samyama._base.optional import install_hint

__all__ = ["is_unreadable", "MARKER", "Store", "is_archive", "open_store"]

#: The object that every archive has.
MARKER = "ARCHIVE"
#: An unfinished file of this age was left by a process that has ended.
ABANDONED_AFTER_S = 3_600


class Store(Protocol):
    """``str()`` gives its location. The name of an object has at most one slash."""

    def sizes(self) -> dict[str, int]:
        """Return the size of each object in bytes, by its name."""

    def read(self, name: str) -> bytes: ...

    def download(self, name: str, path: Path) -> None: ...

    def write(self, name: str, content: bytes | Path) -> None: ...

    def write_if_absent(self, name: str, content: bytes) -> None:
        """Write a top-level object, unless one with this name exists."""

    def delete(self, name: str) -> None:
        """Delete an object, if it exists."""

    def remove_unfinished(self) -> None:
        """Remove the temporary files of crashed writers."""


def is_archive(location: str) -> bool:
    """Return whether a location is meant as an archive, even if its marker is missing."""
    return "://" in location or any(Path(location, name).exists() for name in (MARKER, "STATUS"))


def is_unreadable(error: OSError) -> bool:
    """Return whether a read has failed because of the object, as on a bad sector, and not of the store."""
    return error.errno == errno.EIO


def open_store(location: str) -> Store:
    """Open a directory, or ``s3://BUCKET/PREFIX``. Raises: ValueError: it is neither, or ``obstore`` is missing."""
    if "://" not in location:
        return DirectoryStore(Path(location))
    if not location.startswith("s3://"):
        raise ValueError(f"{location}: an archive is a directory, or s3://BUCKET/PREFIX")
    return BucketStore(location)


class DirectoryStore:
    """Only its owner can read the files, because they contain password hashes."""

    def __init__(self, path: Path) -> None:
        self._path = Path(os.path.realpath(path))

    def __str__(self) -> str:
        return str(self._path)

    def sizes(self) -> dict[str, int]:
        found = {}
        with suppress(FileNotFoundError):
            for top in list(os.scandir(self._path)):
                is_listed = top.is_dir() and top.name != "lost+found"
                with suppress(FileNotFoundError):
                    for entry in list(os.scandir(top)) if is_listed else [top]:
                        with suppress(FileNotFoundError):
                            if entry.is_file():
                                name = os.path.relpath(entry, self._path)
                                found[name] = entry.stat().st_size
        return found

    def read(self, name: str) -> bytes:
        return (self._path / name).read_bytes()

    def download(self, name: str, path: Path) -> None:
        with (self._path / name).open("rb") as source, create_private(path, may_exist=True) as file:
            shutil.copyfileobj(source, file)

    def write(self, name: str, content: bytes | Path) -> None:
        path = self._path / name
        # If the volume is not mounted, do not write to the bare mount point.
        (self._path / MARKER).stat()
        if not path.parent.exists():
            path.parent.mkdir(0o700, exist_ok=True)
            sync_directory(self._path)
        with self._temporary_file(path.parent, content) as unfinished:
            unfinished.replace(path)

    def write_if_absent(self, name: str, content: bytes) -> None:
        make_private_directory(self._path)
        sync_directory(self._path.parent)
        with self._temporary_file(self._path, content) as unfinished, suppress(FileExistsError):
            os.link(unfinished, self._path / name)

    @contextmanager
    def _temporary_file(self, directory: Path, content: bytes | Path) -> Iterator[Path]:
        """Yield a synced temporary file with the content, then sync its directory."""
        descriptor, name = tempfile.mkstemp(".part", dir=directory)
        try:
            with os.fdopen(descriptor, "wb") as file:
                if isinstance(content, Path):
                    with content.open("rb") as source:
                        shutil.copyfileobj(source, file)
                else:
                    file.write(content)
                file.flush()
                sync_file(descriptor)
            yield Path(name)
        except OSError as error:
            error.filename = error.filename or str(directory)
            raise
        finally:
            Path(name).unlink(missing_ok=True)
        sync_directory(directory)

    def delete(self, name: str) -> None:
        (self._path / name).unlink(missing_ok=True)
        with suppress(OSError):
            (self._path / name).parent.rmdir()

    def remove_unfinished(self) -> None:
        for path in (*self._path.glob("tmp*.part"), *self._path.glob("*/tmp*.part")):
            with suppress(FileNotFoundError):
                if path.stat().st_mtime < time.time() - ABANDONED_AFTER_S:
                    path.unlink()


class BucketStore:
    """Keys, region and endpoint come from the usual variables, such as ``AWS_ACCESS_KEY_ID`` and ``AWS_ENDPOINT``."""

    def __init__(self, url: str) -> None:
        try:
            from obstore import exceptions
            from obstore.store import S3Store
        except ImportError:
            raise ValueError(f"S3 requires an optional dependency: {install_hint('s3')}") from None
        self._url, self._exceptions = url.rstrip("/"), exceptions
        with self._translate_errors(""):
            # Fail fast: the archiver retries on its own, and must report the outage.
            self._store = S3Store.from_url(
                self._url, retry_config={"max_retries": 2, "retry_timeout": timedelta(seconds=10)}
            )

    def __str__(self) -> str:
        return self._url

    @contextmanager
    def _translate_errors(self, name: str) -> Iterator[None]:
        try:
            yield
        except FileNotFoundError:
            raise FileNotFoundError(f"{self._url}/{name} does not exist") from None
        except self._exceptions.AlreadyExistsError:
            raise FileExistsError(f"{self._url}/{name} exists") from None
        except self._exceptions.BaseError as error:
            # The lines after the first are debugging output.
            raise OSError(f"{self._url}/{name}: {str(error).splitlines()[0]}") from None

    def sizes(self) -> dict[str, int]:
        with self._translate_errors(""):
            return {
                entry["path"]: entry["size"]
                for page in self._store.list(chunk_size=1_000)
                for entry in page
            }

    def read(self, name: str) -> bytes:
        with self._translate_errors(name):
            return bytes(self._store.get(name).bytes())

    def download(self, name: str, path: Path) -> None:
        # A request has a time limit, so a large object is read in ranges.
        step = 16 << 20
        with self._translate_errors(name), create_private(path, may_exist=True) as file:
            size = self._store.head(name)["size"]
            for start in range(0, size, step):
                file.write(self._store.get_range(name, start=start, end=min(start + step, size)))

    def write(self, name: str, content: bytes | Path) -> None:
        with self._translate_errors(name):
            # S3 allows 10,000 parts.
            size = content.stat().st_size if isinstance(content, Path) else len(content)
            self._store.put(
                name, content, chunk_size=max(8 << 20, size // 9_000), max_concurrency=4
            )

    def write_if_absent(self, name: str, content: bytes) -> None:
        with suppress(FileExistsError), self._translate_errors(name):
            self._store.put(name, content, mode="create")

    def delete(self, name: str) -> None:
        with suppress(FileNotFoundError), self._translate_errors(name):
            self._store.delete(name)

    def remove_unfinished(self) -> None:
        """Unfinished uploads cannot be listed here. A lifecycle rule of the bucket removes them."""
