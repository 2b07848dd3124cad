"""Reserves ports that stay free for a cluster's lifetime, even while its nodes are stopped.

A free port that the kernel chooses (bind to port 0) lies in the ephemeral range. If a node is killed and restarted,
some client may have taken its port. So the ports here are below that range. They are reserved in blocks. The lock
of a block is a UDP socket on its first port, which excludes the processes of all users until this process closes it
or dies. The Rust tests use the same locks (``crates/raft/tests/support/ports.rs``).
"""

import random
import socket
from collections.abc import Iterator
from pathlib import Path

__all__ = ["PortBlock"]

FIRST, SIZE = 10_000, 32
#: The start of the ephemeral port range, if the kernel does not report it.
EPHEMERAL = 32_768


class PortBlock:
    """A block of up to ``SIZE`` ports on loopback for one cluster."""

    def __init__(self, count: int) -> None:
        assert count <= SIZE, f"requested {count} ports, but a block has only {SIZE}"
        self.ports, self._lock = next(self._free_blocks(count))

    def _free_blocks(self, count: int) -> Iterator[tuple[list[int], socket.socket]]:
        starts = list(range(FIRST, _ephemeral_start() - SIZE, SIZE))
        # Not seeded, so that two processes with the same seed do not try the same blocks.
        random.SystemRandom().shuffle(starts)
        for start in starts:
            lock = socket.socket(type=socket.SOCK_DGRAM)
            try:
                lock.bind(("127.0.0.1", start))
            except OSError:
                lock.close()
                continue
            ports = [port for port in range(start, start + SIZE) if _is_free(port)]
            if len(ports) >= count:
                yield ports[:count], lock
            lock.close()
        raise OSError("no block of free ports on loopback")

    def close(self) -> None:
        """Release the ports for other processes."""
        self._lock.close()


def _ephemeral_start() -> int:
    try:
        text = Path("/proc/sys/net/ipv4/ip_local_port_range").read_text()
    except OSError:
        return EPHEMERAL
    start = int(text.split()[0])
    return start if start > FIRST + SIZE else EPHEMERAL


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
