"""The verdict: what passes on Neo4j passes here, with the same answer."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

__all__ = ["Outcome", "Outcomes", "complaints", "differences", "passing"]


@dataclass(frozen=True)
class Outcome:
    """How a test or a step has ended. A skipped test has an error, too. Only steps have answers."""

    error: str | None
    answer: object = None


Outcomes = dict[str, Outcome]


def passing(outcomes: Outcomes) -> list[str]:
    """The names of what has passed."""
    return [name for name, outcome in outcomes.items() if outcome.error is None]


def differences(reference: Outcomes, ours: Outcomes) -> dict[str, str]:
    """What passes on Neo4j and does not end in the same way here, each with a description."""
    found = {}
    for name in passing(reference):
        outcome = ours.get(name, Outcome("it did not run"))
        if outcome.error is not None:
            found[name] = outcome.error
        elif outcome.answer != reference[name].answer:
            found[name] = f"answers {outcome.answer!r}\n    Neo4j: {reference[name].answer!r}"
    return found


def complaints(found: dict[str, str], expected: Collection[str]) -> list[str]:
    """The differences that are not expected, and the expected ones that are not there."""
    return [
        *(f"{name}\n    {what}" for name, what in found.items() if name not in expected),
        *(f"{name}\n    is listed, and does not differ" for name in expected if name not in found),
    ]
