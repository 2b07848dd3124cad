"""The results of a compatibility check, and the errors that abort a migration."""

from collections.abc import Iterable
from dataclasses import dataclass

from samyama.errors import CheckFailed

__all__ = ["CannotMigrate", "Finding", "SourceChanged", "has_problems", "note", "problem"]


class CannotMigrate(CheckFailed):
    """The copy would be incorrect or incomplete."""


class SourceChanged(CannotMigrate):
    """Neo4j has no snapshot isolation: a long read sees some concurrent writes."""

    def __init__(self) -> None:
        super().__init__(
            "the source changed while it was being read, so the copy may be inconsistent."
            " Stop all writers, or make the source read-only, and retry"
        )


@dataclass(frozen=True)
class Finding:
    """A problem is something that will not work. A note is something that will be different."""

    is_problem: bool
    subject: str
    message: str

    def __str__(self) -> str:
        return f"{'problem' if self.is_problem else 'note'}: {self.subject}: {self.message}"


def problem(subject: str, message: str) -> Finding:
    return Finding(True, subject, message)


def note(subject: str, message: str) -> Finding:
    return Finding(False, subject, message)


def has_problems(findings: Iterable[Finding]) -> bool:
    return any(finding.is_problem for finding in findings)
