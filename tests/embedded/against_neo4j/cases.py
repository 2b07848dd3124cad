"""Statements with recorded Neo4j results, which ``make test`` compares without Java.

A file in ``cases/VERSION`` begins with an empty database. It has one statement per line; ``? x`` is short for
``RETURN x``, and ``bytes«text»`` for a parameter with the bytes of a string, in which ``⏎`` is a line feed. The
indented lines below a statement are Neo4j's result, and are written by ``make long NAME=against-neo4j ARGS=--record``.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.embedded.against_neo4j.feature_scripts import clear_database
from tests.embedded.against_neo4j.known import Difference, KnownDifferences
from tests.embedded.against_neo4j.matrix import results_match
from tests.embedded.against_neo4j.runner import error_text
from tests.embedded.against_neo4j.wire import text_of

from samyama.testing.bolt import BoltConnection, BoltFailure

__all__ = ["CaseFile", "case_files"]

CASES = Path(__file__).parent / "cases"
INDENT = "    "


@dataclass
class Case:
    #: A statement, a comment or a blank line.
    line: str
    result: list[str] = field(default_factory=list)

    @property
    def is_statement(self) -> bool:
        return bool(self.line) and not self.line.startswith("#")


class CaseFile:
    def __init__(self, path: Path) -> None:
        self.path, self.cases = path, list[Case]()
        #: The Cypher version of its statements.
        self.cypher = int(path.parent.name.removeprefix("cypher"))
        for line in path.read_text("utf-8").removesuffix("\n").split("\n"):
            if line.startswith(INDENT):
                self.cases[-1].result.append(line.removeprefix(INDENT))
            else:
                self.cases.append(Case(line))

    def __str__(self) -> str:
        return f"{self.path.parent.name}/{self.path.name}"

    def _results(self, connection: BoltConnection) -> Iterator[tuple[Case, list[str]]]:
        clear_database(connection)
        for case in self.cases:
            if case.is_statement:
                yield case, _result(connection, case.line, self.cypher)

    def record_neo4j(self, neo4j: BoltConnection) -> None:
        for case, result in self._results(neo4j):
            case.result = result

    def write(self) -> None:
        lines = (
            line
            for case in self.cases
            for line in [case.line, *(INDENT + row for row in case.result)]
        )
        self.path.write_text("".join(f"{line}\n" for line in lines), "utf-8")

    def compare(
        self, samyama: BoltConnection, known: KnownDifferences
    ) -> Iterator[Difference | None]:
        """Yield the difference for each statement, or None."""
        for case, result in self._results(samyama):
            ours, theirs, location = (
                "\n".join(result),
                "\n".join(case.result),
                f"{self} {case.line}",
            )
            yield (
                None
                if results_match(ours, theirs)
                else Difference(
                    location, location, ours, theirs, known.exemption((location,), ours, theirs)
                )
            )


def case_files() -> list[CaseFile]:
    return [CaseFile(path) for path in sorted(CASES.glob("*/*.txt"))]


def _result(connection: BoltConnection, line: str, cypher: int) -> list[str]:
    """Return the columns, the rows and the summary. The order of the rows counts only with ORDER BY."""
    is_expression = line.startswith("? ")
    statement = f"RETURN {line[2:]} AS answer" if is_expression else line
    prefix = "" if cypher == 5 or "CYPHER " in statement else f"CYPHER {cypher} "
    parameters: dict[str, Any] = {}

    def as_parameter(match: re.Match[str]) -> str:
        name = f"bytes{len(parameters)}"
        parameters[name] = match[1].replace("⏎", "\n").encode()
        return f"${name}"

    try:
        reply = connection.run(prefix + re.sub("bytes«(.*?)»", as_parameter, statement), parameters)
    except BoltFailure as failure:
        return [error_text(failure)]
    rows = [" | ".join(map(text_of, row)) for row in reply.rows]
    header = [" | ".join(reply.fields)] if reply.fields and not is_expression else []
    if "CALL apoc." in line:
        # Neo4j does not count what a procedure changes.
        reply.summary.pop("stats", None)
    if "CALL apoc.schema." in line:
        # APOC declares these read-only schema procedures as writes.
        reply.summary["type"] = "r"
    if "CALL apoc.import.csv" in line:
        # APOC declares that it changes the schema.
        reply.summary["type"] = "rw"
    return [*header, *(rows if "ORDER BY" in line else sorted(rows)), *_summary(reply.summary)]


def _summary(summary: dict[str, Any]) -> Iterator[str]:
    counts = sorted(summary.get("stats", {}).items())
    counters = [f"{name} {count}" for name, count in counts if count and "contains" not in name]
    if counters or summary["type"] != "r":
        yield ", ".join([f"type {summary['type']}", *counters])
    # Operators below the root are planner-specific.
    if plan := summary.get("plan") or summary.get("profile"):
        name = plan["operatorType"].partition("@")[0]
        yield f"plan {name}, details {plan['args'].get('Details')!r}, identifiers {sorted(plan['identifiers'])}"
