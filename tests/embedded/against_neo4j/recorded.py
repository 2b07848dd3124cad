"""Recorded Neo4j results, for comparison without Java.

Each expression has a header such as ``# left($a, $b) 1b2c3d4e``, with a hash of its argument values. Each following
line has a result and the indexes of the combinations that produced it: ``error TypeError<tab>4 7-19``.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from tests.embedded.against_neo4j.forms import Form
from tests.embedded.against_neo4j.runner import Combination

__all__ = ["EXPRESSIONS", "Results", "read_results", "write_results"]

EXPRESSIONS = Path(__file__).parent / "recordings" / "expressions.txt"
Results = dict[str, dict[Combination, str]]


def _header(form: Form) -> str:
    return f"# {form.text} {zlib.crc32(repr(form.domains).encode()):08x}"


def write_results(forms: Iterable[Form], results: Mapping[str, Mapping[Combination, str]]) -> str:
    lines = []
    for form in forms:
        numbers: dict[str, list[int]] = {}
        for number, combination in enumerate(form.combinations()):
            numbers.setdefault(results[form.text][combination], []).append(number)
        lines.append(_header(form))
        lines += [f"{result}\t{_ranges(indexes)}" for result, indexes in numbers.items()]
    return "".join(f"{line}\n" for line in lines)


def read_results(text: str, forms: Iterable[Form]) -> Results:
    """Return the results of the expressions whose argument values are unchanged."""
    by_header: dict[str, list[str]] = {}
    for line in text.splitlines():
        if line.startswith("# "):
            lines = by_header.setdefault(line, [])
        else:
            lines.append(line)
    results: Results = {}
    for form in forms:
        combinations = list(form.combinations())
        results[form.text] = {
            combinations[number]: result
            for result, _, numbers in (
                line.partition("\t") for line in by_header.get(_header(form), [])
            )
            for number in _numbers(numbers)
        }
    return results


def _ranges(numbers: list[int]) -> str:
    """``[1, 2, 3, 7]`` as ``1-3 7``."""
    parts, first = [], numbers[0]
    for number, successor in zip(numbers, [*numbers[1:], -1], strict=True):
        if successor != number + 1:
            parts.append(str(number) if first == number else f"{first}-{number}")
            first = successor
    return " ".join(parts)


def _numbers(text: str) -> Iterator[int]:
    for part in text.split():
        first, _, last = part.partition("-")
        yield from range(int(first), int(last or first) + 1)
