"""Checks writes of unique numbers: each number is written by one client only, and at the end all numbers are counted.

The reported outcome determines how often a number may appear. *Acknowledged*: exactly once. *Rejected* (definitely
not applied): never. *Unknown*: at most once. Anything else is a database bug.
"""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

__all__ = ["SerialsReport", "check_serials"]


@dataclass(frozen=True, slots=True)
class SerialsReport:
    """The result of :func:`check_serials`. The first four lists are empty if the check passed.

    Attributes:
        lost: Numbers that were acknowledged, but are missing.
        duplicated: Numbers that are present more than once.
        resurrected: Numbers that were rejected, but are present.
        phantom: Numbers that are present, but that no client wrote.
        acknowledged: How many writes were acknowledged.
        unknown: How many writes had an unknown outcome.
        unknown_applied: How many of those are present.

    Examples:
        >>> check_serials([1], acknowledged=[1, 2], unknown=[], rejected=[]).lost
        [2]
    """

    lost: list[int]
    duplicated: list[int]
    resurrected: list[int]
    phantom: list[int]
    acknowledged: int
    unknown: int
    unknown_applied: int

    @property
    def passed(self) -> bool:
        """True if the check passed."""
        return not (self.lost or self.duplicated or self.resurrected or self.phantom)


def check_serials(
    found: Iterable[int],
    *,
    acknowledged: Iterable[int],
    unknown: Iterable[int],
    rejected: Iterable[int],
) -> SerialsReport:
    """Compare the numbers that were found with the outcomes reported to the clients.

    Args:
        found: The numbers in the database at the end, including repetitions.
        acknowledged: The numbers whose writes were acknowledged.
        unknown: The numbers whose writes had an unknown outcome.
        rejected: The numbers whose writes were definitely not applied.

    Returns:
        The numbers that are wrongly missing or present.

    Raises:
        AssertionError: A number has more than one outcome.

    Examples:
        >>> report = check_serials([1, 2, 2, 4], acknowledged=[1, 2, 3], unknown=[4], rejected=[5])
        >>> report.lost, report.duplicated, report.unknown_applied, report.passed
        ([3], [2], 1, False)
    """
    counts = Counter(found)
    acked, in_doubt, failed = set(acknowledged), set(unknown), set(rejected)
    attempted = acked | in_doubt | failed
    assert len(attempted) == len(acked) + len(in_doubt) + len(failed), (
        "a serial was used twice: the writers are broken, not the database"
    )
    return SerialsReport(
        lost=sorted(acked - counts.keys()),
        duplicated=sorted(serial for serial, count in counts.items() if count > 1),
        resurrected=sorted(failed & counts.keys()),
        phantom=sorted(counts.keys() - attempted),
        acknowledged=len(acked),
        unknown=len(in_doubt),
        unknown_applied=len(in_doubt & counts.keys()),
    )
