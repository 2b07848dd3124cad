"""Sources of random choices for the generators: a seed, a recording, or Hypothesis.

A choice is an integer below a bound, and 0 is always the simplest. A case can be replayed from its list of choices,
and minimized by simplifying that list (``shrink``).
"""

import random
from collections.abc import Callable, Sequence
from typing import Protocol

__all__ = ["Choices", "Recorded", "Seeded", "shrink"]


class Source(Protocol):
    def below(self, bound: int) -> int:
        """Return an integer in ``range(bound)``."""
        ...


class Choices:
    """Makes choices and records them."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self.decisions: list[int] = []

    def below(self, bound: int) -> int:
        if bound <= 1:
            return 0
        result = self._source.below(bound)
        self.decisions.append(result)
        return result

    def between(self, low: int, high: int) -> int:
        """Both bounds are inclusive."""
        return low + self.below(high - low + 1)

    def pick[T](self, options: Sequence[T]) -> T:
        """Pick an option. List the simplest first."""
        return options[self.below(len(options))]

    def chance(self, percent: int) -> bool:
        """Return True with the given probability. Shrinks to False."""
        return self.below(100) >= 100 - percent

    def weighted[T](self, *options: tuple[int, T]) -> T:
        """Pick from (weight, option) pairs. List the simplest first."""
        position = self.below(sum(weight for weight, _ in options))
        for weight, option in options:
            if position < weight:
                return option
            position -= weight
        raise AssertionError("unreachable: the draw is below the total weight")

    def subset[T](self, options: Sequence[T], maximum: int) -> list[T]:
        """Pick distinct options, preserving their order."""
        count = self.between(0, min(maximum, len(options)))
        selected = list(options)
        while len(selected) > count:
            selected.pop(self.below(len(selected)))
        return selected


class Seeded:
    """Draws choices from a seeded generator."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)

    def below(self, bound: int) -> int:
        # Faster than randrange, and uniform enough.
        return int(self._random.random() * bound)


class Recorded:
    """Replays a list of choices, then returns zeros."""

    def __init__(self, decisions: Sequence[int]) -> None:
        self._decisions = decisions
        self._next = 0

    def below(self, bound: int) -> int:
        if self._next >= len(self._decisions):
            return 0
        self._next += 1
        return min(self._decisions[self._next - 1], bound - 1)


def _shorter(decisions: list[int]) -> list[list[int]]:
    """Return lists with a slice removed, longest slices first."""
    result = []
    size = len(decisions) // 2
    while size:
        result += [
            decisions[:i] + decisions[i + size :]
            for i in range(0, len(decisions), max(1, size // 2))
        ]
        size //= 2
    return result


def _simpler(decisions: list[int]) -> list[list[int]]:
    """Return lists with one number reduced, trying zero first."""
    result = []
    for i, number in enumerate(decisions):
        for smaller in dict.fromkeys((0, number // 2, number - 1)):
            if 0 <= smaller < number:
                result.append([*decisions[:i], smaller, *decisions[i + 1 :]])
    return result


def shrink(
    decisions: Sequence[int],
    still_fails: Callable[[list[int]], bool],
    size: Callable[[list[int]], int] = len,
    *,
    tries: int = 3_000,
) -> list[int]:
    """A simpler list that still fails: shorter, or with smaller numbers, and of no greater size.

    Args:
        decisions: A list that fails.
        still_fails: Regenerates the case and runs it.
        size: Measures the generated case, for example by its query length.
        tries: The maximum number of runs.
    """
    best = list(decisions)
    best_size = size(best)
    while tries > 0:
        for candidate in (*_shorter(best), *_simpler(best)):
            tries -= 1
            if tries <= 0:
                break
            smaller = (size(candidate), len(candidate), candidate)
            if smaller < (best_size, len(best), best) and still_fails(candidate):
                best, best_size = candidate, smaller[0]
                break
        else:
            return best
    return best
