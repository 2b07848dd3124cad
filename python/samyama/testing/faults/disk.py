"""Injects I/O errors and full disks into real nodes.

:class:`FailingDisk` uses a library that is loaded into the node (``LD_PRELOAD``) and makes calls fail; building it
needs a C compiler. :class:`SmallDisk` mounts a small file system in memory, which needs root. :func:`has_compiler` and
:func:`can_mount` report whether they can be used here.
"""

import errno
import functools
import os
import subprocess
import tempfile

from samyama.testing.faults.preload import has_compiler, preload, unload
from samyama.testing.node import Node

__all__ = ["FailingDisk", "SmallDisk", "has_compiler", "can_mount"]


@functools.cache
def can_mount() -> bool:
    """Return True if :class:`SmallDisk` can be used. Tries a mount at the first call."""
    with tempfile.TemporaryDirectory(prefix="samyama-disk-") as mount_point:
        mounted = subprocess.run(
            ["mount", "-t", "tmpfs", "-o", "size=1m", "samyama", mount_point],
            capture_output=True,
            check=False,
        )
        if mounted.returncode == 0:
            subprocess.run(["umount", mount_point], check=True)
        return mounted.returncode == 0


class FailingDisk:
    """Makes one node's disk calls fail. Takes effect at the node's next start.

    Example::

        disk = FailingDisk(node)
        node.start()
        disk.fail("fdatasync")      # from now on, as on a dead disk
        ...
        disk.heal()
        disk.remove()               # the node starts without it
    """

    def __init__(self, node: Node) -> None:
        self._node = node
        self._directory = node.directory / "failing-disk"
        self._directory.mkdir(exist_ok=True)
        preload(node, "failing_disk")
        self._control_file, self._report = self._directory / "orders", self._directory / "report"
        self._environment = {
            "FAILING_DISK_BELOW": str((node.directory / "data").resolve()) + "/",
            "FAILING_DISK_CONTROL": str(self._control_file),
            "FAILING_DISK_REPORT": str(self._report),
        }
        node.environment |= self._environment

    def fail(self, call: str, error: int = errno.EIO) -> None:
        """Make every call of this kind fail from now on: ``fdatasync``, ``fsync`` or ``pwrite``."""
        self._write_control(f"{call} {error}")

    def delay(self, call: str, delay_ms: int) -> None:
        """Make every call of this kind take ``delay_ms`` longer from now on. :meth:`heal` ends a delay immediately."""
        self._write_control(f"{call} {-delay_ms}")

    def _write_control(self, text: str) -> None:
        prepared = self._directory / "orders.new"
        prepared.write_text(text, "ascii")
        os.replace(prepared, self._control_file)

    def heal(self) -> None:
        """Let all calls succeed again."""
        self._control_file.unlink(missing_ok=True)

    def failures(self) -> list[tuple[str, int]]:
        """Return the calls that failed, in order, each as its name and its file descriptor."""
        words = self._report.read_text("ascii").split() if self._report.exists() else []
        return list(zip(words[::2], map(int, words[1::2]), strict=True))

    def remove(self) -> None:
        """Stop preloading the library, from the node's next start."""
        self.heal()
        unload(self._node, "failing_disk")
        for name in self._environment:
            self._node.environment.pop(name, None)


class SmallDisk:
    """Puts the data directory of a node on a small file system of its own. Create it before the node's first start.

    Use it as a context manager inside the cluster's: it kills the node before it unmounts the file system.
    """

    def __init__(self, node: Node, megabytes: int) -> None:
        self._node = node
        self.directory = node.directory / "data"
        self.directory.mkdir(exist_ok=True)
        assert not any(self.directory.iterdir()), "the node has already been started"
        options = f"size={megabytes}m"
        subprocess.run(
            ["mount", "-t", "tmpfs", "-o", options, "samyama", str(self.directory)], check=True
        )
        self._ballast = self.directory / "ballast"

    def __enter__(self) -> SmallDisk:
        return self

    def __exit__(self, *_: object) -> None:
        self._node.kill()
        subprocess.run(["umount", str(self.directory)], check=True)

    @property
    def free_bytes(self) -> int:
        found = os.statvfs(self.directory)
        return found.f_bavail * found.f_frsize

    def fill(self, leave_bytes: int = 0) -> None:
        """Fill the disk except for ``leave_bytes``."""
        with self._ballast.open("ab") as ballast:
            while (left := self.free_bytes - leave_bytes) >= 4096:
                try:
                    os.posix_fallocate(ballast.fileno(), ballast.seek(0, os.SEEK_END), left)
                except OSError as error:
                    # The node may have taken some of the space in the meantime.
                    if error.errno != errno.ENOSPC:
                        raise

    def free(self) -> None:
        """Free the space that :meth:`fill` has taken."""
        self._ballast.unlink(missing_ok=True)
