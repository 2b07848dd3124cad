"""Reads the indexes and constraints of a database, tries them out, and compares them."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Any

from samyama._base.escaping import quoted_name
from samyama._transfer.backup.records import check_record
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import Finding, note, problem
from samyama.errors import ClientError

__all__ = ["Definition", "read_schema", "schema_differences", "try_schema"]

#: The settings of an index that decide what it finds. The others only tune it.
_MEANINGFUL = ("fulltext.analyzer", "vector.dimensions", "vector.similarity_function")


@dataclass(frozen=True)
class Definition:
    """An index or a constraint. ``meaning`` is what SHOW says about it apart from its statement."""

    what: str
    name: str
    meaning: str
    statement: str = field(compare=False)

    def __str__(self) -> str:
        return f"{self.what} {quoted_name(self.name)}"


def read_schema(endpoint: Endpoint) -> list[Definition]:
    """Return the constraints, and then the indexes that neither belong to one nor are part of every store."""
    constraints, indexes = (
        endpoint.read(f"SHOW {what} YIELD * ORDER BY name") for what in ("CONSTRAINTS", "INDEXES")
    )
    own = [one for one in indexes if one["type"] != "LOOKUP" and not one["owningConstraint"]]
    return [
        *(_definition("constraint", row) for row in constraints),
        *(_definition("index", row) for row in own),
    ]


def _definition(what: str, row: dict[str, Any]) -> Definition:
    settings = (row["options"] or {}).get("indexConfig", {})
    parts = [row["type"], row["entityType"], sorted(row["labelsOrTypes"]), row["properties"]]
    parts += [row["propertyType"]] if row.get("propertyType") else []
    parts += [f"{key}={str(settings[key]).lower()}" for key in _MEANINGFUL if key in settings]
    return Definition(what, row["name"], " ".join(map(str, parts)), row["createStatement"] or "")


def try_schema(
    schema: list[Definition], skipped: Collection[str], trial: Endpoint
) -> tuple[list[Definition], list[Finding]]:
    """Create the definitions in the empty database ``trial``. Return those that work, and what was found."""
    findings = [
        problem(f"--skip {name}", "the source has no index or constraint with this name")
        for name in sorted({*skipped} - {one.name for one in schema})
    ]
    created, failures = [], {}
    for one in schema:
        if one.name in skipped:
            findings.append(note(str(one), "it is left out, as --skip says"))
            continue
        if failure := _failure(one, trial):
            failures[one] = failure
        else:
            created.append(one)
    present = read_schema(trial)
    failures |= {one: f"it would not be {one.meaning}" for one in created if one not in present}
    for one, failure in failures.items():
        advice = "To migrate without it, give its name with --skip"
        findings.append(problem(str(one), f"{failure.rstrip('.')}. {advice}"))
    return [one for one in created if one not in failures], findings


def _failure(one: Definition, trial: Endpoint) -> str | None:
    try:
        # The text comes from another server, and an administrator will run it.
        check_record({one.what: one.statement})
        trial.write([one.statement])
    except ValueError:
        return f"Samyama has no such {one.what}: {one.statement or one.meaning}"
    except ClientError as error:
        return error.message.partition("\n")[0]
    return None


def schema_differences(source: Iterable[Definition], target: Iterable[Definition]) -> list[str]:
    """Return a sentence for each definition that only one side has."""
    left, right = set(source), set(target)
    return sorted(
        f"{one}: only the {'source' if one in left else 'target'} has it as {one.meaning}"
        for one in left ^ right
    )
