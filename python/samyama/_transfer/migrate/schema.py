"""Reads the indexes and constraints of a database, tests them on Samyama, and compares them."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field, replace
from typing import Any

from samyama._base.escaping import quoted_name
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import Finding, note, problem
from samyama._transfer.schema import SchemaStatement, show_schema
from samyama.errors import ClientError

__all__ = ["Definition", "read_schema", "schema_differences", "try_schema"]

#: The index settings that affect results. The others only affect performance.
_SEMANTIC_SETTINGS = ("fulltext.analyzer", "vector.dimensions", "vector.similarity_function")
#: Binary quantization is Neo4j's default. Scalar quantization is more precise.
_BINARY, _SCALAR = (f"`vector.quantization.type`: '{kind}'" for kind in ("BINARY", "SCALAR"))


@dataclass(frozen=True)
class Definition:
    """An index or a constraint. ``signature`` summarizes its SHOW row, independently of statement syntax."""

    kind: str
    name: str
    signature: str
    statement: str = field(compare=False)

    def __str__(self) -> str:
        return f"{self.kind} {quoted_name(self.name)}"


def read_schema(endpoint: Endpoint) -> list[Definition]:
    return [_definition(kind, row) for kind, row in show_schema(endpoint.read)]


def _definition(kind: str, row: dict[str, Any]) -> Definition:
    settings = (row["options"] or {}).get("indexConfig", {})
    parts = [row["type"], row["entityType"], sorted(row["labelsOrTypes"]), row["properties"]]
    parts += [row["propertyType"]] if row.get("propertyType") else []
    parts += [
        f"{key}={str(settings[key]).lower()}" for key in _SEMANTIC_SETTINGS if key in settings
    ]
    return Definition(kind, row["name"], " ".join(map(str, parts)), row["createStatement"] or "")


def try_schema(
    schema: list[Definition], skipped: Collection[str], trial: Endpoint
) -> tuple[list[Definition], list[Finding]]:
    """Create the definitions in the empty database ``trial``. Return those that work, and the findings."""
    findings = [
        problem(f"--skip {name}", "the source has no index or constraint with this name")
        for name in sorted({*skipped} - {definition.name for definition in schema})
    ]
    created, failures = [], {}
    for definition in schema:
        if definition.name in skipped:
            findings.append(note(str(definition), "skipped (--skip)"))
            continue
        if _BINARY in definition.statement:
            findings.append(note(str(definition), "uses scalar instead of binary quantization"))
            definition = replace(
                definition, statement=definition.statement.replace(_BINARY, _SCALAR)
            )
        if failure := _failure(definition, trial):
            failures[definition] = failure
        else:
            created.append(definition)
    actual = read_schema(trial)
    failures |= {
        definition: f"the result would differ from {definition.signature}"
        for definition in created
        if definition not in actual
    }
    for definition, failure in failures.items():
        advice = "To migrate without it, pass its name to --skip"
        findings.append(problem(str(definition), f"{failure.rstrip('.')}. {advice}"))
    return [definition for definition in created if definition not in failures], findings


def _failure(definition: Definition, trial: Endpoint) -> str | None:
    try:
        trial.write([SchemaStatement.parse({definition.kind: definition.statement}).text])
    except ValueError:
        return f"unsupported {definition.kind}: {definition.statement or definition.signature}"
    except ClientError as error:
        return error.message.partition("\n")[0]
    return None


def schema_differences(source: Iterable[Definition], target: Iterable[Definition]) -> list[str]:
    """Describe each definition that only one side has."""
    left, right = set(source), set(target)
    return sorted(
        f"{definition}: only the {'source' if definition in left else 'target'} has it as {definition.signature}"
        for definition in left ^ right
    )
