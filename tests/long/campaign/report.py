"""Reports pairwise coverage: which operations ran on the same cluster."""

import itertools
from collections import Counter
from collections.abc import Iterable

from tests.long.campaign.registry import operations

__all__ = ["count_pairs", "render_pairs"]


def count_pairs(runs: Iterable[list[str]]) -> Counter[tuple[str, str]]:
    """Count the runs that covered each ordered pair. The pair of an operation with itself counts its runs."""
    return Counter(pair for names in runs for pair in itertools.product(set(names), repeat=2))


def render_pairs(pairs: Counter[tuple[str, str]]) -> str:
    """Return a table with a row for each operation, and a column for each in the same order."""
    all_operations = list(operations().values())
    kinds = [
        [*group] for _, group in itertools.groupby(all_operations, lambda operation: operation.kind)
    ]
    lines = ["Runs in which two operations were combined (. none, + ten or more):"]
    for operation in all_operations:
        counts = [[pairs[operation.name, other.name] for other in kind] for kind in kinds]
        marks = ["".join(".123456789+"[min(n, 10)] for n in kind) for kind in counts]
        lines.append(f"{operation.kind:10} {operation.name:28} {' '.join(marks)}")
    possible = list(itertools.combinations([operation.name for operation in all_operations], 2))
    covered = sum(1 for pair in possible if pairs[pair])
    lines.append(f"{covered:,} of {len(possible):,} pairs covered.")
    if never_run := [
        operation.name for operation in all_operations if not pairs[operation.name, operation.name]
    ]:
        lines.append(f"Never run: {', '.join(never_run)}")
    return "\n".join(lines)
