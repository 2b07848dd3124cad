"""Checks that everything that passes on Neo4j passes here with the same result."""

from collections.abc import Collection
from dataclasses import dataclass

__all__ = ["Outcome", "Outcomes", "find_problems", "differences", "passed_names"]


@dataclass(frozen=True)
class Outcome:
    """The outcome of a test or step. A skip counts as an error. Only steps have results."""

    error: str | None
    result: object = None


Outcomes = dict[str, Outcome]


def passed_names(outcomes: Outcomes) -> list[str]:
    """Return the names of the tests and steps that passed."""
    return [name for name, outcome in outcomes.items() if outcome.error is None]


def differences(reference: Outcomes, ours: Outcomes) -> dict[str, str]:
    """Describe each test or step that passes on Neo4j and has a different outcome here."""
    mismatches = {}
    for name in passed_names(reference):
        outcome = ours.get(name, Outcome("it did not run"))
        if outcome.error is not None:
            mismatches[name] = outcome.error
        elif outcome.result != reference[name].result:
            mismatches[name] = f"returns {outcome.result!r}\n    Neo4j: {reference[name].result!r}"
    return mismatches


def find_problems(mismatches: dict[str, str], expected: Collection[str]) -> list[str]:
    """Return unexpected differences, and expected ones that did not occur."""
    return [
        *(
            f"{name}\n    {description}"
            for name, description in mismatches.items()
            if name not in expected
        ),
        *(
            f"{name}\n    is listed, and does not differ"
            for name in expected
            if name not in mismatches
        ),
    ]
