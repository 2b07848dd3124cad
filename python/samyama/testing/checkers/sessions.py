"""Checks session guarantees: reads are monotonic, and at least as recent as the reader's bookmark.

Both checks need a monotonically increasing number, such as a counter that every writer increments.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass

__all__ = ["BookmarkRead", "Observation", "check_bookmarks", "check_monotonic_reads"]


@dataclass(frozen=True, slots=True)
class Observation:
    """The value that an observer, for example one connection to one node, read at one time.

    The reads of one observer must not overlap, so that ``called`` gives their order.

    Attributes:
        observer: The name of the observer.
        value: The number that was read.
        called: The start of the read, in seconds on the monotonic clock.

    Examples:
        >>> check_monotonic_reads([Observation("a", value=1, called=0.0), Observation("a", value=2, called=1.0)])
        []
    """

    observer: Hashable
    value: int
    called: float


@dataclass(frozen=True, slots=True)
class BookmarkRead:
    """A read of a growing number, with the bookmark of an earlier write or read.

    Attributes:
        at_least: The number at the bookmark.
        value: The number that was read.
        node: The id of the node that served the read.
        called: The start of the read, in seconds on the monotonic clock.

    Examples:
        >>> check_bookmarks([BookmarkRead(at_least=7, value=8, node=1, called=0.0)])
        []
    """

    at_least: int
    value: int
    node: int
    called: float


def check_monotonic_reads(
    observations: Iterable[Observation],
) -> list[tuple[Observation, Observation]]:
    """Return pairs of successive reads in which an observer's value decreased.

    Args:
        observations: The reads of all observers, in any order.

    Examples:
        >>> reads = [Observation("a", 5, 0.0), Observation("b", 3, 1.0), Observation("a", 4, 2.0)]
        >>> [(earlier.value, later.value) for earlier, later in check_monotonic_reads(reads)]
        [(5, 4)]
    """
    latest: dict[Hashable, Observation] = {}
    regressions = []
    for observation in sorted(observations, key=lambda observation: observation.called):
        before = latest.get(observation.observer)
        if before is not None and observation.value < before.value:
            regressions.append((before, observation))
        else:
            latest[observation.observer] = observation
    return regressions


def check_bookmarks(reads: Iterable[BookmarkRead]) -> list[BookmarkRead]:
    """Return the reads that are older than their bookmark.

    Args:
        reads: The reads, in any order.

    Examples:
        >>> [read.value for read in check_bookmarks([BookmarkRead(7, 7, 1, 0.0), BookmarkRead(7, 6, 2, 1.0)])]
        [6]
    """
    return [read for read in reads if read.value < read.at_least]
