"""Recorded Neo4j results, for comparison without Java.

Each expression has a header such as ``# left($a, $b) 1b2c3d4e``, with a hash of its argument values. Each following
line has a result and the indexes of the combinations that produced it: ``error TypeError<tab>4 7-19``.
"""

import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path

from tests.embedded.against_neo4j.runner import Combination
from tests.embedded.against_neo4j.templates import Template

__all__ = ["EXPRESSIONS", "Results", "read_results", "write_results"]

EXPRESSIONS = Path(__file__).parent / "recordings" / "expressions.txt"
Results = dict[str, dict[Combination, str]]


def _header(template: Template) -> str:
    return f"# {template.text} {zlib.crc32(repr(template.domains).encode()):08x}"


def write_results(templates: Iterable[Template], results: Results) -> str:
    lines = []
    for template in templates:
        numbers: dict[str, list[int]] = {}
        for number, combination in enumerate(template.combinations()):
            numbers.setdefault(results[template.text][combination], []).append(number)
        lines.append(_header(template))
        lines += [f"{result}\t{_ranges(indexes)}" for result, indexes in numbers.items()]
    return "".join(f"{line}\n" for line in lines)


def read_results(text: str, templates: Iterable[Template]) -> Results:
    """Return the results of the expressions whose argument values are unchanged."""
    by_header: dict[str, list[str]] = {}
    for line in text.splitlines():
        if line.startswith("# "):
            lines = by_header.setdefault(line, [])
        else:
            lines.append(line)
    results: Results = {}
    for template in templates:
        combinations = list(template.combinations())
        results[template.text] = {
            combinations[number]: result
            for result, _, numbers in (
                line.partition("\t") for line in by_header.get(_header(template), [])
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
