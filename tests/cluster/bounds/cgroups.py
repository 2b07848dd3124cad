"""Runs processes in a memory-limited cgroup, as in a container."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

__all__ = ["MemoryCgroup", "can_limit_memory"]

MOUNTS = {"": Path("/sys/fs/cgroup"), "memory": Path("/sys/fs/cgroup/memory")}
LIMITS = {"": "memory.max", "memory": "memory.limit_in_bytes"}


def _current_cgroup() -> tuple[str, Path] | None:
    """Return the version of cgroups that limits memory here, by its controller, and this process's group."""
    for line in reversed(Path("/proc/self/cgroup").read_text().splitlines()):
        _, controllers, path = line.split(":", 2)
        for version in controllers.split(","):
            group = MOUNTS.get(version, Path("/")) / path.lstrip("/")
            if version in MOUNTS and (group / "cgroup.procs").exists():
                return version, group
    return None


class MemoryCgroup:
    """A child of this process's cgroup. Close it after its processes have exited."""

    def __init__(self, limit_bytes: int) -> None:
        """Raises: OSError: the kernel does not allow it here."""
        cgroup = _current_cgroup()
        if cgroup is None:
            raise OSError("no cgroup is mounted that limits memory")
        version, self._parent = cgroup
        self._path = self._parent / f"samyama-test-{uuid4().hex[:8]}"
        self._limit = self._path / LIMITS[version]
        self._path.mkdir()
        try:
            self.limit(limit_bytes)
        except OSError:
            self.close()
            raise

    def limit(self, limit_bytes: int) -> None:
        """Change the limit."""
        self._limit.write_text(str(limit_bytes))

    @contextmanager
    def enter(self) -> Iterator[None]:
        """Put this process into the group. Child processes stay in it."""
        (self._path / "cgroup.procs").write_text("0")
        try:
            yield
        finally:
            (self._parent / "cgroup.procs").write_text("0")

    def close(self) -> None:
        self._path.rmdir()


def can_limit_memory() -> bool:
    """Return whether this process can create a memory-limited cgroup and move processes into it."""
    try:
        group = MemoryCgroup(1 << 30)
    except OSError:
        return False
    try:
        with group.enter():
            return True
    except OSError:
        return False
    finally:
        group.close()
