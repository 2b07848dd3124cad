"""Faults that silently change a node's state: a flipped bit in memory, and a disk from an older copy."""

import os
import random
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from samyama.testing.cluster import Cluster
from samyama.testing.faults.fault import Fault
from samyama.testing.faults.processes import Choice, pick_follower
from samyama.testing.node import Node

__all__ = ["CorruptValue", "RolledBackDisk"]

_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")


@contextmanager
def _paused(node: Node) -> Iterator[None]:
    node.pause()
    try:
        yield
    finally:
        node.resume()


def _resident_heap(process: Path) -> Iterator[tuple[int, int]]:
    """Yield addresses and sizes. The allocator reserves gigabytes that it never touches."""
    with (process / "pagemap").open("rb", buffering=0) as pages:
        for bounds in re.findall(
            r"(?m)^(\w+)-(\w+) rw-p \w+ 00:00", (process / "maps").read_text()
        ):
            first, end = (int(bound, 16) // _PAGE_BYTES for bound in bounds)
            # The top two bits of an entry mean present and swapped.
            flags = os.pread(pages.fileno(), 8 * (end - first), 8 * first)[7::8]
            for run in re.finditer(rb"[\x40-\xff]+", flags):
                yield (first + run.start()) * _PAGE_BYTES, len(run[0]) * _PAGE_BYTES


class CorruptValue(Fault):
    """Flips one bit of a stored string in memory. The node has to repair that: :meth:`end` does nothing.

    Args:
        value: A unique property value of 32 to 127 ASCII characters, which the nodes have applied.
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.
        encoded: Change the copies in the history, log entries and messages instead of the graph.

    Examples:
        >>> CorruptValue("a string that only one property has").corrupted
        'a string that only one property har'
    """

    def __init__(
        self, value: str, choice: Choice = pick_follower, *, encoded: bool = False
    ) -> None:
        if not (value.isascii() and 32 <= len(value) < 128):
            raise ValueError("expected 32 to 127 ASCII characters")
        self.name = f"corrupt a value of {choice.__name__.removeprefix('pick_')}"
        #: The value after the fault.
        self.corrupted = value[:-1] + chr(ord(value[-1]) ^ 1)
        self._value, self._choice, self._flips = value.encode(), choice, 0
        self._encoded = encoded
        self.nodes: list[Node] = []

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        for node in self.nodes:
            process = Path(f"/proc/{node.pid}")
            with (process / "mem").open("r+b", buffering=0) as memory:
                addresses = list(self._find(process, memory.fileno()))
                # A copy that was freed may be reused at any time.
                with _paused(node):
                    for address in addresses:
                        if os.pread(memory.fileno(), len(self._value), address) == self._value:
                            os.pwrite(memory.fileno(), self.corrupted.encode(), address)
                            self._flips += 1

    def _find(self, process: Path, memory: int) -> Iterator[int]:
        for start, size_bytes in _resident_heap(process):
            # It may have been unmapped.
            with suppress(OSError):
                content = os.pread(memory, size_bytes, start)
                for match in re.finditer(re.escape(self._value), content):
                    # Encoded copies follow their length.
                    if (content[match.start() - 1] == len(self._value)) == self._encoded:
                        yield start + match.start()

    def end(self) -> None:
        pass

    def evidence(self) -> str:
        return f"changed {self._flips} copies" if self._flips else ""


class RolledBackDisk(Fault):
    """Copies data directories when it begins, and restarts the nodes from these copies at the end.

    A node that has acknowledged anything in between exits, and has to be replaced.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> RolledBackDisk(pick_follower).name
        'roll back the disk of follower'
    """

    def __init__(self, choice: Choice = pick_follower) -> None:
        self.name = f"roll back the disk of {choice.__name__.removeprefix('pick_')}"
        self._choice, self._lost_files = choice, 0
        self.nodes: list[Node] = []

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        for node in self.nodes:
            with _paused(node):
                shutil.copytree(node.directory / "data", node.directory / "data-copy")

    def end(self) -> None:
        for node in self.nodes:
            node.kill()
            data, copy = node.directory / "data", node.directory / "data-copy"
            now, before = (
                {(file.name, file.stat().st_mtime_ns) for file in root.glob("log/*")}
                for root in (data, copy)
            )
            self._lost_files += len(now - before)
            shutil.rmtree(data)
            copy.rename(data)
            node.start()

    def evidence(self) -> str:
        return f"writes to {self._lost_files} log files were undone" if self._lost_files else ""
