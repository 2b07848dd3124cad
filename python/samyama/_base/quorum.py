"""The majority rule."""

from collections.abc import Collection, Iterable

__all__ = ["is_quorum"]


def is_quorum(ids: Iterable[int], voters: Collection[int]) -> bool:
    """Return whether these nodes include a majority of the voters.

    >>> is_quorum([1, 2], [1, 2, 3]), is_quorum([1, 4], [1, 2])
    (True, False)
    """
    return 2 * len(set(ids).intersection(voters)) > len(voters)
