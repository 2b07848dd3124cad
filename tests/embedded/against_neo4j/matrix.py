"""Compares every function and operator across the value matrix."""

import math
import re
from collections.abc import Iterator, Mapping

from tests.embedded.against_neo4j.known import Difference, KnownDifferences
from tests.embedded.against_neo4j.runner import Combination
from tests.embedded.against_neo4j.templates import Template
from tests.embedded.against_neo4j.values import TYPES

__all__ = ["results_match", "differences", "useful_inputs", "render_call"]

_FLOAT = re.compile(r"-?\d+\.\d+(?:e[+-]?\d+)?")


def render_call(template: Template, combination: Combination, *, typed: bool = False) -> str:
    """The expression with its values, ``abs(1)``, or with their types, ``abs(INTEGER)``."""
    text = template.text
    for letter, value in zip("abcd", combination, strict=False):
        text = text.replace(f"${letter}", _type_of(value) if typed else value)
    return text


def _type_of(value: str) -> str:
    return TYPES.get(value) or ("STRING" if value.startswith("'") else "MAP")


def useful_inputs(template: Template, recorded: Mapping[Combination, str]) -> list[Combination]:
    """All combinations, but only one per type signature among those that Neo4j rejects for the same reason.

    A failure ends its transaction, so these cases are much slower and less informative.
    """
    selected: dict[object, Combination] = {}
    for combination in template.combinations():
        result = recorded.get(combination, "")
        types = tuple(TYPES.get(value, value) for value in combination)
        selected.setdefault(
            (result, types) if result.startswith("error") else combination, combination
        )
    return list(selected.values())


def results_match(ours: str, theirs: str) -> bool:
    """Compare, ignoring the last digit of floats, which math libraries round differently."""
    if ours == theirs:
        return True
    if _FLOAT.sub("#", ours) != _FLOAT.sub("#", theirs):
        return False
    pairs = zip(_FLOAT.findall(ours), _FLOAT.findall(theirs), strict=True)
    return all(math.isclose(float(a), float(b), rel_tol=1e-14) for a, b in pairs)


def differences(
    template: Template,
    ours: Mapping[Combination, str],
    theirs: Mapping[Combination, str],
    known: KnownDifferences,
) -> Iterator[Difference]:
    for combination, result in ours.items():
        expected = theirs[combination]
        if not results_match(result, expected):
            statement = render_call(template, combination)
            typed = render_call(template, combination, typed=True)
            exemption = known.exemption((statement, typed), result, expected)
            yield Difference(statement, typed, result, expected, exemption)
