"""Reads how much CPU time processes have used, by thread. It is largely independent of other load."""

from collections import Counter
from pathlib import Path

__all__ = ["cpu_seconds"]


def cpu_seconds(pid: int) -> Counter[str]:
    """Return the CPU seconds of a process's live threads, summed by thread name.

    Returns nothing if the kernel has no ``/proc/PID/task/TID/schedstat``, or if the process has
    ended.
    """
    seconds: Counter[str] = Counter()
    for task in Path(f"/proc/{pid}/task").glob("*"):
        try:
            name = (task / "comm").read_text().strip()
            nanoseconds = int((task / "schedstat").read_text().split()[0])
        except OSError, IndexError, ValueError:
            continue  # The thread already exited.
        seconds[name] += nanoseconds / 1e9  # type: ignore[assignment]
    return seconds
